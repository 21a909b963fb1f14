package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/snapshot"
	"github.com/tokengrove/grove/test/harness"
)

// saveSnapshot takes a snapshot through n.
func saveSnapshot(t *testing.T, n *harness.Node) []byte {
	t.Helper()
	image, err := n.SaveSnapshot(ctx)
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := image.Write(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// stateDigest hashes the part of the state that a restore replaces.
func stateDigest(t *testing.T, m *fsm.Machine) [32]byte {
	t.Helper()
	d, err := snapshot.Digest(m.Freeze().Portable())
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func nodeDigest(t *testing.T, n *harness.Node) (d [32]byte) {
	t.Helper()
	n.View(func(m *fsm.Machine) { d = stateDigest(t, m) })
	return d
}

// tokenExists reads linearizably, and waits for a leader if necessary.
func tokenExists(t *testing.T, n *harness.Node, h token.Hash) bool {
	t.Helper()
	waitForMembership(t, n.Node)
	return hasToken(n, h)
}

// TestRestore: a restore through any node replaces the state on all nodes. Tokens revoked since the
// snapshot stay revoked, unless the request revives them. The report then counts them.
func TestRestore(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	kept, revoked := create(c, c.Nodes[0], 0), create(c, c.Nodes[1], 0)
	file := saveSnapshot(t, c.Followers()[0])
	after := create(c, c.Nodes[2], 0)
	revoke(c, c.Nodes[0], revoked)
	back, err := c.Followers()[1].RestoreSnapshot(ctx, bytes.NewReader(file), false)
	if err != nil {
		t.Fatal(err)
	}
	if !back.KeepsEnded || back.Tokens != 2 || back.Returned != 0 || back.Lost != 1 || back.StoreEpoch != 1 {
		t.Errorf("restored %+v, want 2 tokens of which none returned, 1 lost, store epoch 1", back)
	}
	for _, n := range c.Nodes {
		if !tokenExists(t, n, kept) || tokenExists(t, n, revoked) {
			t.Errorf("%s has lost the live token, or has the revoked one", n.Name)
		}
	}
	back, err = c.Followers()[1].RestoreSnapshotWith(ctx, bytes.NewReader(file), fsm.RestoreOptions{ReviveCredentials: true})
	if err != nil {
		t.Fatal(err)
	}
	if back.KeepsEnded || back.Tokens != 3 || back.Returned != 1 || back.StoreEpoch != 2 {
		t.Errorf("restored %+v, want 3 tokens of which 1 returned, store epoch 2", back)
	}
	m, err := snapshot.Read(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		if !tokenExists(t, n, kept) || !tokenExists(t, n, revoked) || tokenExists(t, n, after) || nodeDigest(t, n) != stateDigest(t, m) {
			t.Errorf("%s has another content than the snapshot", n.Name)
		}
		n.View(func(m *fsm.Machine) {
			if len(m.Membership().All()) != 3 || m.Maintenance().LastRestore().StoreEpoch != 2 || m.Check() != nil {
				t.Errorf("%s: members %v, lineage %+v, check %v", n.Name, m.Membership().All(), m.Maintenance().LastRestore(), m.Check())
			}
		})
	}
	for _, n := range c.Nodes {
		cmd := newToken(c, 0)
		n.View(func(m *fsm.Machine) { cmd.Caller.Epoch = m.Epoch() })
		apply(t, n, cmd)
		old := newToken(c, 0)
		if r, err := n.Propose(ctx, old); err != nil || !r.Stale {
			t.Errorf("a decision from before the restore: %+v, %v, want stale", r, err)
		}
	}
	f := c.Followers()[0]
	f.Kill()
	f.Start()
	awaitTokens(t, f, revoked)
}

// TestRestoreElsewhere: a snapshot of another cluster requires force. All its data is restored, and
// the cluster keeps its identity.
func TestRestoreElsewhere(t *testing.T) {
	t.Parallel()
	a := start(t, 1)
	b := startSteady(t, 3)
	h := create(a, a.Nodes[0], 0)
	file := saveSnapshot(t, a.Nodes[0])
	if _, err := b.Nodes[1].RestoreSnapshot(ctx, bytes.NewReader(file), false); !isRefusal(err, fsm.Invalid, "force") {
		t.Fatalf("of another cluster: %v, want Invalid, and how to force it", err)
	}
	var before fsm.ClusterIdentity
	b.Nodes[0].View(func(m *fsm.Machine) { before = m.ClusterIdentity() })
	if _, err := b.Nodes[1].RestoreSnapshot(ctx, bytes.NewReader(file), true); err != nil {
		t.Fatal(err)
	}
	for _, n := range b.Nodes {
		awaitTokens(t, n, h)
		n.View(func(m *fsm.Machine) {
			if m.ClusterIdentity().ClusterID != before.ClusterID || len(m.Membership().All()) != 3 {
				t.Errorf("%s became %v with members %v", n.Name, m.ClusterIdentity(), m.Membership().All())
			}
		})
		if nodeDigest(t, n) != nodeDigest(t, a.Nodes[0]) {
			t.Errorf("%s has another content than the cluster that was saved", n.Name)
		}
	}
	b.Add("n4") // nodes can still join
	b.AwaitVoters(4)
}

// TestRestoreElsewhereOrphansNoLease: a restore is refused if its keys would make existing leases
// impossible to revoke.
func TestRestoreElsewhereOrphansNoLease(t *testing.T) {
	t.Parallel()
	a, b := start(t, 1), start(t, 1)
	file, n := saveSnapshot(t, a.Nodes[0]), b.Nodes[0]
	do := func(make func(fsm.Caller) fsm.Command) {
		t.Helper()
		by := fsm.Caller{Token: b.Root}
		n.View(func(m *fsm.Machine) { by.Epoch = m.Epoch() })
		apply(t, n, make(by))
	}
	do(func(by fsm.Caller) fsm.Command {
		return &fsm.EnableMount{Caller: by, Mount: mount.Mount{Path: "hook/", Type: "webhook", UUID: "u", Accessor: "hook"}}
	})
	do(func(by fsm.Caller) fsm.Command {
		return &fsm.IssueLease{
			Step:  fsm.Transact{Caller: by, Mount: "hook/", UUID: "u"},
			Draft: fsm.LeaseDraft{ID: "hook/leases/1", TTL: time.Hour, MaxTTL: time.Hour},
		}
	})
	if _, err := n.RestoreSnapshot(ctx, bytes.NewReader(file), true); !isRefusal(err, fsm.Invalid, "leases of this cluster (1)") {
		t.Fatalf("with an open lease: %v, want Invalid", err)
	}
	do(func(by fsm.Caller) fsm.Command { return &fsm.RevokeLease{Caller: by, ID: "hook/leases/1"} })
	do(func(fsm.Caller) fsm.Command { return &fsm.FinishRevocation{ID: "hook/leases/1", Turn: 1} })
	if _, err := n.RestoreSnapshot(ctx, bytes.NewReader(file), true); err != nil {
		t.Error(err)
	}
}

// TestNothingOfAWrongFileIsRestored: leader and follower refuse a truncated, corrupted, padded or
// interrupted upload, and nothing changes.
func TestNothingOfAWrongFileIsRestored(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	file := saveSnapshot(t, c.Nodes[0])
	h := create(c, c.Nodes[0], 0)
	flipped := bytes.Clone(file)
	flipped[len(flipped)/2] ^= 1
	for _, n := range []*harness.Node{c.Leader(), c.Followers()[0]} {
		for name, r := range map[string]io.Reader{
			"cut":     bytes.NewReader(file[:len(file)-1]),
			"flipped": bytes.NewReader(flipped),
			"padded":  bytes.NewReader(append(bytes.Clone(file), 0)),
			"empty":   bytes.NewReader(nil),
			"broken":  io.MultiReader(bytes.NewReader(file), iotest.ErrReader(errors.New("connection reset"))),
		} {
			if _, err := n.RestoreSnapshot(ctx, r, true); !isRefusal(err, fsm.Invalid, "") {
				t.Errorf("%s through %s: %v, want Invalid", name, n.Name, err)
			}
		}
	}
	for _, n := range c.Nodes {
		awaitTokens(t, n, h)
	}
}

// TestRestoreUnderLoad: during a restore, all clients see the old state and then the new one, or
// get an error that guarantees no effect.
func TestRestoreUnderLoad(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	file := saveSnapshot(t, c.Nodes[0])
	marker := create(c, c.Nodes[0], 0) // alive before, gone after
	clients := newLoad(t)
	var gone atomic.Bool // a reader saw the marker gone
	for _, n := range c.Nodes {
		clients.repeat(func() error {
			sawGone := gone.Load()
			ok, err := lookup(n, marker)
			switch {
			case isRefusal(err, fsm.Unavailable, ""):
				return nil
			case ok && sawGone:
				t.Errorf("%s shows the state from before after somebody saw the one from after", n.Name)
			case err == nil && !ok:
				gone.Store(true)
			}
			return err
		})
		clients.repeat(func() error {
			cmd := newToken(c, 0)
			n.View(func(m *fsm.Machine) { cmd.Caller.Epoch = m.Epoch() })
			res, err := n.Propose(ctx, cmd)
			if isRefusal(err, fsm.Unavailable, "") {
				return nil
			}
			return errors.Join(err, res.Err())
		})
	}
	for i := range 3 {
		if _, err := c.Nodes[i].RestoreSnapshot(ctx, bytes.NewReader(file), false); err != nil {
			t.Errorf("restore %d: %v", i, err)
		}
	}
	if tokenExists(t, c.Nodes[0], marker) {
		t.Error("the marker is still there")
	}
	clients.stop()
	awaitEqualStates(t, c.Nodes)
}

// TestRestoreWhileMembersChange: a restore blocks configuration changes. A configuration entry
// after the frozen state would make the replicas ignore the snapshot.
func TestRestoreWhileMembersChange(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	file := saveSnapshot(t, c.Nodes[0])
	leader, others := c.Lineup()
	changes := newLoad(t) // it pauses, so that most restores begin between two changes
	changes.repeat(func() error { return leader.DemoteAndPromote(others[0].ID()) })
	for range 10 {
		cmd := newToken(c, 0)
		leader.View(func(m *fsm.Machine) { cmd.Caller.Epoch = m.Epoch() })
		apply(t, leader, cmd)
		if _, err := leader.RestoreSnapshot(ctx, bytes.NewReader(file), false); err != nil {
			t.Errorf("restore: %v", err)
		} else if tokenExists(t, leader, cmd.Token.Hash) {
			t.Error("the restore is said to be done, and the state is that from before")
		}
	}
	changes.stop()
	awaitEqualStates(t, c.Nodes)
}

// TestRestoreOfAnEarlierTerm: a state that was frozen before an election is refused.
func TestRestoreOfAnEarlierTerm(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	file := saveSnapshot(t, c.Nodes[0])
	h := create(c, c.Nodes[0], 0)
	checkError(t, c.Leader().RestoreLate(file), "election")
	create(c, c.Nodes[1], 0)
	for _, n := range c.Nodes {
		awaitTokens(t, n, h)
	}
}

// TestUnwrittenSnapshotReleasesItsPlace: an export that is never written blocks later saves only
// until its context ends.
func TestUnwrittenSnapshotReleasesItsPlace(t *testing.T) {
	t.Parallel()
	n := start(t, 1).Nodes[0]
	asking, leave := context.WithCancel(ctx)
	defer leave()
	for range 2 {
		if _, err := n.SaveSnapshot(asking); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := n.SaveSnapshot(ctx); !isRefusal(err, fsm.Unavailable, "") {
		t.Fatalf("a third snapshot at once: %v, want Unavailable", err)
	}
	leave()
	harness.Await(t, "a snapshot is saved again", func() bool {
		image, err := n.SaveSnapshot(ctx)
		return err == nil && image.Write(io.Discard) == nil
	})
}

// TestRestoreDoesNotWaitForABusyLeader: a restore that began minutes later would erase the writes of that time,
// perhaps after its client has left.
func TestRestoreDoesNotWaitForABusyLeader(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 1)
	n := c.Nodes[0]
	file := saveSnapshot(t, n)
	later := create(c, n, 0)
	defer n.HoldTransferLock()()
	patient, cancel := context.WithTimeout(ctx, 3*rpc.RequestTimeout)
	defer cancel()
	_, err := n.RestoreSnapshot(patient, bytes.NewReader(file), false)
	if e, ok := errors.AsType[*fsm.Error](err); !ok || e.Code != fsm.Unavailable || patient.Err() != nil {
		t.Errorf("got %v with a context of %v, want that the node gives up by itself", err, patient.Err())
	}
	if !tokenExists(t, n, later) {
		t.Error("a later token is gone")
	}
}

// TestRestoreOfLostWrites: a cluster that has started from an old disk and used the log indexes again does not take
// the tokens of the lost writes for revoked ones.
func TestRestoreOfLostWrites(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 1)
	n := c.Nodes[0]
	n.Kill()
	older := copyData(t, n)
	n.Start()
	awaitTokens(t, n)
	lost := create(c, n, 0)
	file := saveSnapshot(t, n)
	saved, err := snapshot.Read(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	n.Crash(older)
	awaitTokens(t, n)
	for passed := false; !passed; {
		create(c, n, 0)
		n.View(func(m *fsm.Machine) { passed = m.Index() > saved.Index() })
	}
	report, err := n.RestoreSnapshot(ctx, bytes.NewReader(file), false)
	if err != nil || report.KeepsEnded || !tokenExists(t, n, lost) {
		t.Errorf("got %+v and %v, want a restore that brings the lost token back", report, err)
	}
}
