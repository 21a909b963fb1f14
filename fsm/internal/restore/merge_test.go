package restore_test

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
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
	now, b := fsmtest.NewFixture(t), fsmtest.NewFixture(t)
	now.MustApply(&core.Tick{})
	b.Index = 1000
	mt := b.EnableAuthMount("a")
	b.MustApply(b.Transaction(mt, fsmtest.Put("users/amy", "1"), fsmtest.Put("users/bob", "1")))
	b.WriteCubbyhole(b.Root, "x", "y")
	w := b.Wrap(nil)
	b.MustApply(w)
	made := b.MustApply(b.Once(1, b.CreateCommand(b.Root, nil)))
	before := portable(t, b.M)

	restore.Merge(b.M, now.M, core.Way{})
	b.Index = now.Index
	b.Check()
	if !bytes.Equal(portable(t, b.M), before) {
		t.Error("the merge changed the portable state")
	}
	b.SnapshotAndRestore()
	b.WantStorage(mt, "users/amy=1", "users/bob=1")
	b.WantCubbyhole(b.Root, "x=y")
	b.WantWrapped(w.Hash, true)
	if a, ok := b.M.Dedup.Answer(b.Root, idempotency.Key{1}, b.At); !ok || a.Result.Index != b.Index || !reflect.DeepEqual(a.Result.Token, made.Token) {
		t.Errorf("the remembered answer is %+v, %v, want it at index %d: its client may wait for that", a.Result, ok, b.Index)
	}
	read := b.Login(mt, "amy")
	read.Reads = []core.Read{{Key: "users/amy", Version: b.M.Mounts.Storage(mt.UUID).Find("users/amy").Version}}
	late := *read
	b.MustApply(read)
	b.MustApply(b.Transaction(mt, fsmtest.Put("users/amy", "2")))
	b.WantStale(&late)
	b.WriteCubbyhole(b.Root, "x", "z")
	b.MustApply(&wrapping.Unwrap{Caller: b.As(b.Root), Token: w.Hash})
}

// TestMergeOlderSnapshot checks that storage entries keep their versions in the same cluster, so
// that a read of a newer value is stale.
func TestMergeOlderSnapshot(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableAuthMount("a")
	b.MustApply(b.Transaction(mt, fsmtest.Put("k", "old")))
	past, old := b.Clone(), b.M.Mounts.Storage(mt.UUID).Find("k")
	b.MustApply(b.Transaction(mt, fsmtest.Put("k", "new")))
	late := b.Transaction(mt)
	late.Reads = []core.Read{{Key: "k", Version: b.M.Mounts.Storage(mt.UUID).Find("k").Version}}
	restore.Merge(past, b.M, core.Way{})
	b.M = past
	if got := b.M.Mounts.Storage(mt.UUID).Find("k"); !reflect.DeepEqual(got, old) {
		t.Errorf("the entry is %+v, want %+v", got, old)
	}
	b.WantStale(late)
	late.Caller.Epoch = b.M.Epoch()
	b.WantStale(late)
	b.WantStorage(mt, "k=old")
}
