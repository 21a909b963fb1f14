package cluster_test

import (
	"os"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/harness"
)

// TestLeaderWritesAfterFailedTransfers: with Raft's own transfer, two failures in one term can leave a
// leader that refuses entries forever (hashicorp/raft #696). A busy machine can cause an election, and
// the test then starts again.
func TestLeaderWritesAfterFailedTransfers(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	harness.Await(t, "a write after two failures in its term", func() bool {
		leader := c.Leader()
		term := leader.Status().Term
		for _, answer := range []error{os.ErrDeadlineExceeded, nil} {
			if leader.TransferThrough(ctx, func(func()) error { return answer }) == nil {
				return false
			}
		}
		_, err := leader.Propose(ctx, newToken(c, 0))
		return err == nil && leader.Status().Term == term
	})
}

// TestLateTransfer: a transfer whose request times out has succeeded if the successor campaigns.
func TestLateTransfer(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	harness.Await(t, "a successor is asked", func() (asked bool) {
		leader := c.Leader()
		err := leader.TransferThrough(ctx, func(deliver func()) error {
			term := leader.Status().Term
			harness.Await(t, "the next term", func() bool { deliver(); return leader.Status().Term > term })
			asked = true
			return os.ErrDeadlineExceeded
		})
		if asked && err != nil {
			t.Errorf("got %v, want a successful transfer", err)
		}
		return asked
	})
}

// TestDeposedLeaderStartsNoElection: a leader that waits for its disk misses the election of another one.
func TestDeposedLeaderStartsNoElection(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	stalled, others := c.Lineup()
	_, release := stalled.StallDisk()
	defer release()
	go others[0].Propose(t.Context(), newToken(c, 0))
	harness.Await(t, "the disk stalls", func() bool { return stalled.DiskLatency().Pending > 0 })
	c.Isolate(stalled)
	awaitService(c, others)
	c.Heal()
	harness.Await(t, "the former leader gives up", func() bool {
		stalled.TransferThrough(ctx, func(func()) error {
			t.Error("the former leader has asked a voter to campaign against the new one")
			return nil
		})
		return !stalled.Status().IsLeader
	})
}

func TestLateRequestToTakeOverStartsNoElection(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	leader, followers := c.Lineup()
	term := leader.Status().Term
	err := followers[0].AskToTakeOver(ctx, followers[1].ID(), term-1)
	create(c, followers[1], 0)
	if got := followers[1].Status().Term; err != nil || got != term {
		t.Errorf("got %v and the term %d, want no error and %d", err, got, term)
	}
}

func TestVoterWithAShortLogDoesNotTakeOver(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	leader, followers := c.Lineup()
	_, release := followers[0].StallDisk()
	defer release()
	awaitService(c, followers[1:])
	harness.Await(t, "a refusal", func() bool {
		err := leader.AskToTakeOver(ctx, followers[0].ID(), leader.Status().Term)
		return err != nil && strings.Contains(err.Error(), "its log is behind")
	})
}

func TestFormerLeaderFollowsASuccessorThatCannotDialIt(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	leader, followers := c.Lineup()
	c.CutInbound(leader)
	if err := leader.HandOverTo(ctx, followers[0].ID()); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "the former leader names its successor", func() bool {
		return !leader.RaftKnowsLeader() && leader.Status().Leader.ID == followers[0].ID()
	})
}
