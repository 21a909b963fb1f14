package sysapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// wrappingToken wraps {"a": "b"}.
func wrappingToken(s *apitest.Server) string {
	s.Helper()
	return s.Wrapped("POST", rootID, "sys/wrapping/wrap", obj{"a": "b"}).Text("wrap_info.token")
}

// TestWrapIsOneEntry: a write that returns a secret shares one log entry with its wrapping token,
// and unwrapping returns the normal response.
func TestWrapIsOneEntry(t *testing.T) {
	s, _ := apitest.NewLeaseServer(t, apitest.AllEngines)
	s.CreateAppRole(obj{})
	s.CreateBob("userpass")
	s.Post(rootID, "auth/userpass/users/batch", obj{"password_hash": enginetest.CheapHash("pw"), "token_type": "batch"}).Want(204)
	limited := s.Token(obj{"num_uses": 100, "policies": arr{"default"}})
	for _, tt := range []struct {
		method, id, path string
		body             any
		entries          int
		accessor         string // JSON path of the expected wrapped_accessor
	}{
		{"POST", rootID, "auth/token/create", obj{"policies": arr{"default", "ghost"}, "meta": obj{"a": "<&>"}, "num_uses": 3}, 1, "auth.accessor"},
		{"POST", rootID, "auth/token/create-orphan", obj{"ttl": "9000h"}, 1, "auth.accessor"},
		{"POST", rootID, "auth/token/create", obj{"type": "batch", "ttl": "5m", "policies": arr{"default"}}, 1, ""},
		{"POST", "", "auth/userpass/login/bob", obj{"password": "pw"}, 1, "auth.accessor"},
		{"POST", "", "auth/userpass/login/batch", obj{"password": "pw"}, 1, ""},
		{"POST", rootID, "auth/m/role/r/secret-id", obj{}, 1, "data.secret_id_accessor"},
		{"GET", rootID, "bank/creds/amy", nil, 2, ""},
		{"POST", rootID, "bank/key", nil, 2, ""},
		{"GET", rootID, "auth/token/lookup-self", nil, 1, ""},
		{"GET", rootID, "sys/policy", nil, 1, ""},
		{"LIST", rootID, "auth/token/accessors/", nil, 1, ""},
		{"POST", rootID, "auth/token/renew", obj{"token": s.Token(obj{"ttl": "1h"})}, 2, "auth.accessor"},
		{"POST", rootID, "sys/wrapping/wrap", obj{"token": "x", "n": 3}, 1, ""},
		{"GET", limited, "auth/token/lookup-self", nil, 2, ""},
		{"POST", limited, "sys/wrapping/wrap", obj{"a": "b"}, 1, ""},
	} {
		t.Run(tt.method+" "+tt.path, func(t *testing.T) {
			s.T = t
			plain := s.Call(tt.method, tt.id, tt.path, tt.body)
			n := len(s.Store.Log)
			w := s.Wrapped(tt.method, tt.id, tt.path, tt.body)
			if got := len(s.Store.Log) - n; got != tt.entries {
				t.Errorf("%d entries, want %d", got, tt.entries)
			}
			u := s.Unwrap(rootID, w.Text("wrap_info.token")).Want(200)
			if tt.path != "sys/wrapping/wrap" {
				for k, v := range plain.Body {
					if _, enveloped := u.Body[k]; enveloped && shape(v) != shape(u.Body[k]) {
						t.Errorf("%s is %v unwrapped, and %v if it was never wrapped", k, u.Body[k], v)
					}
				}
			}
			if u.Text("request_id") == "" || u.At("wrap_info") != nil {
				t.Errorf("unwrapped: %s", u.Raw)
			}
			if tt.accessor == "" {
				if v := w.At("wrap_info.wrapped_accessor"); v != nil {
					t.Errorf("wrapped_accessor %v, want none", v)
				}
				return
			}
			w.Is("wrap_info.wrapped_accessor", u.At(tt.accessor))
		})
	}
}

