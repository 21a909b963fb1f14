package cmdtest

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/kubeapi"
)

// StartKubernetes serves api over TLS on loopback, to the service account of the returned client.
func StartKubernetes(t *testing.T, api http.HandlerFunc) kubeapi.Client {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer account" {
			http.Error(w, `{"kind":"Status","message":"Unauthorized"}`, http.StatusUnauthorized)
			return
		}
		api(w, r)
	}))
	t.Cleanup(server.Close)
	c := kubeapi.Client{Address: server.Listener.Addr().String(), Dir: t.TempDir()}
	WriteFile(t, filepath.Join(c.Dir, "token"), "account\n")
	WriteFile(t, filepath.Join(c.Dir, "ca.crt"),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	return c
}
