package httpapi

import (
	"testing"
)

// TestRevokedHeader: a revocation and its replay report the number of tokens in a header and have
// no body.
func TestRevokedHeader(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	create := func() *answer { return s.post(rootID, "auth/token/create", obj{"ttl": "1h"}).want(200) }
	header := func(a *answer, want string) {
		t.Helper()
		if got := a.want(204).header.Get("X-Grove-Revoked"); got != want {
			t.Errorf("%s: X-Grove-Revoked is %q, want %q", a.what, got, want)
		}
	}
	id := create().text("auth.client_token")
	s.post(id, "auth/token/create", obj{"ttl": "1m"}).want(200) // a child is not counted
	for range 2 {
		header(s.call("POST", rootID, "auth/token/revoke", obj{"token": id}, "Idempotency-Key", "k"), "1")
	}
	header(s.post(rootID, "auth/token/revoke", obj{"token": id}), "")
	header(s.post(create().text("auth.client_token"), "auth/token/revoke-self", nil), "1")
	header(s.post(rootID, "auth/token/revoke-accessor", obj{"accessor": create().text("auth.accessor")}), "1")
	header(s.post(rootID, "auth/token/revoke-orphan", obj{"token": create().text("auth.client_token")}), "1")
	create()
	create()
	header(s.post(rootID, "sys/leases/revoke-prefix/auth/token/create", nil), "2")
}