// shape replaces the strings and numbers in v by their kinds, so that responses can be compared.
func shape(v any) string {
	switch v := v.(type) {
	case map[string]any:
		keys := slices.Sorted(maps.Keys(v))
		for i, k := range keys {
			keys[i] += ":" + shape(v[k])
		}
		return "{" + strings.Join(keys, ",") + "}"
	case []any:
		if len(v) == 0 {
			return "[]"
		}
		return "[" + shape(v[0]) + "]"
	}
	return fmt.Sprintf("%T", v)
}

// TestNothingWrappedIsReadable: neither log nor state holds a wrapped response in clear.
func TestNothingWrappedIsReadable(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	w := s.Wrapped("POST", rootID, "sys/wrapping/wrap", obj{"password": "swordfish"}, apitest.KeyHeader, "k")
	s.WantNotInLog("swordfish", w.Text("wrap_info.token"))
	s.Unwrap(rootID, w.Text("wrap_info.token")).Want(200).Is("data", obj{"password": "swordfish"}).Is("mount_type", "system")
}

// TestWrapFails: if wrapping fails, the request has no effect and is not charged.
func TestWrapFails(t *testing.T) {
	s, outside := apitest.NewLeaseServer(t)
	id := s.TokenWithPolicy(`path "*" { capabilities = ["create", "read", "update"] }`, obj{"num_uses": 5})
	before := s.TokenCount()
	s.Store.ProposeError = func() error { return fsm.Errorf(fsm.Unavailable, "no leader") }
	s.Call("POST", rootID, "auth/token/create", obj{}, apitest.WrapHeader, "60").Refused(503, "no leader")
	s.Call("POST", id, "sys/wrapping/wrap", obj{"a": "b"}, apitest.WrapHeader, "60").Refused(503, "no leader")
	s.Store.ProposeError = nil
	if got := s.TokenCount(); got != before || s.UsesLeft(id) != 5 {
		t.Errorf("%d tokens and %d uses left, want %d and 5", got, s.UsesLeft(id), before)
	}

	// A lease is revoked if its response cannot be wrapped.
	outside.DuringMake = func() error {
		s.Store.FailNext(fsm.Errorf(fsm.Unavailable, "no leader"))
		return nil
	}
	s.Call("GET", rootID, "bank/creds/amy", nil, apitest.WrapHeader, "60").Refused(503, "no leader")
	if _, ok := s.Store.Log[len(s.Store.Log)-1].(*fsm.AbandonLease); !ok || len(outside.Made) != 1 {
		t.Errorf("made %v, and then %T, want the lease abandoned", outside.Made, s.Store.Log[len(s.Store.Log)-1])
	}

	// If the response depends on the result, the effect stays and the error says so.
	child := s.Token(obj{"ttl": "1h"})
	s.Store.BeforePropose = func() {
		s.Store.BeforePropose = func() { s.Store.ProposeError = func() error { return fsm.Errorf(fsm.Unavailable, "no leader") } }
	}
	s.Call("POST", rootID, "auth/token/renew", obj{"token": child}, apitest.WrapHeader, "60").Refused(500, "the request succeeded, but its response could not be wrapped: no leader")
}

func TestWrapTTL(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for ttl, part := range map[string]string{
		"abc": `error parsing X-Vault-Wrap-TTL header: time: invalid duration "abc"`, "-5": "error parsing X-Vault-Wrap-TTL header: requested wrap ttl cannot be negative",
		"9000000000": "requested wrap ttl is too long: at most 876000h0m0s",
	} {
		s.Call("POST", rootID, "auth/token/create", obj{}, apitest.WrapHeader, ttl).Refused(400, part)
	}
	if len(s.Store.Log) != 0 {
		t.Errorf("%d entries, want none", len(s.Store.Log))
	}
	s.Call("POST", rootID, "auth/token/create", obj{}, apitest.WrapHeader, "0").Want(200).Is("wrap_info", nil)
	s.Post(rootID, "sys/wrapping/wrap", obj{"a": "b"}).Refused(400, "endpoint requires response wrapping to be used")
	w := wrappingToken(s)
	s.Clock = s.Clock.Add(time.Minute)
	s.Unwrap(rootID, w).Refused(400, fsm.NotWrapping)

	// Errors, and responses without content, are not wrapped.
	s.Call("GET", rootID, "auth/token/roles/none", nil, apitest.WrapHeader, "60").Refused(404, "")
	s.Call("POST", rootID, "auth/token/revoke", obj{"token": "none"}, apitest.WrapHeader, "60").Want(204)
	s.Call("POST", rootID, "auth/token/revoke-accessor", obj{"accessor": "none"}, apitest.WrapHeader, "60").Want(200).Is("wrap_info", nil).Warns("No token found with this accessor")
}

