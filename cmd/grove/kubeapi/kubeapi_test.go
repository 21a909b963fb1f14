package kubeapi

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestListPodsFollowsPages has a first page without a match, as the API server may send it.
func TestListPodsFollowsPages(t *testing.T) {
	t.Parallel()
	pages := map[string]string{
		"":  `{"metadata": {"continue": "a"}, "items": []}`,
		"a": `{"metadata": {"continue": "b"}, "items": [` + strings.Repeat(`{},`, 150) + `{}]}`,
		"b": `{"metadata": {}, "items": [{"status": {"podIP": "127.0.0.3"}}]}`,
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, pages[r.URL.Query().Get("continue")])
	}))
	defer server.Close()
	c := Client{Address: server.Listener.Addr().String(), Dir: t.TempDir()}
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, content := range map[string][]byte{"token": []byte("token"), "ca.crt": authority} {
		if err := os.WriteFile(filepath.Join(c.Dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if pods, err := c.ListPods(t.Context(), "tokens", "app=grove", ""); err != nil || len(pods) != 152 {
		t.Errorf("got %d pods, %v, want the 152 of all pages", len(pods), err)
	}
}
