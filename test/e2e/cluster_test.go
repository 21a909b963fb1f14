package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/poll"
)

// cluster is a cluster of processes that fails its test when something does not happen in time.
type cluster struct {
	*grovetest.Cluster
	t *testing.T
}

// build compiles the binary once for all tests of the package.
var build = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "grove-e2e")
	if err != nil {
		return "", err
	}
	return grovetest.Build(dir, "-tags="+buildTags)
})

func TestMain(m *testing.M) {
	poll.RaiseParallelism()
	code := m.Run()
	if bin, err := build(); err == nil {
		os.RemoveAll(filepath.Dir(bin))
	}
	os.Exit(code)
}

// start starts a cluster of n nodes and waits until all are voters. options are more lines of their
// configuration.
func start(t *testing.T, n int, options ...string) *cluster {
	t.Helper()
	c := newCluster(t, n, options...)
	c.restart(c.Nodes...)
	c.initialize()
	return c
}

// newCluster configures n nodes that are not started yet, and ends their processes with the test.
func newCluster(t *testing.T, n int, options ...string) *cluster {
	t.Helper()
	bin, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return newClusterOf(t, bin, n, options...)
}

// newClusterOf is newCluster with another binary.
func newClusterOf(t *testing.T, bin string, n int, options ...string) *cluster {
	t.Helper()
	o := grovetest.Options{Server: append(options, `audit_directory = "/"`)}
	if os.Getenv("GROVE_FAILOVERS") == "" { // measurements use the default time-outs
		// the processes share the machine with other tests
		o.Storage = []string{"performance_multiplier = 3"}
	}
	c, err := grovetest.New(bin, t.TempDir(), n, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Kill()
		for _, nd := range c.Nodes {
			if t.Failed() {
				t.Logf("%s ended its log with\n%s", nd.Name, tail(nd.Log()))
			}
		}
	})
	return &cluster{c, t}
}

func tail(file string) string {
	b, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, len(b)-3000):])
}

// call sends a request once, and waits 30 seconds at most.
func call(nd *grovetest.Node, method, path, token string, body any) (grovetest.Response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return nd.Call(ctx, method, path, token, body)
}

func (c *cluster) restart(nodes ...*grovetest.Node) {
	c.t.Helper()
	for _, nd := range nodes {
		if err := nd.Start(); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *cluster) initialize() {
	c.t.Helper()
	if err := c.Initialize(context.Background()); err != nil {
		c.t.Fatal(err)
	}
}

// await polls until ok, or fails the test after three minutes.
func (c *cluster) await(what string, ok func() bool) {
	c.t.Helper()
	if err := grovetest.Await(context.Background(), what, ok); err != nil {
		c.t.Fatal(err)
	}
}

// awaitVoters waits until every node serves and the configuration has n voters.
func (c *cluster) awaitVoters(n int) {
	c.t.Helper()
	if err := c.AwaitVoters(context.Background(), n); err != nil {
		c.t.Fatal(err)
	}
}

// awaitLeader waits for a node that leads.
func (c *cluster) awaitLeader() (l *grovetest.Node) {
	c.t.Helper()
	c.await("a leader", func() bool { l = c.Leader(context.Background()); return l != nil })
	return l
}

// create makes a token through nd and returns it.
func (c *cluster) create(nd *grovetest.Node, as string, body map[string]any) string {
	c.t.Helper()
	return c.expect(200, nd, "POST", "auth/token/create", as, body).Text("auth", "client_token")
}

// write sends a POST with the root token, which must succeed.
func (c *cluster) write(path string, body map[string]any) grovetest.Response {
	c.t.Helper()
	a, err := call(c.Nodes[0], "POST", path, c.Root, body)
	if err != nil || a.Status >= 300 {
		c.t.Fatalf("%s: %v %d %s", path, err, a.Status, a.Raw)
	}
	return a
}

// expect sends a request that must be answered with the status.
func (c *cluster) expect(status int, nd *grovetest.Node, method, path, token string, body any) grovetest.Response {
	c.t.Helper()
	a, err := call(nd, method, path, token, body)
	if err != nil || a.Status != status {
		c.t.Fatalf("%s %s at %s: %v %d %s, want %d", method, path, nd.Name, err, a.Status, a.Raw, status)
	}
	return a
}

// awaitStatus repeats a request until it is answered with the status.
func (c *cluster) awaitStatus(status int, nd *grovetest.Node, method, path, token string, body any) (a grovetest.Response) {
	c.t.Helper()
	c.await(fmt.Sprintf("%s answers %s with %d", nd.Name, path, status), func() bool {
		a, _ = call(nd, method, path, token, body) // the status is 0 after an error
		return a.Status == status
	})
	return a
}

// killLeaders kills and restarts the leader at even steps of the clients' progress towards total.
func (c *cluster) killLeaders(kills int, done *atomic.Int64, total int) {
	for k := range kills {
		c.await("the clients get on", func() bool { return int(done.Load()) >= total*(k+1)/(kills+2) || c.t.Failed() })
		l := c.awaitLeader()
		l.Kill()
		c.restart(l)
	}
}
