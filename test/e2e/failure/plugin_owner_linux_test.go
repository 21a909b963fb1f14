package failure

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// TestPluginHasOneProcess shares a cluster among the tests that need no failure of a node.
func TestPluginHasOneProcess(t *testing.T) {
	t.Parallel()
	c := startWithPlugin(t)
	c.run("no process without a mount", testNoProcess)
	c.run("a single-use secret works once", testSingleUse)
	c.run("a new leader disturbs no rotation", testRotationsThroughTransfers)
	c.run("abandoned requests leave no user", testAbandonedRequests)
	c.run("a restore revokes the lease of a request that was running", testRestoreOfARunningRequest)
}

func testNoProcess(t *testing.T, c *pluginCluster) {
	c.Write("sys/mounts/builtin", map[string]any{"type": "database"})
	for _, nd := range c.Nodes {
		c.Expect(200, nd, "GET", "sys/plugins/catalog", c.Root, nil)
		if pids := childrenOf(nd); len(pids) > 0 {
			t.Errorf("%s has started the processes %v, want none", nd.Name, pids)
		}
	}
	c.mountEngine("first")
	p := c.processOf("first")
	for _, nd := range c.Nodes {
		c.Expect(200, nd, "GET", "first/creds/app", c.Root, nil)
		var want []int
		if nd == p.owner {
			want = []int{p.pid}
		}
		if got := childrenOf(nd); !slices.Equal(got, want) {
			t.Errorf("with one mount, %s has the processes %v, want %v", nd.Name, got, want)
		}
	}
}

func testSingleUse(t *testing.T, c *pluginCluster) {
	const readers = 6
	c.mountEngine("races")
	races := repeats(20, 200)
	for i := range races {
		path := fmt.Sprint("races/once/", i)
		c.Expect(204, c.node(i), "POST", path, c.Root, map[string]any{"value": path})
		statuses := make([]int, readers)
		inParallel(readers, func(reader int) {
			r, _ := e2etest.Call(c.node(reader), "GET", path, c.Root, nil) // the status is 0 after an error
			statuses[reader] = r.Status
		})
		if slices.Sort(statuses); statuses[0] != 200 || statuses[1] != 404 || statuses[readers-1] != 404 {
			t.Errorf("race %d: got the statuses %v, want one 200 and otherwise 404", i, statuses)
		}
	}
	t.Logf("%d races of %d readers", races, readers)
}

// testRotationsThroughTransfers begins each transfer when the new password exists only in the plugin's memory.
func testRotationsThroughTransfers(t *testing.T, c *pluginCluster) {
	outside := c.mountEngine("rotated")
	before, transfers, rotations := c.processOf("rotated"), repeats(3, 20), 0
	for i := range transfers {
		password := outside.Root()
		held := c.callInBackground(c.node(i), "POST", "rotated/rotate-root", map[string]any{"fault": "hold"})
		c.awaitHeld(outside, 1)
		var transferred atomic.Bool
		last := make(chan grovetest.Response, 1)
		go func() {
			outside.Release()
			r := held()
			for rotations++; r.Status == 204 && !transferred.Load(); rotations++ {
				r, _ = e2etest.Call(c.node(rotations), "POST", "rotated/rotate-root", c.Root, nil)
			}
			last <- r
		}()
		c.transferLeadership()
		transferred.Store(true)
		if r := <-last; r.Status != 204 || outside.Root() == password {
			t.Fatalf("transfer %d: a rotation got %d %s, want 204 and a new password", i, r.Status, r.Raw)
		}
		c.Expect(200, c.node(i), "GET", "rotated/creds/app", c.Root, nil)
	}
	if after := c.processOf("rotated"); after != before {
		t.Errorf("got the process %+v, want still %+v", after, before)
	}
	t.Logf("%d transfers during %d rotations", transfers, rotations)
}

// TestPluginOwnerIsFenced takes the owner away while its plugin overwrites a value, and lets it return after another
// node has written that value.
func TestPluginOwnerIsFenced(t *testing.T) {
	t.Parallel()
	c := startWithPlugin(t)
	c.mountEngine("fenced")
	pause := func(nd *grovetest.Node) (resume func()) {
		nd.Signal(syscall.SIGSTOP)
		return func() { nd.Signal(syscall.SIGCONT) }
	}
	cases := []struct {
		name    string
		leads   bool
		isolate func(*grovetest.Node) (heal func())
	}{
		{"a follower is cut off", false, c.link.Isolate},
		{"the leader is paused", true, pause},
		{"the leader is cut off", true, c.link.Isolate},
		{"a follower is paused", false, pause},
	}
	for i := range repeats(2, 3*len(cases)) {
		tc := cases[i%len(cases)]
		c.run(tc.name, func(t *testing.T, c *pluginCluster) {
			c.AwaitVoters(len(c.Nodes))
			old := c.processOf("fenced")
			for (c.AwaitLeader() == old.owner) != tc.leads {
				c.transferLeadership()
			}
			testFence(t, c, fmt.Sprint("key", i), old, tc.isolate)
		})
	}
}

func testFence(t *testing.T, c *pluginCluster, key string, old pluginProcess, isolate func(*grovetest.Node) func()) {
	const newValue = "of the new owner"
	value, secret := "fenced/data/"+key, "fenced/once/"+key
	other := c.node(slices.Index(c.Nodes, old.owner) + 1)
	c.Write(secret, map[string]any{"value": "single use"})
	writer := c.callInBackground(old.owner, "POST", "fenced/overwrite/"+key, nil)
	c.AwaitStatus(200, other, "GET", value, c.Root, nil)

	heal, begin := isolate(old.owner), time.Now()
	defer heal()
	c.AwaitStatus(204, other, "POST", value, c.Root, map[string]any{"value": newValue})
	wantWithin(t, "the mount serves again", time.Since(begin), 10*time.Second)
	c.Expect(200, other, "GET", secret, c.Root, nil)
	secondUse := c.callInBackground(old.owner, "GET", secret, nil)
	if hasEnded(old.pid) {
		t.Fatal("the old process has ended before its node returns, so it cannot test the fence")
	}
	heal()

	if r := writer(); !strings.Contains(r.Raw, "no longer serves its mount") {
		t.Errorf("the old process reports %d %s, want writes that were refused for their epoch", r.Status, r.Raw)
	}
	if r := secondUse(); r.Status != 404 && r.Status != 503 {
		t.Errorf("the old owner answers the second use of a secret with %d %s, want 404 or 503", r.Status, r.Raw)
	}
	c.Await("the old process ends", func() bool { return hasEnded(old.pid) })
	for _, nd := range c.Nodes {
		if got := c.AwaitStatus(200, nd, "GET", value, c.Root, nil).Text("data", "value"); got != newValue {
			t.Errorf("%s has the value %q of the old process, want %q", nd.Name, got, newValue)
		}
	}
}
