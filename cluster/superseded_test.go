package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
	"github.com/tokengrove/grove/test/poll"
)

// rejoinEmpty restarts a node without its data, and returns the former directory once all running nodes
// know the successor.
func rejoinEmpty(t *testing.T, c *harness.Cluster, n *harness.Node) (former string) {
	t.Helper()
	n.Kill()
	former = copyData(t, n)
	n.Wipe()
	n.Start()
	awaitRejoined(t, c, n)
	return former
}

// awaitRejoined waits until the log of each running node has the promotion of n. A barrier does not show that,
// because the leader lists a voter before it has committed the change.
func awaitRejoined(t *testing.T, c *harness.Cluster, n *harness.Node) {
	t.Helper()
	awaitVoter(c, n)
	for _, other := range c.Nodes {
		if !other.Up() {
			continue
		}
		waitForMembership(t, other.Node)
		harness.Await(t, other.Name+" knows the promotion", func() bool {
			voters, _ := serverIDs(other)
			return strings.Contains(voters, n.Name)
		})
	}
}

// awaitSuperseded waits until a node stops because it was told. It must then neither vote nor serve.
func awaitSuperseded(t *testing.T, n *cluster.Node) {
	t.Helper()
	select {
	case err := <-n.Failed():
		if !errors.Is(err, cluster.ErrSuperseded) {
			t.Fatalf("%s stops with %v, want ErrSuperseded", n.ID(), err)
		}
	case <-time.After(poll.Patience):
		t.Fatalf("%s goes on, want it to stop as superseded", n.ID())
	}
	checkError(t, n.CheckHealth(ctx), "superseded")
	if st := n.Status(); st.Initialized {
		checkError(t, n.Vote(), "does not vote")
		checkError(t, n.Leave(ctx), "its successor stays a member")
		if st.StateAge != fsm.UnknownAge {
			t.Errorf("the state is %s old, want it unfit for stale reads", st.StateAge)
		}
	}
}

// restartSuperseded restarts a node once it was told, as the server does.
func restartSuperseded(t *testing.T, n *harness.Node) {
	t.Helper()
	awaitSuperseded(t, n.Node)
	n.Kill()
	n.Start()
}

func hasSetAsideData(n *harness.Node) bool {
	_, err := os.Stat(filepath.Join(n.Dir(), "set-aside", "batch-1", "raft.db"))
	return err == nil
}

// TestFormerDirectoryIsAdmittedAnew: the node needs no new join token. The directory of its successor
// is then superseded in turn.
func TestFormerDirectoryIsAdmittedAnew(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, NoKey: true, Multiplier: 1})
	n := c.Nodes[2]
	n.Kill()
	dir := copyData(t, n)
	n.Wipe()
	n.Start()
	joinToken := c.JoinToken(time.Hour)
	harness.Await(t, "the empty node joins", func() bool {
		return n.Running() || n.Join(ctx, c.Nodes[0].API(), joinToken, false) == nil
	})
	awaitRejoined(t, c, n)
	for range 2 {
		h := create(c, n, 0)
		n.Kill()
		successor := copyData(t, n)
		n.Crash(dir)
		restartSuperseded(t, n)
		awaitRejoined(t, c, n)
		awaitTokens(t, n, h)
		harness.Await(t, "the data that was set aside is deleted", func() bool { return !hasSetAsideData(n) })
		dir = successor
	}
}

