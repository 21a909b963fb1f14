package httpapi_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/searchapi"
)

func TestAuthentication(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	id := s.Token(obj{"policies": arr{"default"}})
	accessor := s.Get(id, "auth/token/lookup-self").Text("data.accessor")
	for _, c := range []struct {
		name    string
		headers []string
		status  int
		part    string
	}{
		{"no token", nil, 403, "permission denied"},
		{"unknown token", []string{"X-Vault-Token", "hvs.none"}, 403, "2 errors occurred:\n\t* permission denied\n\t* invalid token\n\n"},
		{"header", []string{"X-Vault-Token", id}, 200, ""},
		{"bearer", []string{"Authorization", "Bearer " + id}, 200, ""},
		{"basic is no token", []string{"Authorization", "Basic " + id}, 403, "permission denied"},
		{"the header wins", []string{"X-Vault-Token", "x", "Authorization", "Bearer " + id}, 403, "invalid token"},
		{"a valid header wins", []string{"X-Vault-Token", id, "Authorization", "Bearer hvs.none"}, 200, ""},
		{"empty bearer", []string{"Authorization", "Bearer"}, 403, "permission denied"},
		{"an accessor is no token", []string{"X-Vault-Token", accessor}, 403, "permission denied"},
		{"X-Vault-Request", []string{"X-Vault-Token", id, "X-Vault-Request", "true"}, 200, ""},
		{"namespaces do not matter", []string{"X-Vault-Token", id, "X-Vault-Namespace", "root"}, 200, ""},
	} {
		a := s.Call("GET", "", "auth/token/lookup-self", nil, c.headers...).HasStandardHeaders()
		if a.Status == 200 && c.status == 200 {
			a.Is("data.id", id)
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			a.T = t
			a.Refused(c.status, c.part)
		})
	}
	if got := s.Call("GET", "", "auth/token/lookup-self", nil).Raw; got != `{"errors":["permission denied"]}`+"\n" {
		t.Errorf("without a token: %q", got)
	}
}

func TestRouting(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	weak := s.Token(obj{"policies": arr{"default"}})
	for _, c := range []struct {
		method, id, path string
		status           int
		part             string
	}{
		{"GET", rootID, "nowhere/x", 404, `no handler for route "nowhere/x". route entry not found.`},
		{"GET", rootID, "", 404, ""},
		{"GET", weak, "nowhere/x", 403, "permission denied"},
		{"GET", rootID, "auth/token/nosuch", 404, "1 error occurred:\n\t* unsupported path\n\n"},
		{"POST", rootID, "sys/nosuch", 404, "unsupported path"},
		{"GET", weak, "auth/token/nosuch", 403, "permission denied"},
		{"GET", rootID, "auth/token/create", 405, "1 error occurred:\n\t* unsupported operation\n\n"},
		{"DELETE", rootID, "auth/token/lookup-self", 405, "unsupported operation"},
		{"GET", rootID, "auth/token/lookup-self/", 404, "unsupported path"},
		{"LIST", rootID, "auth/token/create", 404, "unsupported path"},
		{"LIST", rootID, "sys/auth", 404, "unsupported path"},
		{"GET", rootID, "sys/auth/", 404, "unsupported path"},
		{"LIST", rootID, "sys/mounts", 404, "unsupported path"},
		{"LIST", rootID, "sys/audit", 404, "unsupported path"},
		{"LIST", rootID, "sys/config/auditing/request-headers", 404, "unsupported path"},
		{"GET", rootID, "sys/leases/", 404, "unsupported path"},
		{"LIST", rootID, "sys/policies/acl/x", 405, "unsupported operation"},
		{"GET", rootID, "auth/token/accessors", 405, "unsupported operation"},
		{"GET", rootID, "auth/token/roles", 405, "unsupported operation"},
		{"POST", rootID, "auth/token/roles/-x", 404, "unsupported path"},
		{"POST", rootID, "auth/token/create/a/b", 404, "unsupported path"},
		{"GET", rootID, "auth/token/roles/..%2Fx", 404, "unsupported path"},
		{"GET", rootID, "sys/policies/acl/..%2Fx", 404, "unsupported path"},
		{"GET", rootID, "auth/token/roles?list=banana", 400, ""},
		{"GET", rootID, "auth/token/roles?list=0", 405, "unsupported operation"},
		{"FOO", rootID, "auth/token/create", 405, ""},
		{"OPTIONS", rootID, "auth/token/create", 405, ""},
		{"PATCH", rootID, "auth/token/lookup-self", 400, "mime: no media type"},
		{"POST", rootID, "sys/health", 405, ""},
		{"DELETE", rootID, "sys/leader", 405, ""},
		{"GET", rootID, "sys/policies/acl/%FF", 400, "UTF-8"},
		{"GET", rootID, "auth/token/lookup?token=%FF", 400, "UTF-8"},
	} {
		t.Run(c.method+" "+c.path, func(t *testing.T) {
			a := s.Call(c.method, c.id, c.path, nil)
			a.T = t
			a.Refused(c.status, c.part).HasStandardHeaders()
		})
	}
	s.Call("HEAD", rootID, "auth/token/lookup-self", nil).Want(405)
	s.Call("HEAD", weak, "auth/token/lookup-self", nil).Want(403)
	s.Call("PATCH", rootID, "auth/token/lookup-self", obj{}, "Content-Type", "application/json").Refused(415, "PATCH requires Content-Type of application/merge-patch+json, provided application/json").HasStandardHeaders()
	s.Call("PATCH", rootID, "auth/token/lookup-self", obj{}, "Content-Type", "application/merge-patch+json").Refused(405, "unsupported operation")
}

