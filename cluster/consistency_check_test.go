package cluster_test

import (
	"errors"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

func TestReplicasAreEqual(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	createAll(c, 20, 0)
	for _, n := range c.Nodes {
		r, err := n.CheckReplicas(ctx)
		if err != nil || !r.OK() || len(r.Nodes) != 3 || len(r.Hash) != 64 {
			t.Errorf("checked through %s: %+v, %v", n.Name, r, err)
		}
	}
	f := c.Followers()[0]
	f.Kill()
	r, err := c.Leader().CheckReplicas(ctx)
	if err != nil || r.OK() || r.Hash == "" {
		t.Errorf("with a node down: %+v, %v, want a hash of the others and not ok", r, err)
	}
	f.Start()
	harness.Await(t, "all are ok again", func() bool {
		r, err := f.CheckReplicas(ctx)
		return err == nil && r.OK()
	})
}

func TestAHangingDiskDoesNotPreventTheCheckOfTheOthers(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	sick := c.Followers()[0]
	_, release := sick.StallDisk()
	defer release()
	var r fsm.CheckReport
	harness.Await(t, "a check without the hanging node", func() bool { // an election fails a check
		var err error
		r, err = c.Leader().CheckReplicas(ctx)
		return err == nil && r.Hash != "" && !r.OK()
	})
	for _, n := range r.Nodes {
		if got, want := n.State == fsm.CheckUnreachable, n.ID == sick.Name; got != want {
			t.Errorf("got %+v, want only %s unreachable", n, sick.Name)
		}
	}
}

// TestDivergedReplicaStops: one replica silently loses a token. The next checkpoint stops that
// node, even if it is the leader, and the others continue.
func TestDivergedReplicaStops(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"follower", "leader"} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			c := startWith(t, harness.Options{Nodes: 3, Tune: cluster.Tuning{CheckInterval: 200 * time.Millisecond}})
			create(c, c.Nodes[0], 0)
			bad := c.Leader()
			if who == "follower" {
				bad = c.Followers()[0]
			}
			harness.Await(t, "everything is applied", func() bool { return bad.Barrier(ctx) == nil })
			if _, err := bad.Diverge(); err != nil {
				t.Fatal(err)
			}
			harness.Await(t, "the replica that differs fails", func() bool {
				select {
				case err := <-bad.Failed():
					checkError(t, err, "diverged")
					return true
				default:
					// triggers a check; the outcome is unknown if this node stops
					c.Nodes[0].Propose(ctx, newToken(c, 0))
					return false
				}
			})
			var e *fsm.Error
			if _, err := bad.Propose(ctx, newToken(c, 0)); !errors.As(err, &e) {
				t.Errorf("the replica that differs still serves: %v", err)
			}
			for _, n := range c.Nodes {
				if n != bad {
					create(c, n, 0)
				}
			}
		})
	}
}

// TestCheckNamesDivergedNode: an on-demand check finds the divergence and names the node.
func TestCheckNamesDivergedNode(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	create(c, c.Nodes[0], 0)
	bad := c.Followers()[0]
	waitForMembership(t, bad.Node)
	gone, err := bad.Diverge()
	if err != nil || tokenExists(t, bad, gone) {
		t.Fatalf("nothing is planted: %v", err)
	}
	r, err := c.Leader().CheckReplicas(ctx)
	if err != nil || r.OK() {
		t.Fatalf("%+v, %v", r, err)
	}
	for _, n := range r.Nodes {
		want := fsm.CheckOK
		if n.ID == bad.Name {
			want = fsm.CheckMismatch
		}
		if n.State != want {
			t.Errorf("%s is %s (%s), want %s", n.ID, n.State, n.Error, want)
		}
	}
	if last, err := c.Leader().LastCheck(ctx); err != nil || last.Index != r.Index {
		t.Errorf("the last check: %+v, %v", last, err)
	}
	awaitFailure(t, bad, "diverged")
}

// TestDivergedNodeStaysDown: a supervisor's restart must not let the wrong state serve until the next check.
func TestDivergedNodeStaysDown(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	create(c, c.Nodes[0], 0)
	bad := c.Followers()[0]
	waitForMembership(t, bad.Node)
	gone, err := bad.Diverge()
	if err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "a check with the diverged node", func() bool { // an election fails a check
		_, err := c.Leader().CheckReplicas(ctx)
		return err == nil
	})
	awaitFailure(t, bad, "diverged")
	bad.Kill()
	checkOpenFails(t, cluster.Config{DataDir: bad.Dir()}, "the replica has diverged", "move the data directory aside")

	bad.Wipe()
	bad.Start()
	awaitTokens(t, bad, gone)
}

// TestCopyOfADivergedLeaderIsNoWitness: a returning node gets the leader's snapshot, and restarts.
func TestCopyOfADivergedLeaderIsNoWitness(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Tune: cluster.Tuning{TrailingLogs: 1, CheckInterval: time.Hour}})
	leader, followers := c.Lineup()
	sound, returning := followers[0], followers[1]
	awaitTokens(t, leader, create(c, leader, 0))
	returning.Kill()
	if _, err := leader.Diverge(); err != nil {
		t.Fatal(err)
	}
	for range 5 {
		awaitTokens(t, leader, create(c, leader, 0))
	}
	if err := leader.TakeSnapshot(); err != nil {
		t.Fatal(err)
	}
	returning.Start()
	awaitTokens(t, returning, create(c, sound, 0))
	returning.Kill()
	returning.Start()
	awaitTokens(t, returning, create(c, sound, 0))
	var r fsm.CheckReport
	harness.Await(t, "a check", func() (ok bool) { // an election fails a check
		var err error
		r, err = sound.CheckReplicas(ctx)
		return err == nil
	})
	for _, n := range r.Nodes {
		if r.OK() || n.ID == sound.Name && n.State == fsm.CheckMismatch {
			t.Errorf("got %+v, want a failed check that does not blame %s", r, sound.Name)
		}
	}
}
