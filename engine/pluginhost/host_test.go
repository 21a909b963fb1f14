package pluginhost

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/plugintest"
	"github.com/tokengrove/grove/test/poll"
)

var testMount = mount.Mount{
	Path: "p/", Type: mount.PluginType, UUID: "uuid", Accessor: "p_1", Tuning: mount.Tuning{Plugin: mount.Plugin{Name: "p"}},
}

// testCluster is one state machine that the nodes a, b and c share. Only a and b have the binary, and c leads.
type testCluster struct {
	*testing.T
	mu      sync.Mutex
	machine *fsm.Machine
	a, b, c *testNode
	outside plugintest.Outside
	sealer  engine.Sealer
	clock   rollbackClock
	noGrace atomic.Bool // a drain cuts the running calls at once
}

// testNode implements Cluster.
type testNode struct {
	*testCluster
	id, directory string
	host          *Host
	runner        *plugin.Runner
	cutOff        atomic.Bool
	nonVoter      atomic.Bool
	barriers      atomic.Int64
}

var errCutOff = fsm.Errorf(fsm.Unavailable, "cut off")

func (n *testNode) ID() string                              { return n.id }
func (n *testNode) IsVoter() bool                           { return !n.nonVoter.Load() }
func (n *testNode) WaitIndex(context.Context, uint64) error { return nil }
func (n *testNode) CheckServing(ctx context.Context) error  { return n.Barrier(ctx) }

func (n *testNode) PeerIDs() []string {
	return slices.DeleteFunc([]string{"a", "b", "c"}, func(id string) bool { return id == n.id })
}

func (n *testNode) Barrier(context.Context) error {
	if n.barriers.Add(1); n.cutOff.Load() {
		return errCutOff
	}
	return nil
}

func (n *testNode) Propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	if n.cutOff.Load() {
		return fsm.Result{}, errCutOff
	}
	return n.apply(c), nil
}

func (n *testNode) CallPluginHost(ctx context.Context, id string, message []byte) ([]byte, error) {
	to := n.node(id)
	if n.cutOff.Load() || to.cutOff.Load() {
		return nil, errCutOff
	}
	answer := make(chan []byte, 1)
	go func() {
		if out, err := to.host.Serve(context.Background(), message); err == nil && !to.cutOff.Load() {
			answer <- out
		}
	}()
	select {
	case out := <-answer:
		return out, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *testCluster) View(f func(*fsm.Machine)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(c.machine)
}

func (c *testCluster) apply(command fsm.Command) fsm.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	kind, body, err := fsm.EncodeCommand(command)
	entry := fsm.Entry{At: token.InstantOf(time.Now()), Groups: []fsm.Group{{Items: []fsm.Item{{Kind: kind, Body: body}}}}}
	results, failure := c.machine.Apply(c.machine.Index()+1, fsm.AppendEntry(nil, entry))
	if err = errors.Join(err, failure, c.machine.Check()); err != nil {
		panic(fmt.Sprintf("applying %T: %v", command, err))
	}
	return results[0]
}

func (c *testCluster) node(id string) *testNode {
	return map[string]*testNode{"a": c.a, "b": c.b, "c": c.c}[id]
}

func (c *testCluster) owner() (o fsm.PluginOwner) {
	c.View(func(m *fsm.Machine) { o = m.PluginOwner(testMount.UUID) })
	return o
}

func (c *testCluster) grace() time.Duration {
	if c.noGrace.Load() {
		return 0
	}
	return gracePeriod
}

func (c *testCluster) epoch() (epoch uint64) {
	c.View(func(m *fsm.Machine) { epoch = m.Epoch() })
	return epoch
}