func TestHeaders(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for _, a := range []*apitest.Response{s.Get(rootID, "auth/token/lookup-self"), s.Get("", "sys/health"), s.Get("", "x"), s.Post(rootID, "auth/token/tidy", nil)} {
		a.HasStandardHeaders()
	}
	w := httptest.NewRecorder()
	s.Handler.ServeHTTP(w, httptest.NewRequest("GET", "/v2/x", nil))
	if w.Code != 404 || !strings.HasPrefix(w.Result().Header.Get("Content-Type"), "text/plain") {
		t.Errorf("outside /v1/: %d %v", w.Code, w.Result().Header)
	}
}

// A request of a use-limited token costs one use, regardless of its result.
func TestChargedOnce(t *testing.T) {
	t.Parallel()
	const text = `path "auth/token/*" { capabilities = ["create","read","update","delete","list"] }
		path "sys/leases/revoke" { capabilities = ["update"] }`
	for _, c := range []struct {
		name, method, path string
		body               any
		status             int
		uses               int // expected cost
	}{
		{"a read", "GET", "auth/token/lookup-self", nil, 200, 1},
		{"a lookup by POST", "POST", "auth/token/lookup", obj{}, 200, 1},
		{"a lookup that fails", "POST", "auth/token/lookup", obj{"token": "x"}, 403, 1},
		{"a write", "POST", "auth/token/renew-self", nil, 200, 1},
		{"a write that apply refuses", "POST", "auth/token/revoke-orphan", obj{"token": "x"}, 403, 1},
		{"a write that the edge refuses", "POST", "auth/token/create", obj{}, 400, 1},
		{"a write that does nothing", "POST", "sys/leases/revoke", obj{"lease_id": "none"}, 204, 1},
		{"denied", "GET", "sys/policies/acl/default", nil, 403, 1},
		{"a wrong field", "POST", "auth/token/renew-self", obj{"increment": "x"}, 400, 1},
		{"an unknown path", "GET", "auth/token/nosuch", nil, 404, 1},
		{"a wrong verb", "DELETE", "auth/token/lookup-self", nil, 405, 1},
		{"missing", "GET", "auth/token/roles/none", nil, 404, 1},
		{"not JSON", "POST", "auth/token/renew-self", "{", 400, 0},
		{"no token needed", "GET", "sys/health", nil, 200, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := apitest.NewServer(t)
			id := s.TokenWithPolicy(text, obj{"num_uses": 5, "ttl": "1h"})
			for _, lag := range []bool{false, true} {
				s.Store.Lagging = lag
				before := s.UsesLeft(id)
				s.Call(c.method, id, c.path, c.body).Want(c.status)
				if got := before - s.UsesLeft(id); got != c.uses {
					t.Errorf("lag %v: cost %d uses, want %d", lag, got, c.uses)
				}
			}
		})
	}
}

