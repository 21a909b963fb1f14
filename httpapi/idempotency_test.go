package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestEveryWriteIsReplayed: a retry gets the first response even if the state has changed.
func TestEveryWriteIsReplayed(t *testing.T) {
	s := apitest.NewServer(t)
	s.Put(rootID, "auth/token/roles/ci", obj{"allowed_policies": "default,ghost"}).Want(204)
	victim := func() string { return s.Token(obj{"ttl": "1h"}) }
	accessorOf := func(id string) string {
		return s.Post(rootID, "auth/token/lookup", obj{"token": id}).Want(200).Text("data.accessor")
	}
	renewable := s.Token(obj{"ttl": "1h", "explicit_max_ttl": "2h"})
	for i, tt := range []struct {
		method, path string
		body         any
		status       int
	}{
		{"POST", "auth/token/create", obj{"ttl": "1h", "policies": arr{"ghost", "default"}, "nonsense": 1}, 200},
		{"PUT", "auth/token/create", obj{"ttl": "1h", "id": "my-own"}, 200},
		// invalid JSON: the refusal is not stored
		{"POST", "auth/token/create", "ttl=90000h", 400},
		{"POST", "auth/token/create-orphan", obj{"ttl": "9000h"}, 200},
		{"POST", "auth/token/create/ci", obj{"ttl": "1h", "policies": "ghost"}, 200},
		{"POST", "auth/token/renew", obj{"token": renewable, "increment": "5h"}, 200},
		{"POST", "auth/token/renew-accessor", obj{"accessor": accessorOf(renewable)}, 200},
		{"POST", "auth/token/revoke", obj{"token": victim()}, 204},
		{"POST", "auth/token/revoke-accessor", obj{"accessor": accessorOf(victim())}, 204},
		{"POST", "auth/token/revoke-accessor", obj{"accessor": "none"}, 200},
		{"POST", "auth/token/revoke-orphan", obj{"token": victim()}, 204},
		{"POST", "auth/token/revoke-orphan", obj{"token": "none"}, 400},
		{"POST", "auth/token/roles/web", obj{"orphan": true}, 204},
		{"DELETE", "auth/token/roles/web", nil, 204},
		{"PUT", "sys/policies/acl/Upper", obj{"policy": `path "a" { capabilities = ["read"] }`}, 200},
		{"DELETE", "sys/policies/acl/upper", nil, 204},
		{"PUT", "sys/leases/revoke-prefix/auth/token/create/none", nil, 200},
		{"POST", "sys/auth/token/tune", obj{"description": "d"}, 204},
	} {
		t.Run(fmt.Sprintf("%d %s %s", i, tt.method, tt.path), func(t *testing.T) {
			s.T = t
			key := fmt.Sprintf("key-%d", i)
			first := s.Call(tt.method, rootID, tt.path, tt.body, apitest.KeyHeader, key).Want(tt.status)
			if _, ok := tt.body.(string); ok {
				return
			}
			s.Delete(rootID, "auth/token/roles/ci")
			s.Put(rootID, "sys/policies/acl/ghost", obj{"policy": `path "b" { capabilities = ["read"] }`}).Want(204)
			s.ExpectReplay(first, tt.method, rootID, tt.path, tt.body, `"`+key+`"`)
			s.Delete(rootID, "sys/policies/acl/ghost").Want(204)
			s.Put(rootID, "auth/token/roles/ci", obj{"allowed_policies": "default,ghost"}).Want(204)
			s.Clock = s.Clock.Add(time.Minute)
			s.ExpectReplay(first, tt.method, rootID, tt.path, tt.body, key)
		})
	}
}

// TestReplayedTokenWorks: a replay returns the original token, although its ID is not stored.
func TestReplayedTokenWorks(t *testing.T) {
	s := apitest.NewServer(t)
	a := s.CallTwice("POST", rootID, "auth/token/create", obj{"ttl": "1h", "policies": "default"}, "k")
	id := a.Text("auth.client_token")
	s.Get(id, "auth/token/lookup-self").Want(200).Is("data.accessor", a.At("auth.accessor"))
	if n := len(s.List(rootID, "auth/token/accessors").Want(200).At("data.keys").(arr)); n != 2 {
		t.Errorf("%d tokens, want root and one", n)
	}
	s.WantNotInLog(id)
	// After a day the key is a new one, and so is the token.
	s.Post(rootID, "auth/token/revoke", obj{"token": id}).Want(204)
	s.Clock = s.Clock.Add(24 * time.Hour)
	if other := s.Call("POST", rootID, "auth/token/create", obj{"ttl": "1h", "policies": "default"}, apitest.KeyHeader, "k").Want(200).Text("auth.client_token"); other == id {
		t.Error("a dead token's ID was minted again")
	}
	s.Get(id, "auth/token/lookup-self").Want(403)
}