// TestFormerDirectoriesFormNoQuorum: most voters have rejoined empty, and all their former directories return
// while the other members are down. Those members start later, and tell them without having a leader.
func TestFormerDirectoriesFormNoQuorum(t *testing.T) {
	t.Parallel()
	for _, voters := range []int{3, 5} {
		t.Run(fmt.Sprint(voters, " voters"), func(t *testing.T) {
			t.Parallel()
			c := startWith(t, harness.Options{Nodes: voters, Multiplier: 1})
			witnesses, returning := c.Nodes[:voters/2], c.Nodes[voters/2:]
			var former []string
			for _, n := range returning {
				former = append(former, rejoinEmpty(t, c, n))
			}
			h := create(c, c.Any(), 0)
			awaitTokens(t, witnesses[0], h)
			for _, n := range c.Nodes {
				n.Kill()
			}
			for i, n := range returning {
				n.Crash(former[i])
			}
			last := len(returning) - 1
			for _, n := range returning[:last] { // the last directory knows of all earlier replacements
				restartSuperseded(t, n)
			}
			for _, n := range witnesses {
				n.Start()
			}
			restartSuperseded(t, returning[last])

			harness.Await(t, "health names the recovery", func() bool {
				p := witnesses[0].Status().Fault
				return p.Cause == fsm.CauseNoQuorum && strings.Contains(p.Reason, "peers.json")
			})
			if st := witnesses[0].Status(); st.CountVoters() != voters {
				t.Errorf("%d voters, want %d", st.CountVoters(), voters)
			}
			for _, n := range returning {
				if p := n.Status().Fault; !strings.Contains(p.Reason, "peers.json") || !hasSetAsideData(n) {
					t.Errorf("%s: %+v, data set aside: %v; want the recovery and the data", n.Name, p, hasSetAsideData(n))
				}
				checkError(t, n.Init(ctx, harness.Genesis("second")), "already initialized")
			}

			survivor, addr := witnesses[0], witnesses[0].Addr()
			for _, n := range witnesses {
				n.Kill()
			}
			writePeers(t, survivor.Dir(), fmt.Sprintf(`[{"id": %q, "address": %q}]`, survivor.Name, addr))
			survivor.Start()
			for _, n := range returning {
				awaitTokens(t, n, h)
			}
		})
	}
}

// TestFormerDirectoryIsToldLater: a former directory and an older copy serve until a member that knows
// can dial them. They cannot dial that member.
func TestFormerDirectoryIsToldLater(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	witness, unaware, n := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	older := cloneOf(t, unaware)
	former := rejoinEmpty(t, c, n)
	c.Isolate(witness)
	n.Kill()
	c.ForgetElections()
	unaware.Crash(older)
	n.Crash(former)
	waitForMembership(t, n.Node)
	c.HealOutbound(witness)
	awaitSuperseded(t, n.Node)
}

// TestFormerDirectoryOfAnEarlierRelease: no credentials list replaced peers. The members know them from
// their logs, and tell them without an election.
func TestFormerDirectoryOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	witness, first, second := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	ofFirst, ofSecond := rejoinEmpty(t, c, first), rejoinEmpty(t, c, second)
	for _, n := range c.Nodes {
		n.Kill()
	}
	for _, dir := range []string{witness.Dir(), ofSecond} {
		credentials, err := pki.Load(dir)
		if err != nil {
			t.Fatal(err)
		}
		credentials.Replaced = nil
		if err := credentials.Save(dir); err != nil {
			t.Fatal(err)
		}
	}
	witness.Start()
	if credentials, err := pki.Load(witness.Dir()); err != nil || len(credentials.Replaced) != 2 {
		t.Fatalf("a member without a leader does not know both replaced directories (error: %v)", err)
	}
	witness.Kill()
	first.Crash(ofFirst)
	second.Crash(ofSecond)
	restartSuperseded(t, first)
	witness.Start()
	awaitSuperseded(t, second.Node)
}

// TestSupersededDataIsDeletedOnlyIfTheLogHasIt: a former directory returns as it was, or after it has
// acknowledged a write on its own.
func TestSupersededDataIsDeletedOnlyIfTheLogHasIt(t *testing.T) {
	t.Parallel()
	for _, ownWrite := range []bool{false, true} {
		t.Run(fmt.Sprint("own write: ", ownWrite), func(t *testing.T) {
			t.Parallel()
			c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
			n := c.Followers()[0]
			addr := n.Addr()
			former := rejoinEmpty(t, c, n)
			if ownWrite {
				writePeers(t, former, fmt.Sprintf(`[{"id": %q, "address": %q}]`, n.Name, addr))
				c.Isolate(n)
				n.Crash(former)
				create(c, n, 0)
				n.Kill()
				c.Heal()
				if err := datadir.MarkSuperseded(n.Dir()); err != nil {
					t.Fatal(err)
				}
				n.Start()
			} else {
				n.Crash(former)
				restartSuperseded(t, n)
			}
			awaitRejoined(t, c, n)
			harness.Await(t, "the node has judged the data", func() bool { return !hasSetAsideData(n) })
			if kept := datadir.Kept(n.Dir()); len(kept) > 0 != ownWrite {
				t.Errorf("kept folders: %v, want one: %v", kept, ownWrite)
			}
		})
	}
}

