package cluster_test

import (
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

// TestUncommittedEntryIsNotApplied: an entry that only a former leader has is replaced there, and
// never applied. The disks of the others are slow when they elect a leader, so that its replication
// to the former leader begins before its first entry exists.
func TestUncommittedEntryIsNotApplied(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	create(c, c.Any(), 0)
	old, others, last, lost := isolateWithOwnEntry(t, c)
	var release []func()
	for _, n := range others {
		_, r := n.StallDisk()
		defer r()
		release = append(release, r)
	}
	harness.Await(t, "another node is elected", func() bool { return others[0].RaftLeads() || others[1].RaftLeads() })
	leader := others[0]
	if !leader.RaftLeads() {
		leader = others[1]
	}
	tried := leader.FailedDials(old)
	harness.Await(t, "replication to the old leader waits after several failures", func() bool { return leader.FailedDials(old) > tried+12 })
	for _, r := range release {
		r()
	}
	harness.Await(t, "the new leader has committed an entry", func() bool { return max(others[0].Committed(), others[1].Committed()) > last })
	c.Heal()
	create(c, others[0], 0)
	awaitEqualStates(t, c.Nodes)
	for _, n := range c.Nodes {
		if tokenExists(t, n, lost) {
			t.Errorf("%s has applied an entry that was never committed", n.Name)
		}
	}
}

// isolateWithOwnEntry isolates a leader whose log all nodes have up to last, and lets it log a token. If a
// busy machine ends that leader's term first, the next leader takes its place.
func isolateWithOwnEntry(
	t *testing.T, c *harness.Cluster,
) (old *harness.Node, others []*harness.Node, last uint64, lost token.Hash) {
	t.Helper()
	harness.Await(t, "an isolated leader has an entry of its own", func() bool {
		c.Heal()
		old, others = c.Lineup()
		last = old.LastIndex()
		if old.Committed() != last || slices.ContainsFunc(others, func(n *harness.Node) bool { return n.LastIndex() != last }) {
			return false
		}
		c.Isolate(old)
		last = old.LastIndex()
		lost = logToken(t, c, old)
		harness.Await(t, "the entry, or the end of the term", func() bool { return old.LastIndex() > last || !old.RaftLeads() })
		return old.LastIndex() > last
	})
	return old, others, last, lost
}

// logToken makes a leader log an entry that makes a token, and does not wait until it is committed.
func logToken(t *testing.T, c *harness.Cluster, leader *harness.Node) token.Hash {
	t.Helper()
	cmd := newToken(c, 0)
	kind, body, err := fsm.EncodeCommand(cmd)
	if err != nil {
		t.Fatal(err)
	}
	leader.Log(fsm.AppendEntry(nil, fsm.Entry{At: token.InstantOf(time.Now()), Groups: []fsm.Group{{Items: []fsm.Item{{Kind: kind, Body: body}}}}}))
	return cmd.Token.Hash
}