func TestKeyReused(t *testing.T) {
	s := apitest.NewServer(t)
	s.Call("POST", rootID, "auth/token/create", obj{"ttl": "1h"}, apitest.KeyHeader, "k").Want(200)
	n := len(s.Store.Log)
	for _, lag := range []bool{false, true} {
		s.Store.Lagging = lag
		s.Call("POST", rootID, "auth/token/create", obj{"ttl": "2h"}, apitest.KeyHeader, "k").Refused(422, "another request")
		s.Call("POST", rootID, "auth/token/create-orphan", obj{"ttl": "1h"}, apitest.KeyHeader, "k").Refused(422, "another request")
		s.Call("DELETE", rootID, "sys/policies/acl/a", nil, apitest.KeyHeader, "k").Refused(422, "another request")
	}
	if len(s.Store.Log) != n {
		t.Errorf("proposed %v", s.Store.Log[n:])
	}
	other := s.Token(obj{"ttl": "1h", "policies": "root"})
	s.Call("POST", other, "auth/token/create", obj{"ttl": "2m"}, apitest.KeyHeader, "k").Want(200)
	// The same body in another order, by another verb, is the same request.
	s.Call("POST", rootID, "auth/token/create", `{"ttl":"1h","policies":["default"]}`, apitest.KeyHeader, "o").Want(200)
	if a := s.Call("PUT", rootID, "auth/token/create", ` {"policies": ["default"], "ttl": "1h"}`, apitest.KeyHeader, "o").Want(200); a.Header.Get("Idempotency-Replayed") != "true" {
		t.Error("not replayed")
	}
}

func TestBadKeys(t *testing.T) {
	s := apitest.NewServer(t)
	for key, why := range map[string]string{
		"":                       "has 0",
		strings.Repeat("a", 256): "has 256",
		"a b":                    "character 2",
		"a\u00e4":                "character 2",
		`"`:                      "quotation mark",
		`"a`:                     "quotation mark",
		`"a"b`:                   "quotation mark",
		`"a";x=1`:                "quotation mark",
		`"a\b"`:                  "quotation mark",
		`"a\`:                    "quotation mark",
		`""`:                     "has 0",
		`"a b"`:                  "character 2",
	} {
		s.Call("POST", rootID, "auth/token/create", nil, apitest.KeyHeader, key).Refused(400, why)
	}
	for _, key := range []string{"a", strings.Repeat("~", 255), `"` + strings.Repeat("b", 255) + `"`, `"a\"\\b"`, `a"b\`} {
		s.CallTwice("POST", rootID, "auth/token/create", obj{"ttl": "1h"}, key).Want(200)
	}
	a := s.Call("POST", rootID, "auth/token/create", obj{"ttl": "3h"}, apitest.KeyHeader, `quoted\"`).Want(200)
	s.ExpectReplay(a, "POST", rootID, "auth/token/create", obj{"ttl": "3h"}, `"quoted\\\""`)
}

const readsPolicies = `path "sys/policies/acl/*" { capabilities = ["read", "list"] } path "auth/token/*" { capabilities = ["read", "update"] }`

// TestLimitedReadsAreChargedOnce: a retry consumes no use, even after the last one.
func TestLimitedReadsAreChargedOnce(t *testing.T) {
	s := apitest.NewServer(t)
	id := s.TokenWithPolicy(readsPolicies, obj{"num_uses": 6, "ttl": "1h"})
	accessor := s.Post(rootID, "auth/token/lookup", obj{"token": id}).Text("data.accessor")
	s.CallTwice("GET", id, "auth/token/lookup-self", nil, "1").Want(200).Is("data.num_uses", 5).Is("data.id", id)
	s.CallTwice("POST", id, "auth/token/lookup", obj{"token": id}, "2").Want(200).Is("data.num_uses", 4)
	s.CallTwice("POST", id, "auth/token/lookup-accessor", obj{"accessor": accessor}, "3").Want(200).Is("data.num_uses", 3)
	s.CallTwice("GET", id, "sys/policies/acl/default", nil, "4").Want(200)
	s.CallTwice("GET", id, "sys/policies/acl/none", nil, "5").Want(404)
	s.WantUses(id, 1)
	last := s.CallTwice("POST", id, "auth/token/lookup", obj{"token": rootID}, "6").Want(200)
	s.WantUses(id, -1)
	s.Clock = s.Clock.Add(time.Minute)
	s.ExpectReplay(last, "POST", id, "auth/token/lookup", obj{"token": rootID}, "6")
	s.Call("POST", id, "auth/token/lookup", obj{"token": rootID}, apitest.KeyHeader, "7").Want(403)
	s.Call("POST", id, "auth/token/lookup", obj{"token": "other"}, apitest.KeyHeader, "6").Refused(422, "another request")
	// A revoked or expired token gets no replay.
	s.Post(rootID, "auth/token/revoke-accessor", obj{"accessor": accessor}).Want(200)
	s.Call("POST", id, "auth/token/lookup", obj{"token": rootID}, apitest.KeyHeader, "6").Want(403)
}

