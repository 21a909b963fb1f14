package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// serverIDs returns the IDs of the voters and of all servers.
func serverIDs(n *harness.Node) (voters, all string) {
	var v, a []string
	for _, s := range n.Status().Servers {
		a = append(a, s.ID)
		if s.Voter {
			v = append(v, s.ID)
		}
	}
	return strings.Join(v, " "), strings.Join(a, " ")
}

// TestDeadServersAreCleanedUp: dead servers are removed, but never below the minimum of voters.
func TestDeadServersAreCleanedUp(t *testing.T) {
	t.Parallel()
	c := start(t, 5)
	l, fs := c.Lineup()
	apply(t, c.Leader(), &fsm.PutAutopilot{CleanupDeadServers: new(true), MinQuorum: new(uint64(4)), DeadServerLastContactThreshold: new(time.Second)})
	fs[0].Kill()
	fs[1].Kill()
	harness.Await(t, "one of the two dead nodes is taken out", func() bool { return len(c.Leader().Status().Servers) == 4 })
	create(c, l, 0)
	// The second dead server stays, and the leader keeps reporting it as failed.
	harness.Await(t, "the leader knows that the other one is dead", func() bool {
		st, err := l.AutopilotStatus(ctx)
		failed := 0
		for _, s := range st.Servers {
			if s.NodeStatus == "failed" {
				failed++
			}
		}
		return err == nil && failed == 1 && !st.Healthy && st.FailureTolerance == 0
	})
	if n := len(l.Status().Servers); n != 4 {
		t.Fatalf("%d servers, min_quorum is 4", n)
	}
	left := fs[0].Name
	if _, all := serverIDs(l); !strings.Contains(all, left) {
		left = fs[1].Name
	}
	// A new leader has no autopilot state yet.
	harness.Await(t, "a dead node is not taken out at min_quorum", func() bool {
		err := c.Leader().RemoveDeadServer(left)
		if serverCount(l) != 4 {
			t.Fatalf("%d servers, min_quorum is 4: %v", serverCount(l), err)
		}
		return err != nil && strings.Contains(err.Error(), "min_quorum is 4")
	})
	apply(t, c.Leader(), &fsm.PutAutopilot{MinQuorum: new(uint64(3))})
	harness.Await(t, "with a lower minimum it is taken out", func() bool { return serverCount(l) == 3 })
	create(c, l, 0)
}

// TestSlowServersAreNotCleanedUp: a server that exceeded the contact threshold stays if it answers
// the final probe.
func TestSlowServersAreNotCleanedUp(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 4)
	apply(t, c.Leader(), &fsm.PutAutopilot{CleanupDeadServers: new(true), MinQuorum: new(uint64(3)), DeadServerLastContactThreshold: new(time.Nanosecond)})
	l, followers := c.Lineup()
	for _, f := range followers {
		if err := l.RemoveDeadServer(f.Name); err != nil {
			t.Logf("%s: %v", f.Name, err) // leadership was lost
		}
	}
	if serverCount(l) != 4 {
		t.Errorf("%d servers, want all 4", serverCount(l))
	}
}

func serverCount(l *harness.Node) int { return len(l.Status().Servers) }

// TestMinorityRemovesNoServers: a leader in a minority partition removes no server, although the
// others look dead to it.
func TestMinorityRemovesNoServers(t *testing.T) {
	t.Parallel()
	c := start(t, 5)
	apply(t, c.Leader(), &fsm.PutAutopilot{CleanupDeadServers: new(true), MinQuorum: new(uint64(3)), DeadServerLastContactThreshold: new(300 * time.Millisecond)})
	l, fs := c.Lineup()
	c.Partition([]*harness.Node{l, fs[0]}, fs[1:])
	awaitLeaderAmong(t, fs[1:])
	harness.Await(t, "the old leader has given up", func() bool { return !l.Status().IsLeader })
	for _, nd := range []*harness.Node{l, fs[0]} {
		if _, all := serverIDs(nd); len(strings.Fields(all)) != 5 {
			t.Errorf("%s, in the minority, has the servers %q", nd.Name, all)
		}
	}
	harness.Await(t, "the majority takes the minority out, as far as it may", func() bool {
		return serverCount(awaitLeaderAmong(t, fs[1:])) == 3
	})
}

// TestNonVoter: a node that joins without a vote never gets one, serves consistent reads and takes
// writes, also after a restart.
func TestNonVoter(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	reader := c.Add("n4", harness.NonVoter)
	voter := c.Add("n5")
	serves := func() {
		t.Helper()
		awaitTokens(t, c.Leader(), create(c, reader, 0))
		awaitTokens(t, reader, create(c, c.Leader(), 0))
	}
	harness.Await(t, "the non-voter is a member", func() bool {
		_, all := serverIDs(reader)
		return reader.Status().Leader.ID != "" && strings.Contains(all, "n4")
	})
	serves()
	// The other node joined later. Once it is a voter, the first one has had enough time to be
	// promoted.
	harness.Await(t, "the other new node is a voter", func() bool { v, _ := serverIDs(c.Leader()); return strings.Contains(v, voter.Name) })
	harness.Await(t, "the autopilot says the same", func() bool {
		st, err := reader.AutopilotStatus(ctx)
		return err == nil && strings.Join(st.NonVoters, " ") == "n4" && len(st.Voters) == 4
	})
	reader.Kill()
	reader.Start()
	harness.Await(t, "the non-voter is back, healthy, and has no vote", func() bool {
		st, err := c.Leader().AutopilotStatus(ctx)
		for _, s := range st.Servers {
			if s.ID == "n4" && s.Healthy && s.Status == "non-voter" && s.NodeType == "non-voter" && err == nil {
				return true
			}
		}
		return false
	})
	serves()
	harness.Await(t, "a non-voter is not promoted", func() bool {
		err := c.Leader().Promote("n4")
		if err == nil {
			t.Fatal("a non-voter was promoted")
		}
		return strings.Contains(err.Error(), "is a permanent non-voter")
	})
}

// TestStabilization: a new node is promoted only after the stabilization time. A new leader skips
// that wait, so the test retries with another node after an election.
func TestStabilization(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	apply(t, c.Leader(), &fsm.PutAutopilot{ServerStabilizationTime: new(2 * time.Second)})
	for i := 4; i < 10; i++ {
		l := c.Leader()
		term := l.Status().Term
		harness.Await(t, "the autopilot is older than the time", func() bool { return c.Leader().AutopilotAge() > 2*time.Second })
		name := fmt.Sprint("n", i)
		// The last StableSince seen before the promotion.
		since := time.Now()
		c.Add(name)
		harness.Await(t, "the new node is a voter", func() bool {
			st, err := l.AutopilotStatus(ctx)
			if err != nil {
				return false
			}
			for _, s := range st.Servers {
				if s.ID == name && s.Healthy && slices.Contains(st.NonVoters, name) {
					since = s.StableSince
				}
			}
			v, _ := serverIDs(l)
			return slices.Contains(strings.Fields(v), name)
		})
		stable := time.Since(since)
		if st := l.Status(); !st.IsLeader || st.Term != term {
			continue
		}
		if stable < 2*time.Second {
			t.Errorf("promoted when it was stable for %s, want 2s at least", stable)
		}
		return
	}
	t.Fatal("the leader changed again and again")
}
