package client

import (
	"net/http"
	"testing"
)

func TestNamespaceIsSentAsAHeader(t *testing.T) {
	for name, want := range map[string]string{"": "", "root/": "", "/red/dev/": "red/dev"} {
		got := "no request"
		c := newClient(t, Config{Addresses: []string{"http://ok"}, Namespace: name,
			Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
				got = r.Header.Get("X-Vault-Namespace")
				return respond(200, "{}")
			})})
		if _, err := c.Read(t.Context(), "kv/app"); err != nil || got != want {
			t.Errorf("%q: got %q and %v, want %q", name, got, err, want)
		}
	}
}
