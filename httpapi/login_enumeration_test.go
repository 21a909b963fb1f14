package httpapi

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/httpapi/limit"
	servers "github.com/tokengrove/grove/test/testservices"
)

// attempt is a login that must fail.
type attempt struct {
	path string
	body obj
}

// loginCase holds the setup of an auth method and failing attempts that must be indistinguishable:
// a wrong secret for a known user, and any secret for an unknown one. The passing attempt proves
// that the setup is correct.
type loginCase struct {
	set     []attempt // with the root token
	passing attempt
	failing []attempt
}

// loginCases has a case for every method.
func loginCases(s *server) map[string]loginCase {
	cluster, hub := servers.NewKubernetes(s.T), servers.NewGitHub(s.T, false, "acme", "other")
	account := servers.Account{Namespace: "prod", Name: "web", UID: "u", Audience: "grove"}
	jwt := cluster.Issue(account, s.clock)
	other := cluster.Issue(servers.Account{Namespace: "dev", Name: "db", UID: "v", Audience: "grove"}, s.clock)
	hub.Put("amys", servers.User{Login: "amy", Orgs: []string{"acme"}})
	hub.Put("eves", servers.User{Login: "eve", Orgs: []string{"other"}})
	foreign := servers.NewKubernetes(s.T).Issue(account, s.clock)
	ca := servers.NewAuthority(s.T, "ca", s.clock)
	s.tls = servers.State(s.T, ca.Issue("web"))
	directory := servers.NewLDAP(s.T)
	directory.Put("uid=bob,dc=x", "pw")
	directory.Find("(uid=bob)", ldap.NewEntry("uid=bob,dc=x", nil))
	directory.Slow(30 * time.Millisecond)
	trusted := loginCase{ // only this cluster is a trusted JWT issuer
		set: []attempt{
			{"config", obj{"jwt_validation_pubkeys": cluster.PublicKey()}}, {"role/web", obj{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "grove"}},
		},
		passing: attempt{"login", obj{"role": "web", "jwt": jwt}},
		failing: []attempt{
			{"login", obj{"role": "web", "jwt": foreign}}, {"login", obj{"role": "none", "jwt": foreign}},
		},
	}
	return map[string]loginCase{
		"userpass": {
			set:     []attempt{{"users/bob", obj{"password": "pw"}}},
			passing: attempt{"login/bob", obj{"password": "pw"}},
			failing: []attempt{{"login/bob", obj{"password": "no"}}, {"login/eve", obj{"password": "pw"}}},
		},
		"approle": {
			set:     []attempt{{"role/r", obj{"role_id": "rid"}}, {"role/r/custom-secret-id", obj{"secret_id": "sid"}}},
			passing: attempt{"login", obj{"role_id": "rid", "secret_id": "sid"}},
			failing: []attempt{{"login", obj{"role_id": "rid", "secret_id": "no"}}, {"login", obj{"role_id": "none", "secret_id": "sid"}}},
		},
		"cert": {
			set:     []attempt{{"certs/web", obj{"certificate": ca.PEM()}}, {"certs/db", obj{"certificate": ca.PEM(), "allowed_common_names": "db"}}},
			passing: attempt{"login", obj{"name": "web"}},
			failing: []attempt{{"login", obj{"name": "db"}}, {"login", obj{"name": "none"}}},
		},
		"kubernetes": {
			set: []attempt{
				{"config", obj{"kubernetes_host": cluster.URL, "kubernetes_ca_cert": cluster.CA, "token_reviewer_jwt": servers.Reviewer}},
				{"role/web", obj{"bound_service_account_names": "web", "bound_service_account_namespaces": "prod", "audience": "grove"}},
			},
			passing: attempt{"login", obj{"role": "web", "jwt": jwt}},
			failing: []attempt{
				{"login", obj{"role": "web", "jwt": other}}, {"login", obj{"role": "none", "jwt": jwt}}, {"login", obj{"role": "web", "jwt": "x"}},
				{"login", obj{"role": "web", "jwt": cluster.Sign(servers.Claims(account, s.clock.Add(-time.Minute)))}},
			},
		},
		"jwt":  trusted,
		"oidc": trusted, // which takes JWTs as well
		"ldap": {
			set:     []attempt{{"config", obj{"url": directory.URL, "userdn": "dc=x", "userattr": "uid", "discoverdn": true}}},
			passing: attempt{"login/bob", obj{"password": "pw"}},
			failing: []attempt{{"login/bob", obj{"password": "no"}}, {"login/eve", obj{"password": "pw"}}},
		},
		"github": {
			set:     []attempt{{"config", obj{"organization": "acme", "base_url": hub.URL}}},
			passing: attempt{"login", obj{"token": "amys"}},
			failing: []attempt{{"login", obj{"token": "none"}}, {"login", obj{"token": "eves"}}},
		},
	}
}

// TestLoginHidesUnknownUsers: status, body and timing of a failed login do not reveal whether the
// user exists. Measurable durations must be within a factor of two.
func TestLoginHidesUnknownUsers(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines, func(c *Config) { c.Limits.LoginRate = -1 })
	cases := loginCases(s)
	for kind := range registry.Methods() {
		c, ok := cases[kind]
		if !ok {
			t.Errorf("no case for %s", kind)
			continue
		}
		s.post(rootID, "sys/auth/"+kind, obj{"type": kind}).want(204)
		s.post(rootID, "sys/auth/"+kind+"/tune", obj{"user_lockout_config": obj{"lockout_disable": true}}).want(204)
		for _, a := range c.set {
			if got := s.post(rootID, "auth/"+kind+"/"+a.path, a.body); got.status > 299 {
				t.Fatalf("%s: %d %s", got.what, got.status, got.raw)
			}
		}
		s.post("", "auth/"+kind+"/"+c.passing.path, c.passing.body).want(200)
		first, quickest := "", slices.Repeat([]time.Duration{time.Hour}, len(c.failing))
		// Load only adds time, so the fastest of many attempts is closest to the real cost.
		for end, tries := time.Now().Add(time.Minute), 0; tries < 3 || timingDiffers(quickest) && time.Now().Before(end); tries++ {
			for i, a := range c.failing {
				start := time.Now()
				got := s.post("", "auth/"+kind+"/"+a.path, a.body)
				quickest[i] = min(quickest[i], time.Since(start))
				if first == "" {
					first = got.raw
				}
				if got.status != 400 && got.status != 403 || got.raw != first {
					t.Fatalf("%s with %v: %d %s, want %s", got.what, a.body, got.status, got.raw, first)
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
	s := newServer(t, allEngines, func(c *Config) { c.Limits.LoginRate = rate })
	verbs := map[engine.Operation]string{engine.Read: "GET", engine.Write: "POST", engine.Delete: "DELETE", engine.List: "LIST"}
	vars := regexp.MustCompile(`\{[^}]*\}`)
	for kind, m := range registry.Methods() {
		s.post(rootID, "sys/auth/"+kind, obj{"type": kind}).want(204)
		logins := 0
		for _, p := range m.Paths() {
			if !p.Login {
				continue
			}
			for op := range p.Ops {
				logins++
				path := "auth/" + kind + "/" + vars.ReplaceAllString(p.Pattern, "x")
				s.clock = s.clock.Add(time.Hour) // all may try again
				for range rate * limit.BurstSeconds {
					if got := s.call(verbs[op], "", path, nil); got.status == 429 {
						t.Fatalf("%s: refused before its burst was over", got.what)
					}
				}
				s.call(verbs[op], "", path, nil).refused(429, "too many logins")
			}
		}
		if logins == 0 {
			t.Errorf("%s has no way to log in", kind)
		}
	}
}
