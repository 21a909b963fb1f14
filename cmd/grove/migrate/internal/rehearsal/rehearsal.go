// Package rehearsal runs Grove's API on an empty state in memory. A migration writes each setting
// there first, and so learns what Grove refuses, changes or warns of before it writes to the cluster.
//
// Contract: the server has no listener, no file and no goroutine. It contacts another system only if
// a login method does so for the configuration that it is given.
package rehearsal

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
)

// Start returns the client of a new server with a root token. maxTTL is its max_lease_ttl, or 0 for
// the default.
func Start(ctx context.Context, maxTTL time.Duration) (*client.Client, error) {
	n, root := &node{machine: fsm.New()}, rand.Text()
	withLeases, leaseless := registry.SecretsEngines()
	handler, err := httpapi.New(httpapi.Config{
		Store: n, Cluster: n, MaxTTL: maxTTL, Genesis: httpapi.Genesis{RootTokenID: root},
		Operations: httpapi.Operations{Keys: plainSealer{}},
		Engines: httpapi.Engines{
			Methods: registry.Methods(), Secrets: withLeases, Leaseless: leaseless, Sealer: plainSealer{},
		},
	})
	if err != nil {
		return nil, err
	}
	c := client.NewWithTransport("http://rehearsal", root, transport{handler})
	_, err = c.Call(ctx, http.MethodPut, "sys/init", nil, map[string]int{"secret_shares": 1, "secret_threshold": 1})
	return c, err
}

// plainSealer leaves secrets as they are. The state is never stored, and has only throwaway keys.
// It has none of the methods that rotate or restore the keyring.
type plainSealer struct{ httpapi.Keys }

func (plainSealer) Seal(plain, _ []byte) ([]byte, error)  { return bytes.Clone(plain), nil }
func (plainSealer) Open(sealed, _ []byte) ([]byte, error) { return bytes.Clone(sealed), nil }

// node is a cluster of one state machine. It has none of the methods that change the membership.
type node struct {
	httpapi.Cluster

	mu      sync.RWMutex
	machine *fsm.Machine
}

func (n *node) Propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	kind, body, err := fsm.EncodeCommand(c)
	if err != nil {
		return fsm.Result{}, err
	}
	entry := fsm.Entry{
		At: token.InstantOf(time.Now()), Groups: []fsm.Group{{Items: []fsm.Item{{Kind: kind, Body: body}}}},
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	results, err := n.machine.Apply(n.machine.Index()+1, fsm.AppendEntry(nil, entry))
	if err != nil {
		return fsm.Result{}, err
	}
	return results[0], nil
}

func (n *node) Barrier(context.Context) error           { return nil }
func (n *node) WaitIndex(context.Context, uint64) error { return nil }

func (n *node) View(f func(*fsm.Machine)) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	f(n.machine)
}

func (n *node) Freeze() (*fsm.Frozen, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.machine.Freeze(), nil
}

func (n *node) Status() (s fsm.ClusterStatus) {
	n.View(func(m *fsm.Machine) { s.Initialized, s.IsLeader = m.Initialized(), true })
	return s
}

func (n *node) Init(ctx context.Context, c fsm.Initialize) error {
	if _, err := n.Propose(ctx, &c); err != nil {
		return err
	}
	_, err := n.Propose(ctx, &fsm.SetClusterVersion{Version: fsm.ClusterVersion})
	return err
}

// transport passes requests to a handler.
type transport struct{ handler http.Handler }

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := &recorder{header: http.Header{}, status: http.StatusOK}
	t.handler.ServeHTTP(w, r)
	return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(&w.Buffer), Request: r}, nil
}

type recorder struct {
	bytes.Buffer
	header http.Header
	status int
}

func (w *recorder) Header() http.Header    { return w.header }
func (w *recorder) WriteHeader(status int) { w.status = status }
