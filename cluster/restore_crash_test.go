package cluster_test

import (
	"bytes"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/test/harness"
)

// The messages of a leader's log between the steps of a restore.
const (
	restoreBegins  = "restoring a snapshot: it replaces the state of the whole cluster"
	snapshotBegins = "creating new snapshot"    // it is noted as uncommitted
	snapshotStored = "copied to local snapshot" // and not restored
	entriesGo      = "deleting log entries"     // the snapshot is restored
	entriesGone    = "deleted log entries"
	entriesCome    = "writing log entries"
	entriesWritten = "wrote log entries"
	restoreEnds    = "a snapshot was restored"
)

var restoreSteps = []string{restoreBegins, snapshotBegins, snapshotStored, entriesGo, entriesGone, entriesCome, entriesWritten, restoreEnds}

// TestCrashInRestoreOfOneNode: the only node of a cluster starts after a crash at any step of a
// restore, with the state from before or the restored one, and takes writes.
func TestCrashInRestoreOfOneNode(t *testing.T) {
	t.Parallel()
	images := newCrashImages(t, restoreBegins, restoreSteps...)
	c := startWith(t, harness.Options{Nodes: 1, Multiplier: 1, Logged: images.logged})
	n := c.Nodes[0]
	file := saveSnapshot(t, n)
	marker := create(c, n, 0) // the restore removes it
	images.arm(n)
	if _, err := n.RestoreSnapshot(ctx, bytes.NewReader(file), false); err != nil {
		t.Fatal(err)
	}
	restored := false
	for _, image := range images.collect(restoreSteps...) {
		t.Run(image.name, func(t *testing.T) {
			n.Crash(image.dir)
			write(t, c, n)
			restored = restored || image.step == entriesGone
			if got := !tokenExists(t, n, marker); got != restored {
				t.Errorf("the snapshot is restored: %t, want %t", got, restored)
			}
		})
	}
}

// TestCrashInRestoreOfALeader: a leader is partitioned during a restore, and the others elect a new
// one. The former leader ends up as a follower with their state, both without a restart and after a
// crash at each step.
func TestCrashInRestoreOfALeader(t *testing.T) {
	t.Parallel()
	var c *harness.Cluster
	images := newCrashImages(t, restoreBegins, restoreSteps...)
	images.before = func(n *harness.Node, step string) {
		if step == snapshotStored { // no other node has the snapshot yet
			c.Isolate(n)
		}
	}
	c = startWith(t, harness.Options{Nodes: 3, Logged: images.logged})
	file := saveSnapshot(t, c.Nodes[0])
	marker := create(c, c.Nodes[0], 0)
	old, others := c.Lineup()
	images.arm(old)
	if _, err := old.RestoreSnapshot(ctx, bytes.NewReader(file), false); err == nil {
		t.Fatal("a leader without a majority has restored a snapshot")
	}
	// The leader may be deposed before it writes an entry.
	taken := images.collect(restoreBegins, snapshotBegins, snapshotStored, entriesGo, entriesGone)
	rejoins := func(t *testing.T) {
		write(t, c, others[0])
		awaitEqualStates(t, c.Nodes)
		awaitTokens(t, old, marker)
	}
	write(t, c, others[0])
	c.Heal()
	t.Run("no crash", rejoins)
	for _, image := range taken {
		t.Run(image.name, func(t *testing.T) {
			old.Crash(image.dir)
			rejoins(t)
		})
	}
}

// TestLostRestoreOnAFollower: the leader and one follower of five are partitioned after restoring a
// snapshot. Reads there see the previous state. After the partition heals, both adopt the
// majority's state.
func TestLostRestoreOnAFollower(t *testing.T) {
	t.Parallel()
	var c *harness.Cluster
	// the sides of the partition: the leader and the follower, and the others
	var cut atomic.Pointer[[2][]*harness.Node]
	installed := make(chan struct{}, 1)
	c = startWith(t, harness.Options{Nodes: 5, Logged: func(n *harness.Node, message string) {
		switch sides := cut.Load(); {
		case sides == nil:
		case message == snapshotStored && n == sides[0][0]:
			c.Partition(sides[0], sides[1])
		case message == "Installed remote snapshot" && n == sides[0][1]:
			select {
			case installed <- struct{}{}:
			default:
			}
		}
	}})
	file := saveSnapshot(t, c.Nodes[0])
	marker := create(c, c.Nodes[0], 0)
	for reached := false; !reached; {
		leader, others := c.Lineup()
		near := []*harness.Node{leader, others[0]}
		awaitTokens(t, others[0], marker)
		cut.Store(&[2][]*harness.Node{near, others[1:]})
		done := make(chan error, 1)
		go func() {
			_, err := leader.RestoreSnapshot(ctx, bytes.NewReader(file), false)
			done <- err
		}()
		select {
		case <-installed:
			reached = true
			for _, n := range near {
				if !hasToken(n, marker) {
					t.Errorf("%s shows a restored state that is not committed", n.Name)
				}
			}
			<-done
		case err := <-done:
			t.Logf("the leader lost its place before it had sent the snapshot: once more (%v)", err)
		}
		cut.Store(nil)
		write(t, c, others[1])
		c.Heal()
		write(t, c, others[1])
		awaitEqualStates(t, c.Nodes)
		for _, n := range c.Nodes {
			awaitTokens(t, n, marker)
		}
	}
}
