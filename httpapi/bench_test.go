package httpapi_test

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// frozenStore is a fakeStore that, once still is set, returns one fixed result for every proposal.
// A benchmark then measures only the handler.
type frozenStore struct {
	*apitest.Store
	still bool
	last  fsm.Result
}

// Propose implements Store.
func (s *frozenStore) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if s.still {
		return s.last, nil
	}
	var err error
	s.last, err = s.Store.Propose(ctx, c)
	return s.last, err
}

// reusableBody is the body of a request that is sent again and again.
type reusableBody struct{ bytes.Reader }

// Close implements io.Closer.
func (*reusableBody) Close() error { return nil }

// discardResponse is a ResponseWriter that keeps nothing but the status.
type discardResponse struct {
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (s *discardResponse) Header() http.Header { return s.header }

// Write implements io.Writer.
func (s *discardResponse) Write(p []byte) (int, error) { return len(p), nil }

// WriteHeader implements http.ResponseWriter.
func (s *discardResponse) WriteHeader(status int) { s.status = status }

// BenchmarkHandler measures one request from parsed header to written response, without the cluster
// and net/http.
func BenchmarkHandler(b *testing.B) { benchmarkHandler(b, "") }

// BenchmarkAudited adds a file audit device, on a memory file system if there is one.
func BenchmarkAudited(b *testing.B) {
	dir := b.TempDir()
	if shm, err := os.MkdirTemp("/dev/shm", "grove"); err == nil {
		b.Cleanup(func() { os.RemoveAll(shm) })
		dir = shm
	}
	benchmarkHandler(b, filepath.Join(dir, "audit.log"))
}

func benchmarkHandler(b *testing.B, file string) {
	now := time.Unix(1_800_000_000, 0).UTC()
	clock := func() time.Time { return now }
	store := &frozenStore{Store: &apitest.Store{Leader: fsm.New(), Replica: fsm.New(), Now: clock}}
	cluster := &apitest.Cluster{Store: store.Store, State: fsm.ClusterStatus{NodeID: "n1"}}
	trail := audit.New(audit.Config{})
	b.Cleanup(trail.Close)
	handler, err := httpapi.New(httpapi.Config{Operations: httpapi.Operations{Audit: trail}, Store: store, Cluster: cluster, Now: clock, Version: "1.2.3", Genesis: httpapi.Genesis{RootTokenID: rootID, ClusterName: "bench"}, Engines: httpapi.Engines{Methods: registry.Methods()}})
	if err != nil {
		b.Fatal(err)
	}
	s := &apitest.Server{T: new(testing.T), Handler: handler, Store: store.Store, Cluster: cluster, Remote: "192.0.2.1:4711"}
	if a := s.Put("", "sys/init", obj{"secret_shares": 1, "secret_threshold": 1}); a.Status != http.StatusOK {
		b.Fatal(a.Raw)
	}
	cluster.State.Initialized = true
	if file != "" {
		if a := s.Put(rootID, "sys/audit/f", obj{"type": "file", "options": obj{"file_path": file}}); a.Status != http.StatusNoContent {
			b.Fatal(a.Raw)
		}
	}
	const body = `{"policies":["default"],"ttl":"1h","meta":{"svc":"bench"}}`
	issue := func(body string) string {
		a := s.Post(rootID, "auth/token/create", body)
		if a.Status != http.StatusOK {
			b.Fatal(a.Raw)
		}
		return a.Text("auth.client_token")
	}
	id, limited := issue(body), issue(`{"policies":["default"],"ttl":"1h","num_uses":100000000}`)
	shopper := s.OpenShop().ShopToken()
	for _, c := range []struct {
		name, method, id, path, body string
		status                       int
	}{
		{"lookup-self", "GET", id, "auth/token/lookup-self", "", 200},
		{"authorize", "GET", shopper, apitest.ReadOrder, "", 200},
		{"gateway", "GET", shopper, apitest.AuthorizePath + "/shop", "", 200},
		{"use", "GET", limited, "auth/token/lookup-self", "", 200},
		{"create", "POST", rootID, "auth/token/create", body, 200},
		{"renew-self", "POST", id, "auth/token/renew-self", "{}", 200},
		{"revoke", "POST", rootID, "auth/token/revoke", `{"token":"` + issue(body) + `"}`, 204},
	} {
		b.Run(c.name, func(b *testing.B) {
			store.still = false
			r := httptest.NewRequest(c.method, "/v1/"+c.path, nil)
			r.Header.Set("X-Vault-Token", c.id)
			r.Header.Set("X-Vault-Request", "true")
			r.Header.Set("Content-Type", "application/json")
			r.Header.Set("X-Original-Method", "GET")
			r.Header.Set("X-Original-URI", "/orders/7")
			r.ContentLength = int64(len(c.body))
			var sent reusableBody
			w := &discardResponse{header: http.Header{}}
			b.ReportAllocs()
			for b.Loop() {
				sent.Reset([]byte(c.body))
				r.Body = &sent
				clear(w.header)
				handler.ServeHTTP(w, r)
				store.still = true // reuse the result of the first request
			}
			if w.status != c.status {
				b.Errorf("status %d, want %d", w.status, c.status)
			}
		})
	}
}