func TestLastUseIsServed(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	// A token with one use left may look itself up by its accessor.
	id := s.TokenWithPolicy(`path "auth/token/lookup-accessor" { capabilities = ["update"] }`, obj{"num_uses": 1})
	accessor := s.Post(rootID, "auth/token/lookup", obj{"token": id}).Want(200).Text("data.accessor")
	s.Post(id, "auth/token/lookup-accessor", obj{"accessor": accessor}).Want(200).Is("data.id", "").Is("data.num_uses", 0)
	s.WantUses(id, -1)
}

// Replica lag does not cause a refusal.
func TestLaggingReplica(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Store.Lagging = true
	id := s.Token(obj{"policies": arr{"default"}})
	s.Get(id, "auth/token/lookup-self").Want(200)
	weak := s.TokenWithPolicy(`path "auth/token/roles/r" { capabilities = ["create"] }`)
	s.Post(weak, "auth/token/roles/r", obj{}).Want(204)
	s.Post(weak, "auth/token/roles/r", obj{}).Refused(403, "permission denied")
	s.Post(rootID, "auth/token/create/r", obj{}).Want(200)

	parent := s.Token(obj{"policies": arr{"default"}, "ttl": "1h"})
	lease := "auth/token/create/h" + s.Hash(parent)
	s.Put(rootID, "sys/leases/revoke", obj{"lease_id": lease}).Want(204)
	s.Get(parent, "auth/token/lookup-self").Refused(403, "invalid token")

	s.Put(rootID, "sys/policies/acl/new", obj{"policy": `path "x" { capabilities = ["read"] }`}).Want(204)
	s.Post(rootID, "auth/token/create", obj{"policies": arr{"new"}}).Want(200).Warns()
}

// A policy change between authorization and apply takes effect.
func TestPolicyChangesMeanwhile(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Put(rootID, "sys/policies/acl/p", obj{"policy": `path "auth/token/create" { capabilities = ["update"] }`}).Want(204)
	id := s.Token(obj{"policies": arr{"p"}})
	s.Store.BeforePropose = func() {
		s.Put(rootID, "sys/policies/acl/p", obj{"policy": `path "x" { capabilities = ["read"] }`}).Want(204)
	}
	s.Post(id, "auth/token/create", obj{}).Refused(403, "permission denied")

	// If the new policy still allows the request, the retry does not duplicate warnings.
	const allows = `path "auth/token/create" { capabilities = ["update"] }`
	s.Put(rootID, "sys/policies/acl/p", obj{"policy": allows}).Want(204)
	s.Store.BeforePropose = func() { s.Put(rootID, "sys/policies/acl/p", obj{"policy": allows + " # again"}).Want(204) }
	s.Post(id, "auth/token/create", obj{"ttl": "769h"}).Want(200).Warns(`TTL of "769h" exceeded the effective max_ttl of "768h"; TTL value is capped accordingly`)

	// A policy that keeps changing leads to a refusal, not an endless loop.
	s.Put(rootID, "sys/policies/acl/p", obj{"policy": `path "auth/token/create" { capabilities = ["update"] }`}).Want(204)
	n := 0
	var change func()
	change = func() {
		n++
		s.Put(rootID, "sys/policies/acl/p", obj{"policy": fmt.Sprintf(`path "auth/token/create" { capabilities = ["update"] } # %d`, n)}).Want(204)
		s.Store.BeforePropose = change
	}
	s.Store.BeforePropose = change
	a := s.Post(id, "auth/token/create", obj{})
	s.Store.BeforePropose = nil
	a.Refused(503, "change faster")
	if a.Header.Get("Retry-After") != "1" {
		t.Error("503 without Retry-After")
	}
}