// TestLimitedRefusalsAreChargedOnce: retrying a refused request consumes no further use.
func TestLimitedRefusalsAreChargedOnce(t *testing.T) {
	s := apitest.NewServer(t)
	id := s.TokenWithPolicy(`path "auth/token/revoke" { capabilities = ["update"] }`, obj{"num_uses": 4, "ttl": "1h"})
	s.CallTwice("POST", id, "auth/token/create", obj{"ttl": "1h"}, "1").Want(403)
	s.CallTwice("POST", id, "auth/token/revoke", obj{}, "2").Refused(400, "missing token ID")
	s.CallTwice("GET", id, "sys/policies/acl/none", nil, "3").Want(403)
	s.WantUses(id, 1)
	s.CallTwice("POST", id, "auth/token/revoke", obj{"token": "none"}, "4").Want(204)
	s.WantUses(id, -1)
}

func TestRevokeSelfIsReplayed(t *testing.T) {
	s := apitest.NewServer(t)
	id := s.Token(obj{"ttl": "1h"})
	made := s.CallTwice("POST", id, "auth/token/create", obj{"ttl": "1h"}, "make").Want(200)
	s.CallTwice("POST", id, "auth/token/revoke-self", nil, "end").Want(204)
	s.Call("POST", id, "auth/token/create", obj{"ttl": "1h"}, apitest.KeyHeader, "make").Want(403)
	s.Get(made.Text("auth.client_token"), "auth/token/lookup-self").Want(403)
}

// TestReplaysOnAnotherNode: replay works on a replica that has seen neither the stored response nor
// the caller's last use.
func TestReplaysOnAnotherNode(t *testing.T) {
	s := apitest.NewServer(t)
	limited := s.Token(obj{"num_uses": 1, "ttl": "1h"})
	s.Store.Lagging = true
	s.CallTwice("GET", limited, "auth/token/lookup-self", nil, "1").Want(200)
	body := obj{"ttl": "1h"}
	first := s.Call("POST", rootID, "auth/token/create", body, apitest.KeyHeader, "2").Want(200)
	expectReplayOnOtherNode(s, first, "POST", rootID, "auth/token/create", body, "2")
	// A caller revoked on another node gets no replay, although this replica has the response.
	caller := s.Token(obj{"ttl": "1h"})
	first = s.Call("POST", caller, "auth/token/create", body, apitest.KeyHeader, "3").Want(200)
	expectReplayOnOtherNode(s, first, "POST", caller, "auth/token/create", body, "3")
	s.Post(rootID, "auth/token/revoke", obj{"token": caller}).Want(204)
	s.Call("POST", caller, "auth/token/create", body, apitest.KeyHeader, "3").Want(403)
}

// expectReplayOnOtherNode is expectReplay for a lagging replica, where apply detects the key.
func expectReplayOnOtherNode(s *apitest.Server, a *apitest.Response, method, id, path string, body any, key string) {
	s.Helper()
	b := s.Call(method, id, path, body, apitest.KeyHeader, key)
	if b.Status != a.Status || b.Raw != a.Raw || b.Header.Get("Idempotency-Replayed") != "true" {
		s.Errorf("%s: again: %d %s %v\nwant %d %s", a.What, b.Status, b.Raw, b.Header, a.Status, a.Raw)
	}
}

// TestConcurrentDuplicate: the same request is applied by another node while this one is on its
// way.
func TestConcurrentDuplicate(t *testing.T) {
	s := apitest.NewServer(t)
	limited := s.TokenWithPolicy(`path "a" { capabilities = ["read"] }`, obj{"num_uses": 3, "ttl": "1h"})
	for i, tt := range []struct {
		id, method, path string
		status           int
	}{{rootID, "POST", "auth/token/create", 200}, {limited, "GET", "auth/token/lookup-self", 403}, {limited, "POST", "auth/token/create", 403}} {
		var first *apitest.Response
		key := fmt.Sprint(i)
		s.Store.Lagging = true
		s.Store.BeforePropose = func() { first = s.Call(tt.method, tt.id, tt.path, nil, apitest.KeyHeader, key).Want(tt.status) }
		second := s.Call(tt.method, tt.id, tt.path, nil, apitest.KeyHeader, key)
		if second.Raw != first.Raw || second.Header.Get("Idempotency-Replayed") != "true" {
			t.Errorf("%s: the duplicate got %d %s\nwant %s", tt.path, second.Status, second.Raw, first.Raw)
		}
	}
	s.WantUses(limited, 1)
}

