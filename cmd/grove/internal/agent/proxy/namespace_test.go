package proxy

import (
	"net/http/httptest"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
)

func TestLoginIsRecognizedBehindANamespace(t *testing.T) {
	for route, want := range map[string]bool{
		"auth/approle/login": true, "red/dev/auth/userpass/login/amy": true, "red/auth/token/create/login": false,
		"red/sys/auth/a/login": false, "kv/login": false,
	} {
		if got := isLogin(route); got != want {
			t.Errorf("%s is a login: got %v, want %v", route, got, want)
		}
	}
}

func TestRevocationEvictsALoginHoweverBothNameTheNamespace(t *testing.T) {
	login := &credential.Entry{Secret: &api.Secret{Auth: &api.SecretAuth{}}}
	login.Namespace, login.Path = "red", "dev/auth/approle/login"
	for _, c := range []struct {
		header, path string
		want         bool
	}{{"red/dev", "", true}, {"", "red/dev/", true}, {"red", "dev/", true}, {"red", "", false}, {"", "blue/dev/", false}} {
		r := httptest.NewRequest("POST", "/v1/"+c.path+"sys/leases/revoke-prefix/auth/approle", nil)
		r.Header.Set(api.NamespaceHeaderName, c.header)
		if got := new(Proxy).revokedBy(r, nil)(login); got != c.want {
			t.Errorf("header %q, path %q: got %v, want %v", c.header, c.path, got, c.want)
		}
	}
}