func newTestCluster(t *testing.T) *testCluster {
	t.Parallel()
	c := &testCluster{T: t, machine: fsm.New(), outside: plugintest.NewOutside(t), sealer: enginetest.NewSealer()}
	c.a, c.b, c.c = c.startNode("a"), c.startNode("b"), c.startNode("c")
	plugintest.Install(t, c.a.directory)
	sum, _ := hex.DecodeString(plugintest.Install(t, c.b.directory).SHA256)
	for _, command := range []fsm.Command{
		&fsm.Initialize{ClusterID: "c", Policies: []policy.Policy{{Name: policy.Default}}, Root: token.Record{
			Hash: token.Hash{1}, Accessor: "root", Type: token.Service, Policies: []string{"root"}, Path: "auth/token/root",
		}},
		&fsm.SetClusterVersion{Version: fsm.ClusterVersion},
		&fsm.RegisterPlugin{Plugin: catalog.Plugin{
			Ref: catalog.Ref{Type: catalog.Secret, Name: "p"}, Command: plugintest.Command, SHA256: [32]byte(sum),
		}},
		&fsm.EnableMount{Mount: testMount},
	} {
		if r := c.apply(command); r.Code != 0 {
			t.Fatalf("%T: %v", command, r.Err())
		}
	}
	var watch sync.WaitGroup
	watch.Go(func() { c.c.host.WatchOwners(t.Context()) })
	t.Cleanup(watch.Wait)
	c.a.must(plugin.Update, "config", fmt.Sprintf(`{"directory": %q, "password": %q}`, c.outside, plugintest.RootPassword))
	return c
}

func (c *testCluster) startNode(id string) *testNode {
	n := &testNode{testCluster: c, id: id, directory: c.TempDir()}
	runner := plugin.NewRunner(plugin.Config{Directory: n.directory})
	n.runner = runner
	n.host = Start(Config{
		Cluster: n, Runner: runner, Sealer: c.sealer, Logger: hclog.NewNullLogger(), Rand: rand.Reader,
		LeaseTTLs:     func(*mount.Mount) (_, _ time.Duration) { return time.Hour, time.Hour },
		rollbackClock: c.clock.now, grace: c.grace,
	})
	c.Cleanup(runner.Close)
	c.Cleanup(n.host.Close)
	return n
}

func (n *testNode) call(op plugin.Operation, path, data string) (*Answer, error) {
	rq := plugin.Request{Operation: op, Path: path, Data: []byte(data), Connection: &plugin.Connection{}}
	return n.host.Call(context.Background(), &Call{Purpose: Handle, Mount: testMount.UUID, Request: rq})
}

// must returns the data of a successful call.
func (n *testNode) must(op plugin.Operation, path, data string) (fields map[string]any) {
	n.Helper()
	a, err := n.call(op, path, data)
	if err != nil || a.Refusal != nil {
		n.Fatalf("%s %s at %s: got %+v and %v", op, path, n.id, a, err)
	}
	if a.Response != nil && json.Unmarshal(a.Response.Data, &fields) != nil {
		n.Fatalf("%s %s: got the data %q", op, path, a.Response.Data)
	}
	return fields
}

func (n *testNode) pid() any { return n.must(plugin.Read, "process", "")["pid"] }

// awaitClosedInstance waits until the process on this node accepts no more calls.
func (n *testNode) awaitClosedInstance() {
	poll.Until(n.T, "the drain", func() bool {
		s := n.host.supervisorOf(testMount.UUID)
		s.wake()
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.instance == nil
	})
}

// holdRotation starts a rotation that waits before it stores its password. The channel gets its error.
func (n *testNode) holdRotation() <-chan error {
	done := make(chan error, 1)
	go func() {
		a, err := n.call(plugin.Update, "rotate-root", `{"fault": "hold"}`)
		if err == nil && a.Refusal != nil {
			err = a.Refusal
		}
		done <- err
	}()
	poll.Until(n.T, "the held rotation", func() bool { return len(n.outside.Held()) == 1 })
	return done
}

func TestSingleUseSecretWorksOnceAcrossNodes(t *testing.T) {
	c := newTestCluster(t)
	for range 20 {
		c.c.must(plugin.Update, "once/k", `{"value": "v"}`)
		var successes atomic.Int32
		var readers sync.WaitGroup
		for _, n := range []*testNode{c.a, c.b, c.c} {
			readers.Go(func() {
				if a, err := n.call(plugin.Read, "once/k", ""); err == nil && a.Response != nil {
					successes.Add(1)
				}
			})
		}
		if readers.Wait(); successes.Load() != 1 {
			t.Fatalf("the secret has worked %d times, want once", successes.Load())
		}
	}
}