func TestStoreErrors(t *testing.T) {
	t.Parallel()
	gone := func() error { return fsm.Errorf(fsm.Unavailable, "no leader") }
	for _, c := range []struct {
		name             string
		barrier, propose func() error
		method           string
		path             string
		status           int
		part             string
	}{
		{"no quorum, read", gone, nil, "GET", "auth/token/lookup-self", 503, "no leader"},
		{"no quorum, write", nil, gone, "POST", "auth/token/create", 503, "no leader"},
		{"outcome unknown", nil, func() error { return fsm.Errorf(fsm.OutcomeUnknown, "whether it was applied is unknown") }, "POST", "auth/token/create", 500, "unknown"},
		{"out of time, write", nil, func() error { return context.DeadlineExceeded }, "POST", "auth/token/create", 500, "whether the write was applied is unknown"},
		{"out of time, read", func() error { return context.DeadlineExceeded }, nil, "GET", "auth/token/lookup-self", 503, "in time"},
		{"a bug", nil, func() error { return fmt.Errorf("secret detail") }, "POST", "auth/token/create", 500, "internal error"},
		{"a panic", nil, func() error { panic("secret detail") }, "POST", "auth/token/create", 500, "internal error"},
		{"ha-status without a quorum", gone, gone, "GET", "sys/ha-status", 200, ""},
		{"raft configuration without a quorum", gone, gone, "GET", "sys/storage/raft/configuration", 200, "may be out of date: no leader"},
		{"health without a quorum", gone, gone, "GET", "sys/health", 200, ""},
		{"leader without a quorum", gone, gone, "GET", "sys/leader", 200, ""},
		{"seal-status without a quorum", gone, gone, "GET", "sys/seal-status", 200, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := apitest.NewServer(t)
			s.Store.BarrierError, s.Store.ProposeError = c.barrier, c.propose
			a := s.Call(c.method, rootID, c.path, nil)
			if c.status == 200 {
				if a.Want(200); !strings.Contains(a.Raw, c.part) {
					t.Errorf("the answer does not say %q: %s", c.part, a.Raw)
				}
				return
			}
			a.Refused(c.status, c.part)
			if strings.Contains(a.Raw, "secret detail") {
				t.Errorf("the answer shows an internal error: %s", a.Raw)
			}
			if got := a.Header.Get("Retry-After"); (got == "1") != (c.status == 503) {
				t.Errorf("Retry-After %q with %d", got, c.status)
			}
		})
	}
	t.Run("an unknown token is not believed without a quorum", func(t *testing.T) {
		t.Parallel()
		s := apitest.NewServer(t)
		s.Store.BarrierError = gone
		s.Get("nobody", "sys/ha-status").Refused(503, "no leader")
		s.Post("nobody", "auth/token/create", nil).Refused(503, "no leader")
	})
	t.Run("nobody is charged for what did not happen", func(t *testing.T) {
		t.Parallel()
		s := apitest.NewServer(t)
		id := s.Token(obj{"policies": arr{"default"}, "num_uses": 3})
		s.Store.ProposeError = gone
		s.Get(id, "auth/token/lookup-self").Refused(503, "no leader")
		s.Get(id, "sys/policies/acl/x").Refused(503, "no leader")
		s.Store.ProposeError = nil
		s.WantUses(id, 3)
	})
}

func TestIndexHeaders(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	a := s.Post(rootID, "auth/token/create", nil).Want(200)
	index := a.Header.Get("X-Vault-Index")
	if index == "" || index == "0" || index != a.Header.Get("X-Grove-Index") {
		t.Errorf("index headers %q and %q after a write", index, a.Header.Get("X-Grove-Index"))
	}
	if got := s.Get(rootID, "auth/token/lookup-self").Want(200).Header.Get("X-Vault-Index"); got != "" {
		t.Errorf("a read of an unlimited token has index %q", got)
	}
	s.Call("GET", rootID, "auth/token/lookup-self", nil, "X-Vault-Index", index).Want(200)
	s.Call("GET", rootID, "auth/token/lookup-self", nil, "X-Grove-Index", "999999").Refused(503, "999999")
	s.Call("GET", rootID, "auth/token/lookup-self", nil, "X-Vault-Index", "v1:x").Refused(400, "X-Vault-Index")
	if got := s.Post(s.Token(nil), "auth/token/renew-self", nil).Header.Get("X-Vault-Index"); got == "" {
		t.Error("a refusal by apply carries no index")
	}
}

