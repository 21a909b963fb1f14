package credential

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

const ttl = 10 * time.Minute

// server knows tokens, leases and certificates by their names.
type server struct {
	mu       sync.Mutex
	ends     map[string]time.Time
	maximum  map[string]time.Time
	requests []request

	down, hasBudget, lacksDefault bool

	delay          func(lease string) time.Duration // of an answer; may be nil
	open, mostOpen int                              // requests
}

type request struct {
	at     time.Time
	path   string
	status int
}

func newServer() *server {
	return &server{ends: map[string]time.Time{}, maximum: map[string]time.Time{}}
}

func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var fields struct {
		LeaseID string `json:"lease_id"`
	}
	if r.Body != nil {
		json.NewDecoder(r.Body).Decode(&fields)
	}
	if s.delay != nil {
		s.open++
		s.mostOpen = max(s.mostOpen, s.open)
		s.mu.Unlock()
		waited := keepalive.Pause(r.Context(), s.delay(fields.LeaseID))
		s.mu.Lock()
		if s.open--; !waited {
			return nil, r.Context().Err()
		}
	}
	path := strings.TrimPrefix(r.URL.Path, "/v1/")
	status, body := s.answer(path, r.Header.Get(api.AuthHeaderName), fields.LeaseID)
	s.requests = append(s.requests, request{time.Now(), path, status})
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body)), Request: r}, nil
}

func (s *server) answer(path, token, lease string) (status int, body string) {
	name := token
	if lease != "" {
		name = lease
	}
	isAlive := func(name string) bool { return time.Now().Before(s.ends[name]) }
	switch serial, isCertificate := strings.CutPrefix(path, "pki/cert/"); {
	case s.down:
		return 503, `{"errors":["no leader"]}`
	case isCertificate && isAlive(serial):
		return 200, `{"data":{"revocation_time":0}}`
	case isCertificate:
		return 200, `{"data":{"revocation_time":1}}`
	case !isAlive(token):
		return 403, `{"errors":["permission denied: invalid token"]}`
	case path == budgetPath && s.hasBudget:
		return 200, `{"data":{"requests":10}}`
	case path == budgetPath:
		return 404, `{"errors":[]}`
	case s.lacksDefault:
		return 403, `{"errors":["permission denied"]}`
	case !isAlive(name):
		return 400, `{"errors":["invalid lease"]}`
	case strings.Contains(path, "lookup"):
		return 200, fmt.Sprintf(`{"data":{"expire_time":"set","ttl":%d}}`, time.Until(s.ends[name])/time.Second)
	}
	granted := ttl
	if end, ok := s.maximum[name]; ok {
		granted = min(ttl, time.Until(end))
	}
	s.ends[name] = time.Now().Add(granted)
	terms := fmt.Sprintf(`"lease_id":%q,"renewable":true,"lease_duration":%d`, lease, granted/time.Second)
	if lease == "" {
		return 200, `{"auth":{` + terms + `}}`
	}
	return 200, "{" + terms + "}"
}

func (s *server) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *server) revoke(name string) { s.change(func() { delete(s.ends, name) }) }

// times returns when the requests that match have arrived.
func (s *server) times(matches func(request) bool) (times []time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.requests {
		if matches(r) {
			times = append(times, r.at)
		}
	}
	return times
}

func isLookup(r request) bool { return strings.Contains(r.path, "lookup") }

func (s *server) newStore(t *testing.T) *Store {
	client, err := api.NewClient(&api.Config{Address: "http://localhost", HttpClient: &http.Client{Transport: s}})
	if err != nil {
		t.Fatal(err)
	}
	store := NewStore(Config{Log: hclog.NewNullLogger(), Client: func(token string) *api.Client {
		c := client.WithNamespace("")
		c.SetToken(token)
		return c
	}})
	t.Cleanup(store.Close)
	return store
}

// issue creates a credential whose name begins with login, child, lease or certificate, and adds it to a store.
func (s *server) issue(t *testing.T, store *Store, name, token string, metered bool) *Entry {
	a, lasts := Answer{Key: Key{Template, name}, Token: token}, ttl
	switch strings.TrimRight(name, "12") {
	case "login":
		a.Key = Key{Source: Login}
		a.Body = fmt.Appendf(nil, `{"auth":{"client_token":%q,"renewable":true,"lease_duration":600,"orphan":true}}`, name)
	case "child":
		a.Body = fmt.Appendf(nil, `{"auth":{"client_token":%q,"renewable":true,"lease_duration":600}}`, name)
	case "lease":
		a.Body = fmt.Appendf(nil, `{"lease_id":%q,"renewable":true,"lease_duration":600,"data":{"password":"opensesame"}}`, name)
	case "certificate":
		a.Path, lasts = "pki/issue/web", 24*time.Hour
		a.Body = fmt.Appendf(nil, `{"data":{"certificate":"-","serial_number":%q,"expiration":%d}}`, name, time.Now().Add(lasts).Unix())
	}
	s.change(func() { s.ends[name] = time.Now().Add(lasts) })
	secret, _ := parseSecret(a.Body)
	terms, _ := TermsOf(secret, true, 0)
	a.Tied = terms.Tied
	e, err := store.Add(a, terms.Lifetime(0.9), metered)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// issueAll returns a login, and a credential of each kind that it has requested.
func (s *server) issueAll(t *testing.T, store *Store, metered bool) map[string]*Entry {
	all := map[string]*Entry{}
	for _, name := range []string{"login", "child", "lease", "certificate"} {
		all[name] = s.issue(t, store, name, "login", metered)
	}
	return all
}

func wantDue(t *testing.T, entries map[string]*Entry, names string) {
	t.Helper()
	synctest.Wait()
	for name, e := range entries {
		if got, want := e.Due().Err() != nil, strings.Contains(names, name); got != want {
			t.Errorf("%s: got due %t, want %t", name, got, want)
		}
	}
}

func TestRevocationIsNoticedWithin30Seconds(t *testing.T) {
	for revoked, want := range map[string]string{
		"lease": "lease", "child": "child", "certificate": "certificate", "login": "login child lease",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer()
			all := s.issueAll(t, s.newStore(t), false)
			keepalive.Pause(t.Context(), 2*ttl)
			wantDue(t, all, "")
			s.revoke(revoked)
			keepalive.Pause(t.Context(), 26*time.Second)
			wantDue(t, all, want)
		})
	}
}

func TestChecksAreSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		s.issue(t, s.newStore(t), "login", "", false)
		keepalive.Pause(t.Context(), ttl)
		times, gaps := s.times(isLookup), map[time.Duration]bool{}
		for i := 1; i < len(times); i++ {
			gaps[times[i].Sub(times[i-1]).Round(time.Second)] = true
		}
		if len(times) < 24 || len(times) > 40 || len(gaps) < 4 {
			t.Errorf("got %d checks with %d different gaps, want 24 to 40 with at least 4", len(times), len(gaps))
		}
	})
}

func TestMeteredTokenLearnsAtItsRenewal(t *testing.T) {
	for _, hasBudget := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer()
			s.hasBudget = hasBudget
			all := s.issueAll(t, s.newStore(t), !hasBudget)
			keepalive.Pause(t.Context(), 2*ttl)
			s.revoke("login")
			keepalive.Pause(t.Context(), 2*ttl/3)
			wantDue(t, all, "login child lease")
			if got := len(s.times(isLookup)); got != 0 {
				t.Errorf("budget %t: got %d lookups, want none", hasBudget, got)
			}
		})
	}
}

func TestTokenWithoutDefaultIsRarelyRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		s.lacksDefault = true
		all := s.issueAll(t, s.newStore(t), false)
		keepalive.Pause(t.Context(), ttl/2)
		wantDue(t, all, "")
		s.revoke("child")
		keepalive.Pause(t.Context(), 26*time.Second)
		wantDue(t, all, "child")
		keepalive.Pause(t.Context(), ttl/6)
		wantDue(t, all, "login child lease")
		if got := len(s.times(func(r request) bool { return r.status == 403 })); got > 10 {
			t.Errorf("got %d refusals, want at most 10, of which the renewals have 5", got)
		}
	})
}

func TestRenewalsOutlastRefusals(t *testing.T) {
	for due, refusesFor := range map[string]time.Duration{"": ttl * 6 / 10, "login child lease": ttl * 17 / 20} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer()
			s.lacksDefault = true
			all := s.issueAll(t, s.newStore(t), false)
			keepalive.Pause(t.Context(), refusesFor)
			s.change(func() { s.lacksDefault = false })
			keepalive.Pause(t.Context(), 3*ttl)
			wantDue(t, all, due)
			for name, e := range all {
				if e.Ended().Err() != nil {
					t.Errorf("%s has ended after refusals for %v", name, refusesFor)
				}
			}
		})
	}
}

func TestLoginAtTheMaximumReplacesOnlyWhatEndsWithTheToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		store := s.newStore(t)
		s.maximum["login"] = time.Now().Add(2 * ttl)
		all := s.issueAll(t, store, false)
		<-all["login"].Due().Done()
		if left := time.Until(s.maximum["login"]); (left - ttl/3).Abs() > 2*time.Second {
			t.Errorf("got %s left, want a third of the TTL", left)
		}
		wantDue(t, all, "login") // a replacement would end with the same token
		s.issue(t, store, "login2", "", false)
		wantDue(t, all, "login child lease")
	})
}

func TestEarlyLoginLeavesTheLeasesUntilTheOldTokenNearsItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		store := s.newStore(t)
		all := s.issueAll(t, store, false)
		s.issue(t, store, "login2", "", false)
		store.LetEarlierLoginsExpire()
		keepalive.Pause(t.Context(), 2*ttl/3-time.Second)
		wantDue(t, all, "")
		keepalive.Pause(t.Context(), 2*time.Second)
		wantDue(t, all, "login child lease")
	})
}

func TestExpiryThatAnotherClientHasShortenedIsAdopted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		all := s.issueAll(t, s.newStore(t), false)
		s.change(func() { s.ends["lease"] = time.Now().Add(time.Minute) })
		keepalive.Pause(t.Context(), ttl)
		wantDue(t, all, "")
	})
}

func TestLeaseOfATokenThatWasGivenUpStaysUntilTheNextLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		store := s.newStore(t)
		store.End(keepalive.ErrEnded, s.issue(t, store, "login", "", false))
		all := map[string]*Entry{"lease": s.issue(t, store, "lease", "login", false)}
		wantDue(t, all, "")
		s.issue(t, store, "login2", "", false)
		wantDue(t, all, "lease")
	})
}

func TestLoginAfterRefusalsLeavesTheLeasesOfTheOldTokenAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		s.lacksDefault = true
		store := s.newStore(t)
		all := s.issueAll(t, store, true)
		keepalive.Pause(t.Context(), ttl*7/10)
		s.change(func() { s.lacksDefault = false })
		s.issue(t, store, "login2", "", false)
		keepalive.Pause(t.Context(), 3*ttl)
		if all["lease"].Ended().Err() != nil {
			t.Fatal("the lease has ended with the old token")
		}
		store.Release(all["lease"], all["child"])
		keepalive.Pause(t.Context(), ttl+time.Minute)
		if all["login"].Ended().Err() == nil {
			t.Error("the old token is still renewed, although nothing depends on it")
		}
	})
}
