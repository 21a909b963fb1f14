package cluster_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

// configurationBegins is the leader's log message before a configuration change.
const configurationBegins = "updating configuration"

// memberCrash crashes a node at one step of a membership change.
type memberCrash struct {
	crashPoint
	changing     *harness.Node // the fourth node: it joins, moves and leaves
	who          string        // selects the node that crashes
	acknowledged []token.Hash
}

// victim is the node that crashes next.
func (m *memberCrash) victim() *harness.Node {
	for m.Leader() == m.changing {
		m.HandOver()
	}
	leader, others := m.Lineup()
	switch m.who {
	case "the leader":
		return leader
	case "another voter":
		return others[0]
	}
	return m.changing
}

// other is a node that neither crashes nor changes.
func (m *memberCrash) other(than *harness.Node) *harness.Node {
	return m.Nodes[slices.IndexFunc(m.Nodes, func(n *harness.Node) bool { return n != than && n != m.changing })]
}

// during starts a change and crashes a node at one step. A step is a log message: the leader's
// configurationBegins, or one of the victim. The victim restarts after the others have acknowledged
// another write.
func (m *memberCrash) during(crashes *harness.Node, step int, begin func()) {
	m.Helper()
	other := m.other(crashes)
	m.acknowledged = append(m.acknowledged, write(m.T, m.Cluster, other))
	begun := false
	m.arm(crashes, func(n *harness.Node, message string) bool {
		switch {
		case message == configurationBegins, message == "initial configuration" && n == crashes:
			begun = true
		case !begun || n != crashes || message != entriesWritten:
			return false
		}
		step--
		return step == 0
	})
	begin()
	image := m.crashed()
	m.acknowledged = append(m.acknowledged, write(m.T, m.Cluster, other))
	crashes.Crash(image)
	m.Heal()
}

// checkWrites checks that there are no other voters than these nodes, that all have the same state
// with all acknowledged tokens, and that all take writes.
func (m *memberCrash) checkWrites(members []*harness.Node) {
	m.Helper()
	m.AwaitVoters(len(members))
	for _, n := range members {
		m.acknowledged = append(m.acknowledged, write(m.T, m.Cluster, n))
	}
	awaitEqualStates(m.T, members)
	awaitTokens(m.T, members[0], m.acknowledged...)
}

func (m *memberCrash) moves(step int) {
	m.during(m.victim(), step, func() {
		m.changing.Kill()
		m.changing.Move()
		m.changing.Start()
	})
	m.checkWrites(m.Nodes)
}

// leaves removes a node. Step 0 means no crash.
func (m *memberCrash) leaves(gone *harness.Node, step int) {
	if step > 0 {
		n := m.victim()
		by := m.other(n).Node
		m.during(n, step, func() { go by.RemovePeer(ctx, gone.Name) })
	}
	members := slices.DeleteFunc(slices.Clone(m.Nodes), func(n *harness.Node) bool { return n == gone })
	harness.Await(m, gone.Name+" is taken out", func() bool {
		for _, n := range members {
			if _, all := serverIDs(n); strings.Contains(all, gone.Name) {
				n.RemovePeer(ctx, gone.Name) // retried: the first outcome is unknown
				return false
			}
		}
		return true
	})
	gone.Kill()
	m.checkWrites(members)
}

func (m *memberCrash) joins(step int) {
	m.changing.Wipe()
	m.during(m.victim(), step, m.changing.Start)
	m.checkWrites(m.Nodes)
}

// TestCrashInAChangeOfMembers: a node moves, is removed, rejoins empty and is promoted. The leader,
// another voter or the node itself crashes at each step. The change still completes, and the
// crashed node recovers.
func TestCrashInAChangeOfMembers(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"the leader", "another voter", "the node itself"} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			m := &memberCrash{crashPoint: crashPoint{T: t}, who: who}
			m.Cluster = startWith(t, harness.Options{Nodes: 3, Multiplier: 1, Logged: m.logged})
			m.changing = m.Add("n4")
			m.AwaitVoters(4)
			for step := 1; step <= 2; step++ {
				m.moves(step)
				if who == "the node itself" {
					m.leaves(m.changing, 1) // it may never receive its removal entry
				} else {
					m.leaves(m.changing, step)
				}
				m.joins(step)
			}
			// the node gets its vote; step 3 changes no configuration
			for step := 4; step <= 5; step++ {
				m.leaves(m.changing, 0)
				m.joins(step)
			}
			if who == "the leader" {
				m.leaves(m.victim(), 2)
			}
		})
	}
}
