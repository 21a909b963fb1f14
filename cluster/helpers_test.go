package cluster_test

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/snapshot"
	"github.com/tokengrove/grove/test/harness"
	"github.com/tokengrove/grove/test/poll"
)

// start starts a cluster with the default options.
func start(t *testing.T, nodes int) *harness.Cluster {
	t.Helper()
	return startWith(t, harness.Options{Nodes: nodes})
}

func TestMain(m *testing.M) {
	poll.RaiseParallelism()
	m.Run()
}

// steadyMultiplier makes timeouts so long that a busy machine causes no election.
const steadyMultiplier = 20

// startSteady starts a cluster for a test that needs no election.
func startSteady(t *testing.T, nodes int) *harness.Cluster {
	t.Helper()
	return startWith(t, harness.Options{Nodes: nodes, Multiplier: steadyMultiplier})
}

// startWith starts a cluster that waits neither for its first election nor before a promotion.
func startWith(t *testing.T, o harness.Options) *harness.Cluster {
	t.Helper()
	o.Init = (*cluster.Node).InitAtOnce
	c := harness.Start(t, o)
	apply(t, c.Any(), &fsm.PutAutopilot{ServerStabilizationTime: new(time.Duration(0))})
	return c
}

// restartAlone starts the only voter of a cluster, without the wait for an election timeout.
func restartAlone(t *testing.T, n *harness.Node) {
	t.Helper()
	n.Start()
	n.SkipTimeout()
}

// tryOpen opens a node outside the harness, until the test ends. By default it has an empty data
// directory and a free port.
func tryOpen(t *testing.T, cfg cluster.Config) (*cluster.Node, error) {
	cfg.DataDir, cfg.ClusterAddr = cmp.Or(cfg.DataDir, t.TempDir()), cmp.Or(cfg.ClusterAddr, "127.0.0.1:0")
	cfg.Multiplier, cfg.Tune = 3, cluster.Tuning{NoGossip: true, ProbeTimeout: 10 * time.Second, Dial: cfg.Tune.Dial}
	n, err := cluster.Open(cfg)
	if err == nil {
		t.Cleanup(func() { n.Close() })
	}
	return n, err
}

func openNode(t *testing.T, cfg cluster.Config) *cluster.Node {
	t.Helper()
	n, err := tryOpen(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func checkOpenFails(t *testing.T, cfg cluster.Config, want ...string) {
	t.Helper()
	_, err := tryOpen(t, cfg)
	checkError(t, err, want...)
}

// checkError checks that err is an error that contains all texts.
func checkError(t *testing.T, err error, want ...string) {
	t.Helper()
	if err == nil || slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(err.Error(), s) }) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}

// isRefusal reports whether err has the code and contains the text.
func isRefusal(err error, code fsm.Code, text string) bool {
	var e *fsm.Error
	return errors.As(err, &e) && e.Code == code && strings.Contains(e.Message, text)
}

// apply proposes a command that must take effect.
func apply(t testing.TB, n *harness.Node, cmd fsm.Command) fsm.Result {
	t.Helper()
	r, err := n.Propose(ctx, cmd)
	if err != nil || r.Err() != nil || r.Stale {
		t.Fatalf("%T through %s: %+v, %v", cmd, n.Name, r, err)
	}
	return r
}

// awaitTokens waits until a node serves linearizable reads. It must then have all tokens.
func awaitTokens(t *testing.T, n *harness.Node, hs ...token.Hash) {
	t.Helper()
	waitForMembership(t, n.Node)
	for _, h := range hs {
		if !hasToken(n, h) {
			t.Fatalf("%s lacks a token that was acknowledged", n.Name)
		}
	}
}

func awaitEqualStates(t *testing.T, nodes []*harness.Node) {
	t.Helper()
	harness.Await(t, "equal states", func() bool {
		digests := map[[32]byte]bool{}
		for _, n := range nodes {
			var state *fsm.Frozen
			n.View(func(m *fsm.Machine) { state = m.Freeze() })
			d, err := snapshot.Digest(state)
			if err != nil {
				t.Fatal(err)
			}
			digests[d] = true
		}
		return len(digests) == 1
	})
}

// awaitFailure waits until a node stops with an error that contains all texts.
func awaitFailure(t *testing.T, n *harness.Node, want ...string) {
	t.Helper()
	select {
	case err := <-n.Failed():
		checkError(t, err, want...)
	case <-time.After(poll.Patience):
		t.Fatalf("%s goes on, want it to stop with %q", n.Name, want)
	}
}

func awaitLeaderAmong(t *testing.T, nodes []*harness.Node) *harness.Node {
	t.Helper()
	return (&harness.Cluster{T: t, Nodes: nodes}).Leader()
}

func awaitNotMember(c *harness.Cluster, n *cluster.Node) {
	c.T.Helper()
	harness.Await(c.T, "the node says that it is not a member", func() bool {
		_, err := n.Propose(ctx, newToken(c, 0))
		return isRefusal(err, fsm.Unavailable, "not a member")
	})
}

// copyData returns a copy of the data directory of a node that is down.
func copyData(t *testing.T, n *harness.Node) string {
	t.Helper()
	dir := t.TempDir()
	if err := n.Image(dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func writeIdentity(t *testing.T, dir, content string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "grove.json"), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// editIdentity replaces a text in the identity file, and disables its checksum.
func editIdentity(t *testing.T, dir, from, to string) {
	t.Helper()
	writeIdentity(t, dir, strings.NewReplacer(from, to, `"checksum"`, `"unchecked"`).Replace(readFile(t, dir, "grove.json")))
}

// load is a group of clients in the background.
type load struct {
	t       *testing.T
	stopped atomic.Bool
	clients sync.WaitGroup
}

func newLoad(t *testing.T) *load {
	l := &load{t: t}
	t.Cleanup(l.stop) // runs before the nodes close, even after a failure
	return l
}

// repeat calls request until the load stops. An error fails the test. Without the pauses, a load
// would take all processors and cause elections in other tests.
func (l *load) repeat(request func() error) {
	l.clients.Go(func() {
		for ; !l.stopped.Load(); <-time.After(10 * time.Millisecond) {
			if err := request(); err != nil {
				l.t.Errorf("a client in the background: %v", err)
				return
			}
		}
	})
}

func (l *load) createTokens(c *harness.Cluster, n *cluster.Node) {
	l.repeat(func() error {
		r, err := n.Propose(ctx, newToken(c, 0))
		return errors.Join(err, r.Err())
	})
}

func (l *load) stop() {
	l.stopped.Store(true)
	l.clients.Wait()
}
