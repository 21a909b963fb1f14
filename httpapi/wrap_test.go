package httpapi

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
)

const wrapHeader = "X-Vault-Wrap-TTL"

// wrapped requests wrapping and checks that the response has only the wrapping token.
func (s *server) wrapped(method, id, path string, body any, headers ...string) *answer {
	s.Helper()
	a := s.call(method, id, path, body, append(headers, wrapHeader, "60")...).want(200)
	return a.is("data", nil).is("auth", nil).is("lease_id", "").is("request_id", "").is("warnings", nil).is("mount_type", "").
		is("wrap_info.ttl", 60).is("wrap_info.creation_path", path)
}

// wrappingToken wraps {"a": "b"}.
func (s *server) wrappingToken() string {
	s.Helper()
	return s.wrapped("POST", rootID, "sys/wrapping/wrap", obj{"a": "b"}).text("wrap_info.token")
}

func (s *server) unwrap(id, wrapping string) *answer {
	s.Helper()
	return s.post(id, "sys/wrapping/unwrap", obj{"token": wrapping})
}

// tokenCount counts tokens.
func (s *server) tokenCount() (n int) {
	s.store.View(func(m *fsm.Machine) { n = int(m.Tokens().Count(m.Now(0))) })
	return n
}

// TestWrapIsOneEntry: a write that returns a secret shares one log entry with its wrapping token,
// and unwrapping returns the normal response.
func TestWrapIsOneEntry(t *testing.T) {
	s, _ := newLeaseServer(t, allEngines)
	s.createAppRole(obj{})
	s.createBob("userpass")
	s.post(rootID, "auth/userpass/users/batch", obj{"password_hash": enginetest.CheapHash("pw"), "token_type": "batch"}).want(204)
	limited := s.token(obj{"num_uses": 100, "policies": arr{"default"}})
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
		{"POST", rootID, "auth/token/renew", obj{"token": s.token(obj{"ttl": "1h"})}, 2, "auth.accessor"},
		{"POST", rootID, "sys/wrapping/wrap", obj{"token": "x", "n": 3}, 1, ""},
		{"GET", limited, "auth/token/lookup-self", nil, 2, ""},
		{"POST", limited, "sys/wrapping/wrap", obj{"a": "b"}, 1, ""},
	} {
		t.Run(tt.method+" "+tt.path, func(t *testing.T) {
			s.T = t
			plain := s.call(tt.method, tt.id, tt.path, tt.body)
			n := len(s.store.log)
			w := s.wrapped(tt.method, tt.id, tt.path, tt.body)
			if got := len(s.store.log) - n; got != tt.entries {
				t.Errorf("%d entries, want %d", got, tt.entries)
			}
			u := s.unwrap(rootID, w.text("wrap_info.token")).want(200)
			if tt.path != "sys/wrapping/wrap" {
				for k, v := range plain.body {
					if _, enveloped := u.body[k]; enveloped && shape(v) != shape(u.body[k]) {
						t.Errorf("%s is %v unwrapped, and %v if it was never wrapped", k, u.body[k], v)
					}
				}
			}
			if u.text("request_id") == "" || u.at("wrap_info") != nil {
				t.Errorf("unwrapped: %s", u.raw)
			}
			if tt.accessor == "" {
				if v := w.at("wrap_info.wrapped_accessor"); v != nil {
					t.Errorf("wrapped_accessor %v, want none", v)
				}
				return
			}
			w.is("wrap_info.wrapped_accessor", u.at(tt.accessor))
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
	s := newServer(t)
	w := s.wrapped("POST", rootID, "sys/wrapping/wrap", obj{"password": "swordfish"}, keyHeader, "k")
	s.wantNotInLog("swordfish", w.text("wrap_info.token"))
	s.unwrap(rootID, w.text("wrap_info.token")).want(200).is("data", obj{"password": "swordfish"}).is("mount_type", "system")
}

// TestWrapFails: if wrapping fails, the request has no effect and is not charged.
func TestWrapFails(t *testing.T) {
	s, outside := newLeaseServer(t)
	id := s.tokenWithPolicy(`path "*" { capabilities = ["create", "read", "update"] }`, obj{"num_uses": 5})
	before := s.tokenCount()
	s.store.propose = func() error { return fsm.Errorf(fsm.Unavailable, "no leader") }
	s.call("POST", rootID, "auth/token/create", obj{}, wrapHeader, "60").refused(503, "no leader")
	s.call("POST", id, "sys/wrapping/wrap", obj{"a": "b"}, wrapHeader, "60").refused(503, "no leader")
	s.store.propose = nil
	if got := s.tokenCount(); got != before || s.usesLeft(id) != 5 {
		t.Errorf("%d tokens and %d uses left, want %d and 5", got, s.usesLeft(id), before)
	}

	// A lease is revoked if its response cannot be wrapped.
	outside.duringMake = func() error {
		s.store.failNext(fsm.Errorf(fsm.Unavailable, "no leader"))
		return nil
	}
	s.call("GET", rootID, "bank/creds/amy", nil, wrapHeader, "60").refused(503, "no leader")
	if _, ok := s.store.log[len(s.store.log)-1].(*fsm.AbandonLease); !ok || len(outside.made) != 1 {
		t.Errorf("made %v, and then %T, want the lease abandoned", outside.made, s.store.log[len(s.store.log)-1])
	}

	// If the response depends on the result, the effect stays and the error says so.
	child := s.token(obj{"ttl": "1h"})
	s.store.beforePropose = func() {
		s.store.beforePropose = func() { s.store.propose = func() error { return fsm.Errorf(fsm.Unavailable, "no leader") } }
	}
	s.call("POST", rootID, "auth/token/renew", obj{"token": child}, wrapHeader, "60").refused(500, "the request succeeded, but its response could not be wrapped: no leader")
}

func TestWrapTTL(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	for ttl, part := range map[string]string{
		"abc": `error parsing X-Vault-Wrap-TTL header: time: invalid duration "abc"`, "-5": "error parsing X-Vault-Wrap-TTL header: requested wrap ttl cannot be negative",
		"9000000000": "requested wrap ttl is too long: at most 876000h0m0s",
	} {
		s.call("POST", rootID, "auth/token/create", obj{}, wrapHeader, ttl).refused(400, part)
	}
	if len(s.store.log) != 0 {
		t.Errorf("%d entries, want none", len(s.store.log))
	}
	s.call("POST", rootID, "auth/token/create", obj{}, wrapHeader, "0").want(200).is("wrap_info", nil)
	s.post(rootID, "sys/wrapping/wrap", obj{"a": "b"}).refused(400, "endpoint requires response wrapping to be used")
	w := s.wrappingToken()
	s.clock = s.clock.Add(time.Minute)
	s.unwrap(rootID, w).refused(400, fsm.NotWrapping)

	// Errors, and responses without content, are not wrapped.
	s.call("GET", rootID, "auth/token/roles/none", nil, wrapHeader, "60").refused(404, "")
	s.call("POST", rootID, "auth/token/revoke", obj{"token": "none"}, wrapHeader, "60").want(204)
	s.call("POST", rootID, "auth/token/revoke-accessor", obj{"accessor": "none"}, wrapHeader, "60").want(200).is("wrap_info", nil).warns("No token found with this accessor")
}

// TestUnwrapIsExactlyOnce: only one of several concurrent unwraps succeeds, even on a lagging
// replica.
func TestUnwrapIsExactlyOnce(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	w := s.wrappingToken()
	s.store.beforePropose = func() { s.post(w, "sys/wrapping/unwrap", nil).want(200).is("data.a", "b") }
	s.unwrap(rootID, w).refused(400, fsm.NotWrapping)
	w = s.wrappingToken()
	s.store.beforePropose = func() { s.unwrap(rootID, w).want(200) }
	s.post(w, "sys/wrapping/unwrap", nil).refused(400, fsm.NotWrapping)
	s.post(w, "sys/wrapping/unwrap", nil).refused(400, fsm.NotWrapping)
	w = s.wrappingToken()
	s.store.beforePropose = func() { s.get(w, "cubbyhole/response").want(200) }
	s.post(rootID, "sys/wrapping/rewrap", obj{"token": w}).refused(400, fsm.NotWrapping)

	s.store.lagging = true
	w = s.wrappingToken()
	s.call("GET", w, "sys/wrapping/lookup", nil).want(200).is("data.creation_path", "sys/wrapping/wrap").is("data.creation_ttl", 60).is("data.creation_time", "2027-01-15T08:00:00Z").warns()
	s.unwrap(rootID, w).want(200)
	s.unwrap(rootID, w).refused(400, fsm.NotWrapping)
	s.post("", "sys/wrapping/lookup", obj{"token": w}).refused(400, fsm.NotWrapping)
}

// TestBatchTokensWrap: batch tokens can wrap and unwrap.
func TestBatchTokensWrap(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	id := s.batch(rootID, obj{"policies": arr{"default"}})
	w := s.wrapped("POST", id, "sys/wrapping/wrap", obj{"a": "b"}).text("wrap_info.token")
	s.unwrap(id, w).want(200).is("data.a", "b")
	s.unwrap(id, w).refused(400, fsm.NotWrapping)
	s.unwrap(rootID, s.wrapped("GET", id, "auth/token/lookup-self", nil).text("wrap_info.token")).want(200).is("data.type", "batch")
	s.clock = s.clock.Add(10 * time.Minute)
	s.call("POST", id, "sys/wrapping/wrap", obj{"a": "b"}, wrapHeader, "60").refused(403, "invalid token")
}

// TestWrappingTokenCanDoNothingElse: it has no other rights, and any request consumes it.
func TestWrappingTokenCanDoNothingElse(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	for _, path := range []string{"auth/token/lookup-self", "cubbyhole/other", "sys/policies/acl/default"} {
		w := s.wrappingToken()
		s.get(w, path).refused(403, "permission denied")
		s.unwrap(rootID, w).refused(400, fsm.NotWrapping)
	}
	w := s.wrappingToken()
	// as old clients do
	a := s.get(w, "cubbyhole/response").want(200).warns("Reading from 'cubbyhole/response' is deprecated. Please use sys/wrapping/unwrap to unwrap responses, as it provides additional security checks and other benefits.")
	var inside obj
	if err := json.Unmarshal([]byte(a.text("data.response")), &inside); err != nil || fmt.Sprint(inside["data"]) != "map[a:b]" {
		t.Errorf("cubbyhole/response: %s, %v", a.raw, err)
	}
	s.get(w, "cubbyhole/response").refused(403, "permission denied")

	s.get(rootID, "sys/policies/acl/response-wrapping").want(200).is("data.name", "response-wrapping")
	s.list(rootID, "sys/policies/acl").want(200).is("data.keys", arr{"default", "root"})
	id := s.token(obj{"policies": arr{"default"}})
	s.unwrap(id, id).refused(400, fsm.NotWrapping)
	s.get(id, "auth/token/lookup-self").want(200)
	s.post("", "sys/wrapping/unwrap", nil).refused(403, "error validating wrapping token: token is empty")
	s.post("", "sys/wrapping/unwrap", obj{"token": s.wrappingToken()}).refused(403, "permission denied")
	s.post(rootID, "sys/wrapping/unwrap", obj{"token": ""}).refused(403, "empty token in request body")
	s.post(rootID, "sys/wrapping/unwrap", obj{"token": 5}).refused(403, "could not decode token in request body")
	s.unwrap("nobody", s.wrappingToken()).refused(403, "invalid token")
}

func TestRewrapped(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	first := s.call("POST", rootID, "auth/token/create", obj{}, wrapHeader, "5m").want(200)
	s.clock = s.clock.Add(4 * time.Minute)
	a := s.post(rootID, "sys/wrapping/rewrap", obj{"token": first.text("wrap_info.token")}).want(200).
		is("wrap_info.ttl", 300).is("wrap_info.creation_path", "auth/token/create").is("request_id", "")
	s.unwrap(rootID, first.text("wrap_info.token")).refused(400, fsm.NotWrapping)
	s.clock = s.clock.Add(4 * time.Minute)
	s.post("", "sys/wrapping/lookup", obj{"token": a.text("wrap_info.token")}).want(200).is("data.creation_path", "auth/token/create").is("data.creation_ttl", 300).warns()
	s.unwrap(rootID, a.text("wrap_info.token")).want(200).is("auth.accessor", first.text("wrap_info.wrapped_accessor"))
}

// TestWrappedResponseIsReplayed: a retry with the same key gets the same wrapping token or
// unwrapped response, even if the wrapping token is the caller. A request that cannot be both
// wrapped and replayed is refused without effect.
func TestWrappedResponseIsReplayed(t *testing.T) {
	s, _ := newLeaseServer(t, allEngines)
	s.createAppRole(obj{})
	limited := s.token(obj{"num_uses": 9, "policies": arr{"default"}})
	twice := func(method, id, path string, body any, headers ...string) *answer {
		t.Helper()
		headers = append(headers, keyHeader, path)
		first := s.call(method, id, path, body, headers...).want(200)
		n := len(s.store.log)
		s.clock = s.clock.Add(time.Second)
		again := s.call(method, id, path, body, headers...).want(200)
		if again.raw != first.raw || again.header.Get("Idempotency-Replayed") != "true" || len(s.store.log) != n {
			t.Errorf("%s: %s\nand again, with %d entries: %s", path, first.raw, len(s.store.log)-n, again.raw)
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
		s.call("POST", rootID, "auth/token/revoke-accessor", obj{"accessor": "none"})
		if b, ok := tt.body.(obj); ok && b["type"] == "batch" {
			tt.path += "-orphan" // another key
		}
		w := twice(tt.method, tt.id, tt.path, tt.body, wrapHeader, "60").text("wrap_info.token")
		u := s.unwrap(rootID, w).want(200)
		if tt.id == limited && tt.method == "GET" {
			u.is("data.num_uses", 8)
		}
	}
	s.wantUses(limited, 7)
	w := s.wrappingToken()
	twice("POST", rootID, "sys/wrapping/unwrap", obj{"token": w}).is("data.a", "b")
	w = s.wrappingToken()
	twice("POST", w, "sys/wrapping/unwrap", nil).is("data.a", "b")
	w = s.wrappingToken()
	twice("POST", rootID, "sys/wrapping/rewrap", obj{"token": w})

	n := len(s.store.log)
	s.call("POST", rootID, "auth/token/renew", obj{"token": limited}, wrapHeader, "60", keyHeader, "late").refused(400, "but not both")
	if len(s.store.log) != n {
		t.Errorf("a refused request has %d entries", len(s.store.log)-n)
	}
}

func TestWrappedSizeIsLimited(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.call("POST", rootID, "sys/wrapping/wrap", obj{"a": strings.Repeat("x", 1<<20-1), "b": strings.Repeat("x", 1<<20-1), "c": strings.Repeat("x", 1<<20-1), "d": strings.Repeat("x", 1<<20-1)}, wrapHeader, "60").want(400)
}

// TestWrapIsAudited: audit records have the HMAC of the wrapping token and none of the content.
func TestWrapIsAudited(t *testing.T) {
	t.Parallel()
	r := newAuditedServer(t)
	r.enable("f", r.file)
	w := r.wrapped("POST", rootID, "auth/token/create", obj{"policies": arr{"default"}})
	rq, rs := r.last()
	if rq["request.wrap_ttl"] != 60.0 || rs["response.wrap_info.ttl"] != 60.0 || rs["response.wrap_info.creation_path"] != "auth/token/create" ||
		!strings.HasPrefix(fmt.Sprint(rs["response.wrap_info.token"]), "hmac-sha256:") || rs["response.auth.client_token"] != nil {
		t.Errorf("recorded %v\n%v", rq, rs)
	}
	for _, what := range auditRecordErrors(rs) {
		t.Error(what)
	}
	r.post("", "sys/wrapping/lookup", obj{"token": w.text("wrap_info.token")}).want(200)
	if rq, _ := r.last(); rq["request.path"] != "sys/wrapping/lookup" {
		t.Errorf("a lookup is not recorded, but %v", rq)
	}
	r.unwrap(rootID, w.text("wrap_info.token")).want(200)
	if _, rs := r.last(); !strings.HasPrefix(fmt.Sprint(rs["response.data.http_raw_body"]), "hmac-sha256:") {
		t.Errorf("recorded %v", rs)
	}
}

// TestWrapTTLIsCapped: the wrap TTL is capped at the system's maximum TTL.
func TestWrapTTLIsCapped(t *testing.T) {
	t.Parallel()
	s := newServer(t, func(c *Config) { c.MaxTTL = 48 * time.Hour })
	first := s.call("POST", rootID, "sys/wrapping/wrap", obj{"a": "b"}, wrapHeader, "876000h").want(200).is("wrap_info.ttl", 48*3600).text("wrap_info.token")
	s.post(rootID, "sys/wrapping/rewrap", obj{"token": first}).want(200).is("wrap_info.ttl", 48*3600)
}

func TestWrappingTokenIsCheckedBeforeAMissingCaller(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.store.lagging = true
	valid := s.call("POST", rootID, "sys/wrapping/wrap", obj{"a": "b"}, wrapHeader, "60").text("wrap_info.token")
	for _, path := range []string{"sys/wrapping/unwrap", "sys/wrapping/rewrap"} {
		s.post("", path, obj{"token": valid}).refused(403, "permission denied")
		s.post("", path, obj{"token": "hvs.unknown"}).refused(400, "wrapping token is not valid")
	}
	s.post(valid, "sys/wrapping/unwrap", nil).want(200)
}
