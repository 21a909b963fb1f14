package mounts_test

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/limit"
)

// TestLoginHidesUnknownUsers: status, body and timing of a failed login do not reveal whether the
// user exists. Measurable durations must be within a factor of two.
func TestLoginHidesUnknownUsers(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines, func(c *httpapi.Config) {
		c.Limits.LoginRate = -1
		c.Engines.Methods = registry.Methods() // with the real cost of password hashes
	})
	s.RaiseClusterVersion()
	cases := loginCases(s)
	for kind := range registry.Methods() {
		c, ok := cases[kind]
		if !ok {
			t.Errorf("no case for %s", kind)
			continue
		}
		s.Post(rootID, "sys/auth/"+kind, obj{"type": kind}).Want(204)
		s.Post(rootID, "sys/auth/"+kind+"/tune", obj{"user_lockout_config": obj{"lockout_disable": true}}).Want(204)
		for _, a := range c.set {
			if got := s.Post(rootID, "auth/"+kind+"/"+a.path, a.body); got.Status > 299 {
				t.Fatalf("%s: %d %s", got.What, got.Status, got.Raw)
			}
		}
		s.Post("", "auth/"+kind+"/"+c.passing.path, c.passing.body).Want(200)
		first, quickest := "", slices.Repeat([]time.Duration{time.Hour}, len(c.failing))
		// Load only adds time, so the fastest of many attempts is closest to the real cost.
		for end, tries := time.Now().Add(time.Minute), 0; tries < 3 || timingDiffers(quickest) && time.Now().Before(end); tries++ {
			for i, a := range c.failing {
				start := time.Now()
				got := s.Post("", "auth/"+kind+"/"+a.path, a.body)
				quickest[i] = min(quickest[i], time.Since(start))
				if first == "" {
					first = got.Raw
				}
				if got.Status != 400 && got.Status != 403 || got.Raw != first {
					t.Fatalf("%s with %v: %d %s, want %s", got.What, a.body, got.Status, got.Raw, first)
				}
			}
		}
		if timingDiffers(quickest) {
			t.Errorf("%s: the attempts take %s", kind, quickest)
		}
	}
}

// timingDiffers reports whether an attempt differs measurably from the first, by more than a factor
// of two.
func timingDiffers(took []time.Duration) bool {
	most := took[0]
	return most > 10*time.Millisecond && slices.ContainsFunc(took, func(d time.Duration) bool { return d < most/2 || d > 2*most })
}

// TestLoginRateOfEveryMethod: every auth method has its own login rate limit.
func TestLoginRateOfEveryMethod(t *testing.T) {
	t.Parallel()
	const rate = 1
	s := apitest.NewServer(t, apitest.AllEngines, func(c *httpapi.Config) { c.Limits.LoginRate = rate })
	s.RaiseClusterVersion()
	verbs := map[engine.Operation]string{engine.Read: "GET", engine.Write: "POST", engine.Delete: "DELETE", engine.List: "LIST"}
	vars := regexp.MustCompile(`\{[^}]*\}`)
	for kind, m := range registry.Methods() {
		s.Post(rootID, "sys/auth/"+kind, obj{"type": kind}).Want(204)
		logins := 0
		for _, p := range m.Paths() {
			if !p.Login {
				continue
			}
			for op := range p.Ops {
				logins++
				path := "auth/" + kind + "/" + vars.ReplaceAllString(p.Pattern, "x")
				s.Clock = s.Clock.Add(time.Hour) // all may try again
				for range rate * limit.BurstSeconds {
					if got := s.Call(verbs[op], "", path, nil); got.Status == 429 {
						t.Fatalf("%s: refused before its burst was over", got.What)
					}
				}
				s.Call(verbs[op], "", path, nil).Refused(429, "too many logins")
			}
		}
		if logins == 0 {
			t.Errorf("%s has no way to log in", kind)
		}
	}
}
