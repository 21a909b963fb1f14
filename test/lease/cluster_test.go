package lease

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/periodic"
	"github.com/tokengrove/grove/engine/revoker"
	"github.com/tokengrove/grove/engine/webhook"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/test/harness"
)

const (
	rootID = "the root token of the test"
	secret = "a secret of the receiver and the mount"
)

// sealer is that of all clusters, so that each can read the snapshots of the others.
var sealer = enginetest.NewSealer()

// testCluster is a cluster whose mount hook/ calls one receiver.
type testCluster struct {
	*testing.T
	*harness.Cluster
	*receiver
}

func newTestCluster(t *testing.T, nodes int, tune ...func(*revoker.Limits)) *testCluster {
	t.Helper()
	limits := revoker.Limits{Longest: 200 * time.Millisecond}
	for _, f := range tune {
		f(&limits)
	}
	w := &testCluster{T: t, receiver: newReceiver(t)}
	secrets := map[string]engine.LeaseEngine{"webhook": webhook.New(), "database": database.New(plugins())}
	worker := revoker.New(revoker.Config{Engines: secrets, Sealer: sealer, Limits: limits})
	due := periodic.New(periodic.Config{Engines: secrets, Sealer: sealer, Rand: rand.Reader, Pause: 100 * time.Millisecond})
	w.Cluster = harness.Start(t, harness.Options{
		Nodes: nodes,
		Duty: func(ctx context.Context, n *cluster.Node) {
			var both sync.WaitGroup
			both.Go(func() { worker.Run(ctx, n) })
			due.Run(ctx, n)
			both.Wait()
		},
		Handler: func(n *cluster.Node) http.Handler {
			h, err := httpapi.New(httpapi.Config{Store: n, Cluster: n, Version: "test", Engines: httpapi.Engines{Secrets: secrets, Sealer: sealer}})
			if err != nil {
				t.Error(err)
			}
			return h
		},
	})
	first := token.Record{Hash: token.Salt{}.Hash(rootID), Accessor: "known", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/create"}
	first.Parent = w.Root
	r, err := w.Leader().Propose(context.Background(), &fsm.CreateToken{Caller: fsm.Caller{Token: w.Root, Epoch: 1}, Token: first})
	if err != nil || r.Err() != nil || r.Stale {
		t.Fatalf("the root token: %+v, %v", r, err)
	}
	w.do(rootID, "POST", "sys/mounts/hook", map[string]any{"type": "webhook"})
	w.do(rootID, "POST", "hook/config", map[string]any{"allowed_urls": []string{w.receiver.URL}, "secret": secret})
	return w
}

// response is the body of an API response.
type response struct {
	LeaseID string         `json:"lease_id"`
	Data    map[string]any `json:"data"`
	Auth    struct {
		ClientToken string `json:"client_token"`
	} `json:"auth"`
}

// call sends a request with the token id to the first node that is up.
func (w *testCluster) call(id, method, path string, body any) (int, *response, error) {
	b, err := json.Marshal(body)
	if err != nil {
		return 0, nil, err
	}
	rq, err := http.NewRequest(method, w.Any().API()+"/v1/"+path, bytes.NewReader(b))
	if err != nil {
		return 0, nil, err
	}
	rq.Header.Set("X-Vault-Token", id)
	rs, err := http.DefaultClient.Do(rq)
	if err != nil {
		return 0, nil, err
	}
	defer rs.Body.Close()
	text, err := io.ReadAll(rs.Body)
	a := &response{}
	if err == nil && len(text) > 0 {
		err = json.Unmarshal(text, a)
	}
	if err == nil && rs.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %d %s", method, path, rs.StatusCode, text)
	}
	return rs.StatusCode, a, err
}

func (w *testCluster) do(id, method, path string, body any) *response {
	w.Helper()
	_, a, err := w.call(id, method, path, body)
	if err != nil {
		w.Fatal(err)
	}
	return a
}

// createToken creates a child of parent.
func (w *testCluster) createToken(parent string) string {
	w.Helper()
	return w.do(parent, "POST", "auth/token/create", map[string]any{"policies": []string{"root"}, "ttl": "1h"}).Auth.ClientToken
}

// register registers a webhook for the token id and returns the lease ID.
func (w *testCluster) register(id, resource, name string) string {
	w.Helper()
	return w.do(id, "POST", "hook/leases", map[string]any{
		"url": w.receiver.URL + "/gone", "ttl": "1h", "resource": resource, "data": map[string]any{"name": name},
	}).LeaseID
}

// queueLength returns the number of unfinished revocations on a node.
func (w *testCluster) queueLength(n *harness.Node) (left int) {
	n.View(func(m *fsm.Machine) {
		t := m.Leases().CountRevocations(token.InstantOf(time.Now()))
		left = t.Pending + t.Retrying + t.Parked
	})
	return left
}

// awaitEmptyQueue waits until no running node has unfinished revocations, and then checks the
// invariants of the state.
func (w *testCluster) awaitEmptyQueue() {
	w.Helper()
	harness.Await(w, "an empty revocation queue", func() bool {
		for _, n := range w.Nodes {
			if n.Up() && w.queueLength(n) > 0 {
				return false
			}
		}
		return true
	})
	for _, n := range w.Nodes {
		if n.Up() {
			n.View(func(m *fsm.Machine) {
				if err := m.Check(); err != nil {
					w.Errorf("%s: %v", n.Name, err)
				}
			})
		}
	}
}

// receiver is a webhook receiver that can refuse or delay calls.
type receiver struct {
	*httptest.Server
	t       *testing.T
	mu      sync.Mutex
	got     []string // names, in the order of successful calls, repetitions included
	down    bool
	refused int
	hold    chan struct{} // if not nil, calls wait for it
}

func newReceiver(t *testing.T) *receiver {
	r := &receiver{t: t}
	r.Server = httptest.NewServer(http.HandlerFunc(r.serve))
	t.Cleanup(r.Close)
	return r
}

func (r *receiver) serve(w http.ResponseWriter, rq *http.Request) {
	body, err := io.ReadAll(rq.Body)
	if err != nil {
		return
	}
	r.mu.Lock()
	down, hold := r.down, r.hold
	if down {
		r.refused++
	}
	r.mu.Unlock()
	if down {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	if hold != nil {
		select {
		case <-hold:
		case <-rq.Context().Done():
			return
		}
	}
	if webhook.Sign([]byte(secret), rq.Header.Get("X-Grove-Timestamp"), body) != rq.Header.Get("X-Grove-Signature") {
		r.t.Errorf("the signature of %s is wrong", body)
	}
	var n struct {
		Data struct {
			Name string `json:"name"`
		} `json:"data"`
	}
	if err := json.Unmarshal(body, &n); err != nil {
		r.t.Errorf("body %q: %v", body, err)
	}
	r.mu.Lock()
	r.got = append(r.got, n.Data.Name)
	r.mu.Unlock()
}

// setBehavior sets how the receiver handles future calls.
func (r *receiver) setBehavior(down bool, hold chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.down, r.hold = down, hold
}

// delivered returns the received names in order, without repetitions.
func (r *receiver) delivered() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	seen, out := map[string]bool{}, []string{}
	for _, n := range r.got {
		if !seen[n] {
			seen[n] = true
			out = append(out, n)
		}
	}
	return out
}

func (r *receiver) refusals() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refused
}