// TestStaleReadNeedsARecentState: neither leadership nor a heartbeat makes an old state recent.
func TestStaleReadNeedsARecentState(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		leads    bool
		age      time.Duration
		barriers int
	}{
		"a follower that is current":       {false, time.Second, 0},
		"a restarted follower":             {false, fsm.UnknownAge, 1},
		"a follower with heartbeats only":  {false, 11 * time.Second, 1},
		"a leader that is current":         {true, time.Second, 0},
		"a leader at the end of its pause": {true, 15 * time.Second, 1},
	} {
		s := apitest.NewServer(t)
		st := &s.Cluster.State
		st.IsLeader, st.StateAge, st.LastContact = tc.leads, tc.age, time.Now()
		before := s.Store.Barriers
		s.Call("GET", rootID, "auth/token/lookup-self", nil, "X-Grove-Consistency", "stale", "X-Grove-Index", "1").Want(200)
		if got := s.Store.Barriers - before; got != tc.barriers {
			t.Errorf("%s: got %d barriers, want %d", name, got, tc.barriers)
		}
	}
}

// TestRevokedTokenAtALaggingNode covers the requests with an effect that Apply does not check, and
// the routes that also work without a quorum.
func TestRevokedTokenAtALaggingNode(t *testing.T) {
	t.Parallel()
	for _, r := range [][2]string{
		{"POST", "sys/step-down"}, {"POST", "sys/storage/raft/remove-peer"}, {"POST", "sys/storage/raft/snapshot"},
		{"POST", "sys/grove/rotate-ca"}, {"GET", "sys/metrics"}, {"GET", "sys/ha-status"}, {"GET", "sys/pprof/heap"},
		{"GET", "sys/storage/raft/configuration"},
	} {
		t.Run(r[1], func(t *testing.T) {
			t.Parallel()
			s := apitest.NewServer(t)
			id := s.Token(obj{"policies": arr{"root"}})
			s.Store.Lagging = true
			s.Post(rootID, "auth/token/revoke", obj{"token": id}).Want(204)
			s.Call(r[0], id, r[1], nil, "X-Grove-Consistency", "stale").Want(403)
		})
	}
}

func TestEngineWaitsForANodeWithAnOldState(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
	s.Store.BarrierError = func() error { return fsm.Errorf(fsm.Unavailable, "still catching up") }
	s.Cluster.State.StateAge = fsm.UnknownAge
	s.Post(rootID, "auth/userpass/users/amy", obj{"password": "secret"}).Refused(503, "still catching up")
}

func TestStaleReads(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	id := s.Token(obj{"policies": arr{"default"}, "num_uses": 5})
	s.Clock = s.Clock.Add(3 * time.Second)
	barriers := s.Store.Barriers
	a := s.Call("GET", rootID, "auth/token/lookup-self", nil, "X-Grove-Consistency", "stale").Want(200)
	if s.Store.Barriers != barriers || a.Header.Get("X-Grove-Age-Ms") != "3000" {
		t.Errorf("%d barriers, age %q; want none and 3000", s.Store.Barriers-barriers, a.Header.Get("X-Grove-Age-Ms"))
	}
	// A refusal still needs a barrier, and a use is still charged on the leader.
	s.Call("GET", "nobody", "auth/token/lookup-self", nil, "X-Grove-Consistency", "stale").Refused(403, "invalid token")
	if s.Store.Barriers == barriers {
		t.Error("a refusal was believed without a barrier")
	}
	a = s.Call("GET", id, "auth/token/lookup-self", nil, "X-Grove-Consistency", "stale").Want(200).Is("data.num_uses", 4)
	if got := a.Header.Get("X-Grove-Age-Ms"); got != "" {
		t.Errorf("a read that charged says it is %q ms old", got)
	}
}

