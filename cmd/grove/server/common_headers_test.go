package server

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/selfinit"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/sealedapi"
)

// standbyArchive refuses clients, as that of a standby does.
type standbyArchive struct{ httpapi.Archive }

func (standbyArchive) AdmitRequest(context.Context) error {
	return fsm.Errorf(fsm.Unavailable, "this cluster is a standby")
}

func (a standbyArchive) CheckServing(ctx context.Context) error { return a.AdmitRequest(ctx) }

// keylessNode has got no unseal key yet.
type keylessNode struct{ sealedapi.SealedNode }

func (keylessNode) Progress() fsm.AdmissionStatus { return fsm.AdmissionStatus{} }

func TestEveryStateSendsTheHeadersOfARunningNode(t *testing.T) {
	t.Parallel()
	log, reason := hclog.NewNullLogger(), func() string { return "it waits" }
	running := apitest.NewServer(t).Handler
	standby := apitest.NewServer(t)
	standby.Configure(func(c *httpapi.Config) { c.Archive = standbyArchive{} })
	sealed := &sealedapi.Handler{Log: log, Reason: reason, Keys: sealedapi.NewUnsealer(keylessNode{}, false)}
	waiting := &sealedapi.Handler{Log: log, Reason: reason}
	sealing := &gate{newSealed: func() http.Handler { return sealed }}
	sealing.unseal(running, func() {})
	sealing.seal()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "initialize.json"), []byte(`{"root_token": "a"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	founder, err := selfinit.New(selfinit.Config{DataDir: dir, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	proxies := &httpapi.Proxies{Addresses: []string{"192.0.2.9"}, RejectNotPresent: true}
	states := map[string]http.Handler{
		"waiting for unseal keys":     sealed,
		"waiting for a key service":   waiting,
		"waiting for init or members": apitest.NewBareServer(t).Handler,
		"loading":                     &loadingHandler{sealed: waiting},
		"running initialize blocks":   founder,
		"standby":                     standby.Handler,
		"stopping behind its gate":    sealing,
		"refusing for its proxies":    proxies.Handler(running),
		"serving only metrics":        metricsOnly{Enabled: true}.wrap(running),
	}
	headersOf := func(h http.Handler, method, path string) (values [3]string) {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(method, "/v1/"+path, nil))
		for i, name := range []string{"Content-Type", "Cache-Control", "Strict-Transport-Security"} {
			values[i] = w.Result().Header.Get(name)
		}
		return values
	}
	for _, path := range []string{
		"sys/seal-status", "sys/init", "sys/unseal", "sys/seal", "sys/metrics?format=unknown", "auth/token/lookup-self",
		"no/such/path", "sys/grove/authorize", "sys/grove/authorize/gateway",
	} {
		for _, method := range []string{"GET", "HEAD", "DELETE", "OPTIONS", "LIST"} {
			want := headersOf(running, method, path)
			if want[0] != "application/json" || want[1] != "no-store" {
				t.Errorf("running: %s %s: got %q, want JSON that is not stored", method, path, want)
			}
			for state, h := range states {
				if got := headersOf(h, method, path); got != want {
					t.Errorf("%s: %s %s: got %q, want %q", state, method, path, got, want)
				}
			}
		}
	}
}
