package proxy

import (
	"net/http/httptest"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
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
	p := newProxy(t, nil)
	login := credential.Answer{Namespace: "red", Path: "dev/auth/approle/login", Body: []byte(`{"auth":{}}`)}
	if _, err := p.cfg.Store.Add(login, keepalive.Lifetime{}, false); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		header, path string
		want         bool
	}{{"red/dev", "", true}, {"", "red/dev/", true}, {"red", "dev/", true}, {"red", "", false}, {"", "blue/dev/", false}} {
		r := httptest.NewRequest("POST", "/v1/"+c.path+"sys/leases/revoke-prefix/auth/approle", nil)
		r.Header.Set(api.NamespaceHeaderName, c.header)
		if got := len(p.revokedBy(r, nil)) == 1; got != c.want {
			t.Errorf("header %q, path %q: got %v, want %v", c.header, c.path, got, c.want)
		}
	}
}
