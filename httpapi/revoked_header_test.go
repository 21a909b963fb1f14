package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestRevokedHeader: a revocation and its replay report the number of tokens in a header and have
// no body.
func TestRevokedHeader(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	create := func() *apitest.Response { return s.Post(rootID, "auth/token/create", obj{"ttl": "1h"}).Want(200) }
	header := func(a *apitest.Response, want string) {
		t.Helper()
		if got := a.Want(204).Header.Get("X-Grove-Revoked"); got != want {
			t.Errorf("%s: X-Grove-Revoked is %q, want %q", a.What, got, want)
		}
	}
	id := create().Text("auth.client_token")
	s.Post(id, "auth/token/create", obj{"ttl": "1m"}).Want(200) // a child is not counted
	for range 2 {
		header(s.Call("POST", rootID, "auth/token/revoke", obj{"token": id}, "Idempotency-Key", "k"), "1")
	}
	header(s.Post(rootID, "auth/token/revoke", obj{"token": id}), "")
	header(s.Post(create().Text("auth.client_token"), "auth/token/revoke-self", nil), "1")
	header(s.Post(rootID, "auth/token/revoke-accessor", obj{"accessor": create().Text("auth.accessor")}), "1")
	header(s.Post(rootID, "auth/token/revoke-orphan", obj{"token": create().Text("auth.client_token")}), "1")
	create()
	create()
	header(s.Post(rootID, "sys/leases/revoke-prefix/auth/token/create", nil), "2")
}