// TestUnwrapIsExactlyOnce: only one of several concurrent unwraps succeeds, even on a lagging
// replica.
func TestUnwrapIsExactlyOnce(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	w := wrappingToken(s)
	s.Store.BeforePropose = func() { s.Post(w, "sys/wrapping/unwrap", nil).Want(200).Is("data.a", "b") }
	s.Unwrap(rootID, w).Refused(400, fsm.NotWrapping)
	w = wrappingToken(s)
	s.Store.BeforePropose = func() { s.Unwrap(rootID, w).Want(200) }
	s.Post(w, "sys/wrapping/unwrap", nil).Refused(400, fsm.NotWrapping)
	s.Post(w, "sys/wrapping/unwrap", nil).Refused(400, fsm.NotWrapping)
	w = wrappingToken(s)
	s.Store.BeforePropose = func() { s.Get(w, "cubbyhole/response").Want(200) }
	s.Post(rootID, "sys/wrapping/rewrap", obj{"token": w}).Refused(400, fsm.NotWrapping)

	s.Store.Lagging = true
	w = wrappingToken(s)
	s.Call("GET", w, "sys/wrapping/lookup", nil).Want(200).Is("data.creation_path", "sys/wrapping/wrap").Is("data.creation_ttl", 60).Is("data.creation_time", "2027-01-15T08:00:00Z").Warns()
	s.Unwrap(rootID, w).Want(200)
	s.Unwrap(rootID, w).Refused(400, fsm.NotWrapping)
	s.Post("", "sys/wrapping/lookup", obj{"token": w}).Refused(400, fsm.NotWrapping)
}

// TestBatchTokensWrap: batch tokens can wrap and unwrap.
func TestBatchTokensWrap(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	id := s.Batch(rootID, obj{"policies": arr{"default"}})
	w := s.Wrapped("POST", id, "sys/wrapping/wrap", obj{"a": "b"}).Text("wrap_info.token")
	s.Unwrap(id, w).Want(200).Is("data.a", "b")
	s.Unwrap(id, w).Refused(400, fsm.NotWrapping)
	s.Unwrap(rootID, s.Wrapped("GET", id, "auth/token/lookup-self", nil).Text("wrap_info.token")).Want(200).Is("data.type", "batch")
	s.Clock = s.Clock.Add(10 * time.Minute)
	s.Call("POST", id, "sys/wrapping/wrap", obj{"a": "b"}, apitest.WrapHeader, "60").Refused(403, "invalid token")
}

// TestWrappingTokenCanDoNothingElse: it has no other rights, and any request consumes it.
func TestWrappingTokenCanDoNothingElse(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for _, path := range []string{"auth/token/lookup-self", "cubbyhole/other", "sys/policies/acl/default"} {
		w := wrappingToken(s)
		s.Get(w, path).Refused(403, "permission denied")
		s.Unwrap(rootID, w).Refused(400, fsm.NotWrapping)
	}
	w := wrappingToken(s)
	// as old clients do
	a := s.Get(w, "cubbyhole/response").Want(200).Warns("Reading from 'cubbyhole/response' is deprecated. Please use sys/wrapping/unwrap to unwrap responses, as it provides additional security checks and other benefits.")
	var inside obj
	if err := json.Unmarshal([]byte(a.Text("data.response")), &inside); err != nil || fmt.Sprint(inside["data"]) != "map[a:b]" {
		t.Errorf("cubbyhole/response: %s, %v", a.Raw, err)
	}
	s.Get(w, "cubbyhole/response").Refused(403, "permission denied")

	s.Get(rootID, "sys/policies/acl/response-wrapping").Want(200).Is("data.name", "response-wrapping")
	s.List(rootID, "sys/policies/acl").Want(200).Is("data.keys", arr{"default", "root"})
	id := s.Token(obj{"policies": arr{"default"}})
	s.Unwrap(id, id).Refused(400, fsm.NotWrapping)
	s.Get(id, "auth/token/lookup-self").Want(200)
	s.Post("", "sys/wrapping/unwrap", nil).Refused(403, "error validating wrapping token: token is empty")
	s.Post("", "sys/wrapping/unwrap", obj{"token": wrappingToken(s)}).Refused(403, "permission denied")
	s.Post(rootID, "sys/wrapping/unwrap", obj{"token": ""}).Refused(403, "empty token in request body")
	s.Post(rootID, "sys/wrapping/unwrap", obj{"token": 5}).Refused(403, "could not decode token in request body")
	s.Unwrap("nobody", wrappingToken(s)).Refused(403, "invalid token")
}