func TestOwnerThatIsCutOffIsReplacedAndFenced(t *testing.T) {
	c := newTestCluster(t)
	first := c.owner()
	rotation, old := c.c.holdRotation(), c.node(first.Node)
	old.cutOff.Store(true)
	if err := <-rotation; !errors.As(err, new(*engine.Unanswered)) {
		t.Errorf("the call in flight has ended with %v, want an unknown outcome", err)
	}
	c.c.must(plugin.Read, "config", "")
	if now := c.owner(); now.Node == first.Node || now.Epoch <= first.Epoch {
		t.Errorf("got the owner %+v after %+v", now, first)
	}
	old.cutOff.Store(false)
	c.outside.Release()
	poll.Until(t, "the plugin to undo its rotation, whose write is refused", func() bool {
		return c.outside.Root() == plugintest.RootPassword
	})
}

func TestPlannedStopFinishesItsCallsAndHandsOver(t *testing.T) {
	c := newTestCluster(t)
	old := c.node(c.owner().Node)
	rotation := c.c.holdRotation()
	var stop sync.WaitGroup
	stop.Go(old.host.Close)
	old.awaitClosedInstance()
	c.outside.Release()
	if err := <-rotation; err != nil {
		t.Errorf("the rotation has failed: %v", err)
	}
	if stop.Wait(); c.owner().Node == old.id {
		t.Error("the stopped node still owns the mount")
	}
	c.c.must(plugin.Update, "rotate-root", "") // it needs the stored password
}

// beginCredentials commits the intent of a request for a user, and returns its call.
func (c *testCluster) beginCredentials(intent, fault string) *Call {
	begun := c.apply(&fsm.BeginPluginCall{
		Caller: fsm.Caller{Token: token.Hash{1}, Epoch: c.epoch()}, Mount: testMount.Path, UUID: testMount.UUID,
		Call: fsm.PluginCall{ID: intent}, MayLend: true,
	})
	if begun.Count != 1 {
		c.Fatalf("the call has no place for a lease: %+v", begun)
	}
	return &Call{Purpose: Handle, Mount: testMount.UUID, Intent: intent, Request: plugin.Request{
		Operation: plugin.Read, Path: "creds/r", Data: fmt.Appendf(nil, `{"fault": %q}`, fault), Connection: &plugin.Connection{},
	}}
}

func TestForwardedCallOutlastsItsDisabledMount(t *testing.T) {
	c := newTestCluster(t)
	done := make(chan error, 1)
	call := c.beginCredentials("p/creds/r/1", "1s")
	go func() {
		_, err := c.c.host.Call(t.Context(), call)
		done <- err
	}()
	poll.Until(t, "the user", func() bool { return len(c.outside.Users()) == 1 })
	c.apply(&fsm.DisableMount{Path: testMount.Path})
	if err := <-done; err != nil {
		t.Errorf("the call has ended with %v, want an answer whose lease is revoked", err)
	}
}

func TestReloadStartsANewProcessInANewEpoch(t *testing.T) {
	c := newTestCluster(t)
	pid, before := c.c.pid(), c.owner()
	c.apply(&fsm.ReloadPlugins{Mounts: []string{testMount.Path}})
	if got := c.c.pid(); got == pid || c.owner().Epoch == before.Epoch {
		t.Errorf("got the process %v and the owner %+v, want others than %v and %+v", got, c.owner(), pid, before)
	}
}

