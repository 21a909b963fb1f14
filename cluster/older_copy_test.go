package cluster_test

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

// lostWrite is a write that two of three nodes have acknowledged. One of them, victim, is down and
// has an older copy of its data directory. The third node, away, has been down since before the
// write. Only witness has it.
type lostWrite struct {
	victim, away, witness *harness.Node
	older                 string
	token                 token.Hash
}

func loseWrite(t *testing.T, c *harness.Cluster, victimLeads bool) lostWrite {
	w := lostWrite{victim: c.Followers()[0]}
	w.victim.Kill()
	w.older = copyData(t, w.victim)
	w.victim.Start()
	awaitTokens(t, w.victim)
	harness.Await(t, "the victim has its role", func() bool {
		if (c.Leader() == w.victim) == victimLeads {
			return true
		}
		c.HandOver()
		return false
	})
	for _, n := range c.Nodes {
		switch {
		case n == w.victim:
		case w.away == nil && n != c.Leader():
			w.away = n
		default:
			w.witness = n
		}
	}
	w.away.Kill()
	w.token = create(c, w.witness, 0)
	awaitTokens(t, w.witness, w.token)
	w.victim.Kill()
	return w
}

// TestOlderCopyWhileTheWitnessRuns: the copy is detected although it is put back right after the
// write, and also if its node was the leader.
func TestOlderCopyWhileTheWitnessRuns(t *testing.T) {
	t.Parallel()
	for name, victimLeads := range map[string]bool{"of a follower": false, "of the leader": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, told := startWatching(t, 3, olderCopy)
			w := loseWrite(t, c, victimLeads)
			w.victim.Crash(w.older)
			harness.Await(t, "the copy is reported", told.Load)
			w.away.Start()
			for _, n := range c.Nodes {
				awaitTokens(t, n, w.token)
			}
			harness.Await(t, "the node votes again", func() bool { return w.victim.Vote() == nil })
		})
	}
}

// TestOlderCopyAfterARestartOfTheWitness: the witness has forgotten what is committed and what the
// victim had. The victim still supports no candidate with a shorter log than the witness has.
func TestOlderCopyAfterARestartOfTheWitness(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	w := loseWrite(t, c, true)
	w.witness.Kill()
	w.witness.Start()
	w.away.Start()
	c.Partition([]*harness.Node{w.witness}, []*harness.Node{w.away})
	w.victim.Crash(w.older)
	w.away.SkipTimeout() // it campaigns first
	awaitTokens(t, w.victim, w.token)
}

// TestAppliedEntriesAreNeverTruncated: the witness is cut off while the other two elect a leader
// without the write. It stops when it meets that leader, and an operator can recover from it.
func TestAppliedEntriesAreNeverTruncated(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	w := loseWrite(t, c, false)
	c.Isolate(w.witness)
	c.ForgetElections()
	w.victim.Crash(w.older)
	w.away.Start()
	create(c, awaitLeaderAmong(t, []*harness.Node{w.victim, w.away}), 0)
	c.Heal()
	awaitFailure(t, w.witness, "contradicts a committed entry", "move the data directory aside")

	peers := fmt.Sprintf(`[{"id": %q, "address": %q}]`, w.witness.Name, w.witness.Addr())
	for _, n := range c.Nodes {
		n.Kill()
	}
	checkOpenFails(t, cluster.Config{DataDir: w.witness.Dir()}, "log-conflict", "contradicts a committed entry")
	writePeers(t, w.witness.Dir(), peers)
	restartAlone(t, w.witness)
	awaitTokens(t, w.witness, w.token)
	w.witness.Kill()
	restartAlone(t, w.witness)
}