func TestBoundCIDRs(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(rootID, "auth/token/roles/r", obj{"token_bound_cidrs": "192.0.2.0/24, 10.0.0.1/32", "allowed_policies": "default"}).Want(204)
	parent := s.Post(rootID, "auth/token/create/r", nil).Want(200).Text("auth.client_token")
	s.Get(parent, "auth/token/lookup-self").Want(200).Is("data.bound_cidrs", arr{"192.0.2.0/24", "10.0.0.1"})
	for remote, status := range map[string]int{"192.0.2.200:1": 200, "10.0.0.1:1": 200, "10.0.0.2:1": 403, "[2001:db8::1]:1": 403, "[::ffff:10.0.0.1]:1": 200, "@": 403} {
		s.Remote = remote
		s.Get(parent, "auth/token/lookup-self").Want(status)
		s.Post(rootID, "auth/token/lookup", obj{"token": parent}).Want(200)
	}
}

func TestChildInheritsBoundCIDRs(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Put(rootID, "sys/policies/acl/maker", obj{"policy": `path "auth/token/*" { capabilities = ["create","read","update","sudo"] }`}).Want(204)
	s.Post(rootID, "auth/token/roles/r", obj{"bound_cidrs": arr{"192.0.2.1"}}).Want(204)
	parent := s.Post(rootID, "auth/token/create/r", obj{"policies": arr{"maker"}}).Want(200).Text("auth.client_token")
	child := s.Post(parent, "auth/token/create", nil).Want(200).Text("auth.client_token")
	s.Get(child, "auth/token/lookup-self").Want(200).Is("data.bound_cidrs", arr{"192.0.2.1"})
	orphan := s.Post(parent, "auth/token/create", obj{"no_parent": true}).Want(200).Text("auth.client_token")
	s.Get(orphan, "auth/token/lookup-self").Want(200).Is("data.bound_cidrs", nil)
	s.Remote = "198.51.100.1:1"
	s.Get(child, "auth/token/lookup-self").Refused(403, "permission denied")
	s.Get(orphan, "auth/token/lookup-self").Want(200)
}

func TestConfig(t *testing.T) {
	t.Parallel()
	store := &apitest.Store{}
	for name, c := range map[string]httpapi.Config{
		"no store":          {Cluster: &apitest.Cluster{}},
		"no cluster":        {Store: store},
		"negative":          {Store: store, Cluster: &apitest.Cluster{}, DefaultTTL: -1},
		"default above max": {Store: store, Cluster: &apitest.Cluster{}, DefaultTTL: 2, MaxTTL: 1},
	} {
		if _, err := httpapi.New(c); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	c := httpapi.Config{Store: store, Cluster: &apitest.Cluster{}, MaxTTL: time.Hour}
	if err := c.Validate(); err != nil || c.DefaultTTL != time.Hour || c.Logger == nil || c.Now == nil || c.Rand == nil {
		t.Errorf("zero values: %+v, %v", c, err)
	}
}

// Every route satisfies the assumptions of the pipeline.
func TestRouteTable(t *testing.T) {
	t.Parallel()
	for _, rt := range httpapi.RouteTable(&clusterapi.API{}, &searchapi.API{}, nil, nil) {
		if len(rt.Ops) == 0 {
			t.Errorf("%s serves nothing", rt.Path)
		}
		for op, o := range rt.Ops {
			if o.Run == nil {
				t.Errorf("%s: operation %d has no handler", rt.Path, op)
			}
			if rt.Entrance.IsOpen() && o.Write {
				t.Errorf("%s: open, but with a caller", rt.Path)
			}
			if o.Write && (op == acl.Read || op == acl.List) {
				t.Errorf("%s: a read that writes", rt.Path)
			}
		}
	}
}

// A request without a command also fails if its use cannot be charged.
func TestTokenRevokedBeforeCharge(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	id := s.TokenWithPolicy(`path "sys/leases/revoke" { capabilities = ["update"] }`, obj{"num_uses": 1})
	s.Store.BeforePropose = func() { s.Post(rootID, "auth/token/revoke", obj{"token": id}).Want(204) }
	s.Put(id, "sys/leases/revoke", obj{"lease_id": "none"}).Refused(403, "invalid token")
}