func TestRewrapped(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	first := s.Call("POST", rootID, "auth/token/create", obj{}, apitest.WrapHeader, "5m").Want(200)
	s.Clock = s.Clock.Add(4 * time.Minute)
	a := s.Post(rootID, "sys/wrapping/rewrap", obj{"token": first.Text("wrap_info.token")}).Want(200).
		Is("wrap_info.ttl", 300).Is("wrap_info.creation_path", "auth/token/create").Is("request_id", "")
	s.Unwrap(rootID, first.Text("wrap_info.token")).Refused(400, fsm.NotWrapping)
	s.Clock = s.Clock.Add(4 * time.Minute)
	s.Post("", "sys/wrapping/lookup", obj{"token": a.Text("wrap_info.token")}).Want(200).Is("data.creation_path", "auth/token/create").Is("data.creation_ttl", 300).Warns()
	s.Unwrap(rootID, a.Text("wrap_info.token")).Want(200).Is("auth.accessor", first.Text("wrap_info.wrapped_accessor"))
}

// TestWrappedResponseIsReplayed: a retry with the same key gets the same wrapping token or
// unwrapped response, even if the wrapping token is the caller. A request that cannot be both
// wrapped and replayed is refused without effect.
func TestWrappedResponseIsReplayed(t *testing.T) {
	s, _ := apitest.NewLeaseServer(t, apitest.AllEngines)
	s.CreateAppRole(obj{})
	limited := s.Token(obj{"num_uses": 9, "policies": arr{"default"}})
	twice := func(method, id, path string, body any, headers ...string) *apitest.Response {
		t.Helper()
		headers = append(headers, apitest.KeyHeader, path)
		first := s.Call(method, id, path, body, headers...).Want(200)
		n := len(s.Store.Log)
		s.Clock = s.Clock.Add(time.Second)
		again := s.Call(method, id, path, body, headers...).Want(200)
		if again.Raw != first.Raw || again.Header.Get("Idempotency-Replayed") != "true" || len(s.Store.Log) != n {
			t.Errorf("%s: %s\nand again, with %d entries: %s", path, first.Raw, len(s.Store.Log)-n, again.Raw)
		}
		return first
	}
	for _, tt := range []struct {
		method, id, path string
		body             any
	}{
		{"POST", rootID, "auth/token/create", obj{"policies": arr{"ghost"}}},
		{"POST", rootID, "auth/token/create", obj{"type": "batch", "ttl": "5m", "policies": arr{"default"}}},
		{"POST", rootID, "auth/m/role/r/secret-id", obj{}},
		{"GET", rootID, "bank/creds/amy", nil},
		{"GET", limited, "auth/token/lookup-self", nil},
		{"GET", rootID, "auth/token/lookup-self", nil},
		{"POST", limited, "sys/wrapping/wrap", obj{"a": "b"}},
	} {
		s.Call("POST", rootID, "auth/token/revoke-accessor", obj{"accessor": "none"})
		if b, ok := tt.body.(obj); ok && b["type"] == "batch" {
			tt.path += "-orphan" // another key
		}
		w := twice(tt.method, tt.id, tt.path, tt.body, apitest.WrapHeader, "60").Text("wrap_info.token")
		u := s.Unwrap(rootID, w).Want(200)
		if tt.id == limited && tt.method == "GET" {
			u.Is("data.num_uses", 8)
		}
	}
	s.WantUses(limited, 7)
	w := wrappingToken(s)
	twice("POST", rootID, "sys/wrapping/unwrap", obj{"token": w}).Is("data.a", "b")
	w = wrappingToken(s)
	twice("POST", w, "sys/wrapping/unwrap", nil).Is("data.a", "b")
	w = wrappingToken(s)
	twice("POST", rootID, "sys/wrapping/rewrap", obj{"token": w})

	n := len(s.Store.Log)
	s.Call("POST", rootID, "auth/token/renew", obj{"token": limited}, apitest.WrapHeader, "60", apitest.KeyHeader, "late").Refused(400, "but not both")
	if len(s.Store.Log) != n {
		t.Errorf("a refused request has %d entries", len(s.Store.Log)-n)
	}
}

