package fsm

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/keyring"
)

// portable returns the encoded rows of Frozen.Portable for m.
func portable(t *testing.T, m *core.Machine) []byte {
	t.Helper()
	var out bytes.Buffer
	if err := m.Freeze().Portable().Encoded(func(k core.RowKind, body []byte) error {
		out.WriteByte(byte(k))
		out.Write(body)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// TestMergeFromLongerLog restores a snapshot whose versions exceed the cluster's log index. The
// content must be unchanged, and later writes must get newer versions.
func TestMergeFromLongerLog(t *testing.T) {
	now, b := newFixture(t), newFixture(t)
	now.mustApply(&core.Tick{})
	b.index = 1000
	mt := b.enableAuthMount("a")
	b.mustApply(b.transaction(mt, put("users/amy", "1"), put("users/bob", "1")))
	b.writeCubbyhole(b.root, "x", "y")
	w := b.wrap(nil)
	b.mustApply(w)
	made := b.mustApply(b.once(1, b.createCommand(b.root, nil)))
	before := portable(t, b.m)

	b.m.MergeClusterState(now.m)
	b.index = now.index
	b.check()
	if !bytes.Equal(portable(t, b.m), before) {
		t.Error("the merge changed the portable state")
	}
	b.snapshotAndRestore()
	b.wantStorage(mt, "users/amy=1", "users/bob=1")
	b.wantCubbyhole(b.root, "x=y")
	b.wantWrapped(w.Hash, true)
	if a, ok := b.m.Dedup.Answer(b.root, idempotency.Key{1}, b.at); !ok || a.Result.Index != b.index || !reflect.DeepEqual(a.Result.Token, made.Token) {
		t.Errorf("the remembered answer is %+v, %v, want it at index %d: its client may wait for that", a.Result, ok, b.index)
	}
	read := b.login(mt, "amy")
	read.Reads = []core.Read{{Key: "users/amy", Version: b.m.Mounts.Storage(mt.UUID).Find("users/amy").Version}}
	late := *read
	b.mustApply(read)
	b.mustApply(b.transaction(mt, put("users/amy", "2")))
	b.wantStale(&late)
	b.writeCubbyhole(b.root, "x", "z")
	b.mustApply(&wrapping.Unwrap{Caller: b.as(b.root), Token: w.Hash})
}

// TestMergeOlderSnapshot checks that storage entries keep their versions in the same cluster, so
// that a read of a newer value is stale.
func TestMergeOlderSnapshot(t *testing.T) {
	b := newFixture(t)
	mt := b.enableAuthMount("a")
	b.mustApply(b.transaction(mt, put("k", "old")))
	past, old := b.clone(), b.m.Mounts.Storage(mt.UUID).Find("k")
	b.mustApply(b.transaction(mt, put("k", "new")))
	late := b.transaction(mt)
	late.Reads = []core.Read{{Key: "k", Version: b.m.Mounts.Storage(mt.UUID).Find("k").Version}}
	past.MergeClusterState(b.m)
	b.m = past
	if got := b.m.Mounts.Storage(mt.UUID).Find("k"); !reflect.DeepEqual(got, old) {
		t.Errorf("the entry is %+v, want %+v", got, old)
	}
	b.wantStale(late)
	late.Caller.Epoch = b.m.Epoch()
	b.wantStale(late)
	b.wantStorage(mt, "k=old")
}

// TestCountUnrevocableLeases checks that leases count as unrevocable if the snapshot lacks their
// keys.
func TestCountUnrevocableLeases(t *testing.T) {
	now, other := newFixture(t), newFixture(t)
	key := func(cluster string, term uint32) keyring.Key {
		return keyring.Key{Term: term, Cluster: cluster, Seal: keyring.SealID{1}, Sealed: []byte(cluster)}
	}
	now.m.Keys.Ring, other.m.Keys.Ring = now.m.Keys.Ring.With(key("now", 1)), other.m.Keys.Ring.With(key("other", 1))
	now.issueLease(now.enableLeaseMount("hook/"), now.root, "leases/1", "")
	now.m.Meta.Cluster.ClusterID = "now"
	if n := leases.CountUnrevocableLeases(other.m, now.m); n != 1 {
		t.Errorf("%d leases are unrevocable, want 1", n)
	}
	if n := leases.CountUnrevocableLeases(now.clone(), now.m); n != 0 {
		t.Errorf("%d leases are unrevocable by a snapshot of the cluster itself", n)
	}
	now.m.Keys.Ring = other.m.Keys.Ring // as after an earlier restore
	if n := leases.CountUnrevocableLeases(other.m, now.m); n != 0 {
		t.Errorf("%d leases are unrevocable by a snapshot with the same keys", n)
	}
}