func TestMountFollowsTheBinary(t *testing.T) {
	c := newTestCluster(t)
	lose := func() {
		if err := os.Remove(filepath.Join(c.node(c.owner().Node).directory, plugintest.Command)); err != nil {
			t.Fatal(err)
		}
		c.apply(&fsm.ReloadPlugins{Mounts: []string{testMount.Path}})
	}
	lose()
	c.c.pid()
	lose()
	if _, err := c.c.call(plugin.Read, "config", ""); !hasCode(err, fsm.Unavailable) || !strings.Contains(err.Error(), "missing") {
		t.Errorf("got %v, want a 503 that names the missing binary", err)
	}
	plugintest.Install(t, c.c.directory)
	c.c.pid()
}

func TestOwnerChecksTheSpecialPathsItself(t *testing.T) {
	c := newTestCluster(t)
	for _, rq := range []plugin.Request{{Path: "admin"}, {Path: "config", Unauthenticated: true}} {
		rq.Operation = plugin.Read
		a, err := c.c.host.Call(t.Context(), &Call{Purpose: Handle, Mount: testMount.UUID, Request: rq})
		if err != nil || a.Refusal == nil || a.Refusal.Status != 403 {
			t.Errorf("%s: got %+v and %v, want a 403", rq.Path, a, err)
		}
	}
}

func TestStorageTakesTheKeysOfVault(t *testing.T) {
	c := newTestCluster(t)
	s := &fencedStorage{host: c.a.host, ctx: t.Context(), mount: testMount.UUID, epoch: c.owner().Epoch}
	for _, key := range []string{"x/", "x//y", "x/a", "x/b/c", "/x", "kept/k"} {
		if err := s.Put(t.Context(), key, []byte(key)); err != nil {
			t.Fatalf("storing %q: %v", key, err)
		}
		if got, found, err := s.Get(t.Context(), key); string(got) != key || !found || err != nil {
			t.Errorf("reading %q: got %q, %v and %v", key, got, found, err)
		}
	}
	if got, err := s.List(t.Context(), "x/", "", 0); !slices.Equal(got, []string{"", "/", "a", "b/"}) || err != nil {
		t.Errorf("got the names %q and %v", got, err)
	}
	if got, err := s.List(t.Context(), "x/", "a", 1); !slices.Equal(got, []string{"b/"}) || err != nil {
		t.Errorf("got the page %q and %v, want b/", got, err)
	}
	if err := s.Put(t.Context(), "\xff", nil); err == nil {
		t.Error("a key that is not UTF-8 has reached the log")
	}
	s.epoch--
	if _, _, err := s.Get(t.Context(), "x/a"); err != errFenced {
		t.Errorf("a read of an earlier epoch has returned %v, want %v", err, errFenced)
	}
}

func TestRevocationReachesThePluginUntilItSucceeds(t *testing.T) {
	var m revocationMemory
	results := []error{errors.New("down"), nil}
	for i, want := range []error{results[0], nil, nil} {
		if got := m.once("lease", func() error { return results[i] }); got != want {
			t.Errorf("attempt %d: got %v, want %v", i, got, want)
		}
	}
}

func TestPingPassesABarrierOnlyIfTheLogHasGrown(t *testing.T) {
	n := &testNode{}
	h := &Host{cfg: Config{Cluster: n}}
	for _, step := range []struct {
		name               string
		index              uint64
		confirmed          time.Duration // ago
		cutOff, hasBarrier bool
	}{
		{"the first ping", 7, time.Second, false, true},
		{"an idle cluster", 7, time.Second, false, false},
		{"idle for long", 7, maxIsolation, false, true},
		{"a write that the owner cannot confirm", 8, time.Second, true, true},
		{"the next ping", 8, time.Second, true, true},
	} {
		h.confirmed.Store(new(time.Now().Add(-step.confirmed)))
		n.cutOff.Store(step.cutOff)
		message, _ := json.Marshal(Call{Purpose: ping, Index: step.index})
		_, err := h.Serve(t.Context(), message)
		if got := n.barriers.Swap(0) > 0; got != step.hasBarrier || (err != nil) != step.cutOff {
			t.Errorf("%s: got a barrier: %t and the error %v, want %t and an error: %t",
				step.name, got, err, step.hasBarrier, step.cutOff)
		}
	}
}
