package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestRevocationsIgnoreWhiteSpace(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).AddOAuthClient(nil)
	s.Post(rootID, "auth/token/roles/keys", obj{"key_prefix": "acme_live_", "allowed_policies": "default"}).Want(204)
	for _, c := range []struct{ path, field, source string }{
		{"auth/token/revoke", "token", "client_token"},
		{"auth/token/revoke-orphan", "token", "client_token"},
		{"auth/token/revoke-accessor", "accessor", "accessor"},
		{"sys/grove/oauth2/revoke", "token", "client_token"},
		{"sys/grove/own/tokens/revoke", "token", "client_token"},
		{"sys/grove/own/tokens/revoke", "accessor", "accessor"},
		{"sys/grove/keys/report-leak", "token", "client_token"},
	} {
		made := s.Post(rootID, "auth/token/create/keys", nil).Want(200)
		answer := s.Post(rootID, c.path, obj{c.field: "\ufeff " + made.Text("auth."+c.source) + "\r\n"})
		if s.Get(made.Text("auth.client_token"), "auth/token/lookup-self").Status != 403 {
			t.Errorf("%s by %s: got %d %s and a live token, want it revoked", c.path, c.field, answer.Status, answer.Raw)
		}
	}

	accessor := s.Post(rootID, "auth/approle/role/shop/secret-id", nil).Text("data.secret_id_accessor")
	s.Post(rootID, "auth/approle/role/shop/secret-id-accessor/destroy", obj{"secret_id_accessor": "\ufeff" + accessor + "\n"}).Want(204)
	s.Post(rootID, "auth/approle/role/shop/secret-id-accessor/lookup", obj{"secret_id_accessor": accessor}).Want(404)

	id := s.Post(rootID, "auth/approle/role/shop/secret-id", nil).Text("data.secret_id")
	s.Post(rootID, "auth/approle/role/shop/secret-id/destroy", obj{"secret_id": "\ufeff" + id + "\r\n"}).Want(204)
	s.Post(rootID, "auth/approle/role/shop/secret-id/lookup", obj{"secret_id": id}).Want(204)
}

func TestChosenIDWithWhiteSpaceIsRevokedExactly(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	plain, spaced := s.Token(obj{"id": "chosen"}), s.Token(obj{"id": "chosen\n"})
	s.Post(rootID, "auth/token/revoke", obj{"token": spaced}).Want(204)
	s.Post(rootID, "auth/token/lookup", obj{"token": spaced}).Want(403)
	s.Post(rootID, "auth/token/lookup", obj{"token": plain}).Want(200)
}