// TestUnavailableIsNotRemembered: a request that failed without effect is executed on retry.
func TestUnavailableIsNotRemembered(t *testing.T) {
	s := apitest.NewServer(t)
	s.Store.ProposeError = func() error { return fsm.Errorf(fsm.Unavailable, "no leader") }
	s.Call("POST", rootID, "auth/token/create", obj{"ttl": "1h"}, apitest.KeyHeader, "k").Want(503)
	s.Store.ProposeError = nil
	s.CallTwice("POST", rootID, "auth/token/create", obj{"ttl": "1h"}, "k").Want(200)
}

func TestTooManyKeys(t *testing.T) {
	s := apitest.NewServer(t)
	id := s.Token(obj{"ttl": "100h"})
	for i := range 1000 {
		s.Call("POST", id, "auth/token/revoke", obj{"token": "none"}, apitest.KeyHeader, fmt.Sprint(i)).Want(204)
	}
	a := s.Call("POST", id, "auth/token/revoke", obj{"token": "none"}, apitest.KeyHeader, "x")
	a.Refused(http.StatusTooManyRequests, "1000 idempotency keys")
	s.Post(id, "auth/token/revoke", obj{"token": "none"}).Want(204)
	s.Clock = s.Clock.Add(24 * time.Hour)
	s.Call("POST", id, "auth/token/revoke", obj{"token": "none"}, apitest.KeyHeader, "x").Want(204)
}

// TestKeysOfReadsAreIgnored: a read that is not charged ignores its key.
func TestKeysOfReadsAreIgnored(t *testing.T) {
	s := apitest.NewServer(t)
	s.Call("GET", rootID, "auth/token/lookup-self", nil, apitest.KeyHeader, "k").Want(200)
	s.Call("POST", rootID, "auth/token/create", obj{"ttl": "1h"}, apitest.KeyHeader, "k").Want(200)
	if a := s.Call("GET", rootID, "sys/ha-status", nil, apitest.KeyHeader, "k").Want(200); a.Header.Get("Idempotency-Replayed") != "" {
		t.Error("a read was replayed")
	}
	s.Call("POST", rootID, "sys/step-down", nil, apitest.KeyHeader, "s").Want(204)
	s.Call("POST", rootID, "sys/step-down", nil, apitest.KeyHeader, "s").Want(204)
	if len(s.Cluster.Asked) != 2 {
		t.Errorf("asked %v", s.Cluster.Asked)
	}
}

// TestBoundCIDRsOfReplays: bound CIDRs also apply to replays.
func TestBoundCIDRsOfReplays(t *testing.T) {
	s := apitest.NewServer(t)
	s.Put(rootID, "auth/token/roles/local", obj{"token_bound_cidrs": "192.0.2.0/24", "allowed_policies": "default"}).Want(204)
	id := s.Post(rootID, "auth/token/create/local", obj{"num_uses": 1, "ttl": "1h", "policies": "default"}).Want(200).Text("auth.client_token")
	a := s.CallTwice("GET", id, "auth/token/lookup-self", nil, "k").Want(200)
	s.Remote = "198.51.100.7:1"
	s.Call("GET", id, "auth/token/lookup-self", nil, apitest.KeyHeader, "k").Want(403)
	s.Remote = "192.0.2.9:1"
	s.ExpectReplay(a, "GET", id, "auth/token/lookup-self", nil, "k")
}

// TestKeyHoldsWhileReplicaLoads: a restarted node can load its state at any step of a repeated request.
func TestKeyHoldsWhileReplicaLoads(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	create := func() string {
		return s.Call("POST", rootID, "auth/token/create", obj{"ttl": "1h"}, apitest.KeyHeader, "k").
			Want(200).Text("auth.client_token")
	}
	want := create()
	for step := range 12 {
		s.Store.Restart()
		views := 0
		s.Store.BeforeView = func() {
			if views++; views > step {
				s.Store.CatchUp()
			}
		}
		if create() != want {
			t.Errorf("state loaded after %d reads: got a second token, want the first response", step)
		}
	}
}
