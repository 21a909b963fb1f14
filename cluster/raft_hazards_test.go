package cluster_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// TestStalledLeader: the leader's disk stalls. The write deadline makes it step down, waiting
// requests succeed on the next leader, and it is not elected during its backoff. Without the
// deadline it would keep sending heartbeats and accept no writes.
func TestStalledLeader(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	stalled, others := c.Lineup()
	_, release := stalled.StallDisk()
	defer release()
	create(c, others[0], 0)
	if l := c.Leader(); l == stalled {
		t.Error("the node with the stalled disk still leads")
	}
	// At once, unless an election came first: then it notices as a follower.
	harness.Await(t, "the node with the stalled disk must not lead again", func() bool { return strings.Contains(stalled.IneligibleReason(), "could not write its log") })
	release()
	create(c, stalled, 0)
}

// TestFollowerThatCannotWriteRefusesReads: the follower has a leader and gets read indexes, but can
// never reach them.
func TestFollowerThatCannotWriteRefusesReads(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	leader, followers := c.Lineup()
	failing := followers[0]
	failing.FailWrites(true)
	h := create(c, leader, 0)
	harness.Await(t, "a read fails with the cause", func() bool {
		err := failing.Barrier(ctx)
		return err != nil && strings.HasPrefix(err.Error(), "this node could not write its log")
	})
	failing.FailWrites(false)
	harness.Await(t, "reads work again", func() bool { return failing.Barrier(ctx) == nil })
	if !hasToken(failing, h) {
		t.Error("the follower serves reads, and lacks a token")
	}
}

// TestDisksWriteAtTheSameTime: followers have an entry while the leader still writes it; it is
// committed, and answered, when the leader has it, too.
func TestDisksWriteAtTheSameTime(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	create(c, c.Any(), 0)
	leader, followers := c.Lineup()
	last, release := leader.StallDisk()
	defer release()
	begin := time.Now()
	answered := make(chan error, 1)
	go func() {
		_, err := leader.Propose(ctx, newToken(c, 0))
		answered <- err
	}()
	for _, f := range followers {
		harness.Await(t, "a follower has the entry", func() bool { return f.LastIndex() > last })
	}
	if at, committed := leader.LastIndex(), leader.Committed(); time.Since(begin) < raftlog.WriteDeadline && max(at, committed) > last {
		t.Errorf("the leader counts an entry that it does not have: last %d, committed %d, on its disk %d", at, committed, last)
	}
	select {
	case err := <-answered:
		// else another node leads
		if leader.Status().IsLeader && time.Since(begin) < raftlog.WriteDeadline {
			t.Errorf("the write was answered before the leader had it: %v", err)
		}
		answered <- err
	default:
	}
	release()
	if err := <-answered; err != nil {
		t.Error(err)
	}
}

// TestUnknownEntriesStopNodes: an entry that this build does not know must not be skipped. The test
// bypasses the leader's check for unknown commands.
func TestUnknownEntriesStopNodes(t *testing.T) {
	t.Parallel()
	kind := fsm.AppendEntry(nil, fsm.Entry{At: 1, Groups: []fsm.Group{{Items: []fsm.Item{{Kind: 9999, Body: []byte{0xa0}}}}}})
	for name, c := range map[string]struct {
		entry []byte
		want  string
	}{"version": {[]byte("\xff\xff"), "unknown entry version"}, "kind": {kind, "9999"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cl := start(t, 3)
			failed := make(chan error, 3)
			for _, n := range cl.Nodes {
				go func(f <-chan error) { failed <- <-f }(n.Failed())
			}
			stopped := 0
			// The third node may never learn that the entry is committed.
			harness.Await(t, "two nodes stop", func() bool {
				select {
				case err := <-failed:
					if stopped++; !strings.Contains(err.Error(), c.want) {
						t.Errorf("a node stopped with %v", err)
					}
				default:
					// try all nodes: an entry can be lost with its leader
					for _, n := range cl.Nodes {
						n.Log(c.entry)
					}
				}
				return stopped == 2
			})
		})
	}
}
