package cluster_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// leave calls Leave on a node.
func leave(c *harness.Cluster, n *harness.Node) {
	c.T.Helper()
	retryChange(c.T, n.Name+" leaves", func() error {
		err := n.Leave(ctx)
		if _, all := serverIDs(c.Leader()); err != nil && !slices.Contains(strings.Fields(all), n.Name) {
			return nil
		}
		return err
	})
}

// TestLeave: a leaving node is removed only if three voters remain, or min_quorum if that is
// higher.
func TestLeave(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 5)
	leaver := c.Leader()
	harness.Await(t, "another leader", func() bool {
		leaver.Yield(ctx) // retried: a transfer can time out on a busy machine
		return c.Leader() != leaver
	})
	leave(c, leaver)
	if _, all := serverIDs(c.Leader()); strings.Contains(all, leaver.Name) {
		t.Errorf("%s has left, the servers are %s", leaver.Name, all)
	}
	apply(t, c.Leader(), &fsm.PutAutopilot{MinQuorum: new(uint64(4))})
	next := slices.DeleteFunc(c.Followers(), func(n *harness.Node) bool { return n == leaver })[0]
	if err := next.Leave(ctx); !isRefusal(err, fsm.Invalid, "needs at least 4") {
		t.Errorf("leaving at min_quorum: %v", err)
	}
	apply(t, c.Leader(), &fsm.PutAutopilot{MinQuorum: new(uint64(0))})
	leave(c, next)
	l := c.Leader()
	checkError(t, l.Leave(ctx), "needs at least 3")
	create(c, l, 0)
}