// TestFormerDirectoryWaitsForItsSuccessor: it returns on another machine while the successor runs.
func TestFormerDirectoryWaitsForItsSuccessor(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	successor := c.Nodes[2]
	cfg := cluster.Config{DataDir: rejoinEmpty(t, c, successor), Join: cluster.Join{Addresses: []string{c.Nodes[0].API()}}}
	n := openNode(t, cfg)
	awaitSuperseded(t, n)
	n.Close()
	n = openNode(t, cfg)
	harness.Await(t, "the node waits", func() bool { return n.Status().Fault.Cause == fsm.CauseDuplicate })
	create(c, successor, 0)
	awaitAddress(c, successor.Name, successor.Addr())
}

// TestFormerDirectoryIsToldAgain covers the returns in which the first link does not settle it.
func TestFormerDirectoryIsToldAgain(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(t *testing.T, c *harness.Cluster, former string){
		"a crash between setting aside and the new incarnation": func(t *testing.T, _ *harness.Cluster, former string) {
			for _, name := range []string{"raft.db", "acknowledged", "wal", "snapshots"} {
				if err := os.RemoveAll(filepath.Join(former, name)); err != nil {
					t.Fatal(err)
				}
			}
		},
		"the authority was rotated since": func(t *testing.T, c *harness.Cluster, _ string) {
			old := currentAuthority(t, c.Any())
			retryChange(t, "the rotation starts", func() error { return c.Any().RotateCA(ctx) })
			waitForRotation(t, c, old)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
			n := c.Nodes[2]
			former := rejoinEmpty(t, c, n)
			prepare(t, c, former)
			n.Crash(former)
			restartSuperseded(t, n)
			awaitRejoined(t, c, n)
		})
	}
}

// TestOriginalIsSupersededByItsCopy: the copy has taken the place, and is silent when the original returns.
// The copy is superseded in turn.
func TestOriginalIsSupersededByItsCopy(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	original := c.Nodes[2]
	original.Kill()
	cfg := cluster.Config{DataDir: copyData(t, original)}
	clone := openNode(t, cfg)
	for _, n := range c.Nodes[:2] {
		harness.Await(t, n.Name+" knows the copy", func() bool { return hasAddress(n.Node, original.Name, clone.Addr()) })
	}
	clone.Close()
	original.Start()
	restartSuperseded(t, original)
	awaitRejoined(t, c, original)
	awaitSuperseded(t, openNode(t, cfg))
}

// TestMovedNodeIsNotSuperseded: the members have recorded an address of the node, but the node has not
// received that entry, and has moved twice since.
func TestMovedNodeIsNotSuperseded(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	n := c.Followers()[0]
	n.Kill()
	recorded := n.Move()
	c.CutInbound(n)
	n.Start()
	for _, other := range survivors(c, n) {
		harness.Await(t, other.ID()+" has the address", func() bool { return hasAddress(other, n.Name, recorded) })
	}
	n.Kill()
	n.Move()
	c.Isolate(n)
	n.Start()
	n.Kill()
	last := n.Move()
	c.Heal()
	n.Start()
	awaitAddress(c, n.Name, last)
	waitForMembership(t, n.Node)
}

// TestAbandonedHistoryIsNotBelieved: an operator has recovered from a former directory. A member of the
// abandoned history returns, and says that this directory was replaced. So does one that was admitted later.
func TestAbandonedHistoryIsNotBelieved(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1})
	abandoned, n := c.Nodes[0], c.Nodes[2]
	addr, abandonedAddr := n.Addr(), abandoned.Addr()
	unknown, unknownAddr := c.Nodes[1], c.Nodes[1].Addr()
	former := rejoinEmpty(t, c, n)
	rejoinEmpty(t, c, unknown)
	for _, n := range c.Nodes {
		n.Kill()
	}
	writePeers(t, former, fmt.Sprintf(`[{"id": %q, "address": %q}]`, n.Name, addr))
	n.Crash(former)
	harness.Await(t, "the other members are forgotten", func() (forgotten bool) {
		n.View(func(m *fsm.Machine) { forgotten = len(m.Membership().Incarnations()) == 1 })
		return forgotten
	})
	abandoned.Start()
	unknown.Start()
	for _, addr := range []string{abandonedAddr, unknownAddr} {
		for _, err := range n.DialAll("", addr) {
			checkError(t, err, "this node was replaced")
		}
	}
	create(c, n, 0)
}
