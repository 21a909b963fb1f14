package cluster_test

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/test/harness"
)

func awaitService(c *harness.Cluster, nodes []*harness.Node) {
	c.T.Helper()
	for _, n := range nodes {
		harness.Await(c.T, n.Name+" writes", func() bool {
			_, err := n.Propose(ctx, newToken(c, 0))
			return err == nil
		})
	}
}

// TestElectionWithSlowVotes: each vote takes longer than the longest usual election.
func TestElectionWithSlowVotes(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1, Logged: func(_ *harness.Node, message string) {
		if strings.Contains(message, "received a requestVote with a newer term") { // on Raft's main loop
			<-time.After(2*localraft.ElectionTimeout + 50*time.Millisecond)
		}
	}})
	leader, others := c.Lineup()
	leader.Kill()
	awaitService(c, others)
	harness.Await(t, "the timeouts return", func() bool {
		return c.Leader().ElectionTimeout() == localraft.ElectionTimeout
	})
}

// TestElectionOverSlowLinks: each round trip takes longer than a heartbeat timeout and a probe.
func TestElectionOverSlowLinks(t *testing.T) {
	t.Parallel()
	var roundTrip atomic.Int64
	c := startWith(t, harness.Options{
		Nodes: 3, Multiplier: 1, Tune: cluster.Tuning{ProbeTimeout: 300 * time.Millisecond},
		RoundTrip: func() time.Duration { return time.Duration(roundTrip.Load()) },
	})
	leader, others := c.Lineup()
	roundTrip.Store(int64(500 * time.Millisecond))
	leader.Kill()
	awaitService(c, others)
}

// TestStalledLeaderHandsOver repeats the stall if a busy machine has caused an election first.
func TestStalledLeaderHandsOver(t *testing.T) {
	t.Parallel()
	var handsOver atomic.Bool
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1, Logged: func(_ *harness.Node, message string) {
		if strings.Contains(message, "much slower than its followers") {
			handsOver.Store(true)
		}
	}})
	harness.Await(t, "a stalled leader hands over", func() bool {
		stalled, others := c.Lineup()
		_, release := stalled.StallDisk()
		defer release()
		awaitService(c, others)
		return handsOver.Load()
	})
}

// TestStepDownOfAStalledLeader: the multiplier puts off the automatic hand-over.
func TestStepDownOfAStalledLeader(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	stalled, others := c.Lineup()
	_, release := stalled.StallDisk()
	defer release()
	writers, written := []*harness.Node{others[0], stalled}, make(chan error, 2)
	for _, n := range writers {
		command := newToken(c, 0)
		go func() {
			_, err := n.Propose(ctx, command)
			written <- err
		}()
	}
	harness.Await(t, "the disk stalls", func() bool { return stalled.DiskLatency().Pending > 0 })
	harness.Await(t, "the leader steps down", func() bool {
		return !stalled.Status().IsLeader || stalled.StepDown(ctx) == nil
	})
	if stalled.Status().IsLeader {
		t.Error("the node has stepped down, and says that it leads")
	}
	for range writers {
		if err := <-written; err != nil {
			t.Errorf("a write in flight: %v", err)
		}
	}
}

func TestBusyLeaderHandsOverToTheVoterThatReachesAll(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	leader, followers := c.Lineup()
	c.Partition([]*harness.Node{leader}, followers[:1])
	harness.Await(t, "the third node leads", func() bool {
		return followers[1].Barrier(ctx) == nil && followers[1].Status().IsLeader
	})
	awaitService(c, c.Nodes)
}

func TestIdleLeaderThatNoFollowerCanDialHandsOver(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	leader, followers := c.Lineup()
	c.CutInbound(leader)
	awaitService(c, followers)
}

func TestLaggingVoterDoesNotRelieveASlowLeader(t *testing.T) {
	t.Parallel()
	n := startWith(t, harness.Options{Nodes: 1, Multiplier: 1}).Any()
	for _, want := range []string{`"eligible":true`, `"eligible":false`} {
		harness.Await(t, "a report with "+want, func() bool {
			report, _ := n.AnswerSurvey(ctx)
			return strings.Contains(string(report), want)
		})
		n.FallBehind()
	}
}

// TestStalledLeaderHandsOverInARestore: the disk stalls before the followers can have the snapshot, or after that.
func TestStalledLeaderHandsOverInARestore(t *testing.T) {
	t.Parallel()
	for name, stall := range map[string]func(*harness.Node) func(){
		"snapshot": func(n *harness.Node) func() { return n.StallSnapshots() },
		"log":      func(n *harness.Node) func() { _, release := n.StallDisk(); return release },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var release func()
			stalled, done := make(chan *harness.Node, 1), make(chan error, 1)
			c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1, Logged: func(n *harness.Node, message string) {
				if message == restoreBegins {
					release = stall(n)
					stalled <- n
				}
			}})
			file := saveSnapshot(t, c.Nodes[0])
			go func() {
				_, err := c.Nodes[0].RestoreSnapshot(ctx, bytes.NewReader(file), false)
				done <- err
			}()
			select {
			case old := <-stalled:
				defer release()
				awaitService(c, slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return n == old }))
			case err := <-done:
				t.Skipf("an election came before the stall: %v", err)
			}
			release()
			<-done
			awaitService(c, c.Nodes)
			awaitEqualStates(t, c.Nodes)
		})
	}
}