func TestWrappedSizeIsLimited(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Call("POST", rootID, "sys/wrapping/wrap", obj{"a": strings.Repeat("x", 1<<20-1), "b": strings.Repeat("x", 1<<20-1), "c": strings.Repeat("x", 1<<20-1), "d": strings.Repeat("x", 1<<20-1)}, apitest.WrapHeader, "60").Want(400)
}

// TestWrapIsAudited: audit records have the HMAC of the wrapping token and none of the content.
func TestWrapIsAudited(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	r.Enable("f", r.File)
	w := r.Wrapped("POST", rootID, "auth/token/create", obj{"policies": arr{"default"}})
	rq, rs := r.Last()
	if rq["request.wrap_ttl"] != 60.0 || rs["response.wrap_info.ttl"] != 60.0 || rs["response.wrap_info.creation_path"] != "auth/token/create" ||
		!strings.HasPrefix(fmt.Sprint(rs["response.wrap_info.token"]), "hmac-sha256:") || rs["response.auth.client_token"] != nil {
		t.Errorf("recorded %v\n%v", rq, rs)
	}
	for _, what := range apitest.AuditRecordErrors(rs) {
		t.Error(what)
	}
	r.Post("", "sys/wrapping/lookup", obj{"token": w.Text("wrap_info.token")}).Want(200)
	if rq, _ := r.Last(); rq["request.path"] != "sys/wrapping/lookup" {
		t.Errorf("a lookup is not recorded, but %v", rq)
	}
	r.Unwrap(rootID, w.Text("wrap_info.token")).Want(200)
	if _, rs := r.Last(); !strings.HasPrefix(fmt.Sprint(rs["response.data.http_raw_body"]), "hmac-sha256:") {
		t.Errorf("recorded %v", rs)
	}
}

// TestWrapTTLIsCapped: the wrap TTL is capped at the system's maximum TTL.
func TestWrapTTLIsCapped(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.MaxTTL = 48 * time.Hour })
	first := s.Call("POST", rootID, "sys/wrapping/wrap", obj{"a": "b"}, apitest.WrapHeader, "876000h").Want(200).Is("wrap_info.ttl", 48*3600).Text("wrap_info.token")
	s.Post(rootID, "sys/wrapping/rewrap", obj{"token": first}).Want(200).Is("wrap_info.ttl", 48*3600)
}

func TestWrappingTokenIsCheckedBeforeAMissingCaller(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Store.Lagging = true
	valid := s.Call("POST", rootID, "sys/wrapping/wrap", obj{"a": "b"}, apitest.WrapHeader, "60").Text("wrap_info.token")
	for _, path := range []string{"sys/wrapping/unwrap", "sys/wrapping/rewrap"} {
		s.Post("", path, obj{"token": valid}).Refused(403, "permission denied")
		s.Post("", path, obj{"token": "hvs.unknown"}).Refused(400, "wrapping token is not valid")
	}
	s.Post(valid, "sys/wrapping/unwrap", nil).Want(200)
}
