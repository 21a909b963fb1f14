package fsm_test

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// fillTables writes the rows from first to end in each table that clients can fill.
func fillTables(b *fsmtest.Fixture, first, end int, value string) {
	for i := first; i < end; i++ {
		name := fmt.Sprint("n", i)
		(&core.PutPolicy{Policy: policy.Policy{Name: name, Text: value}}).Apply(b.M, nil)
		(&core.PutRole{Role: role.Role{Name: name, PathSuffix: value}}).Apply(b.M, nil)
		b.M.Mounts.Enabled = ordered.Put(b.M.Mounts.Enabled, name, mount.Mount{Path: name, UUID: value}, 0)
		b.M.Mounts.SetStorage(name, storage.Store{}.Put("key", storage.Entry{Value: []byte(value), Version: 1}))
		b.M.ApplyCommand(&failedlogin.RecordLoginFailure{Mount: name, UUID: value, Alias: name})
		if !failedlogin.Of(b.M).HasFailures(value, name) {
			b.Fatalf("the failed login of %s is not recorded", name)
		}
		b.M.Dedup.Answers.Add(idempotency.Record{Caller: fsmtest.NthHash(i), Accessor: token.Accessor(value), At: b.At})
	}
}

func TestFreezeDoesNotCopyTables(t *testing.T) {
	b := fsmtest.NewFixture(t)
	allocated := func() uint64 {
		least := ^uint64(0) // other goroutines may allocate, too
		for range 10 {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			runtime.KeepAlive(b.M.Freeze())
			runtime.ReadMemStats(&after)
			least = min(least, after.TotalAlloc-before.TotalAlloc)
		}
		return least
	}
	fillTables(b, 0, 1, "a")
	few := allocated()
	fillTables(b, 1, 1000, "a")
	if many := allocated(); many > few+256 {
		t.Errorf("Freeze allocates %d bytes with 1,000 rows in each table and %d with one, want about the same", many, few)
	}
}

func TestFrozenTablesDoNotChange(t *testing.T) {
	b := fsmtest.NewFixture(t)
	fillTables(b, 0, 600, "a")
	frozen := b.M.Freeze()
	encode := func() (rows []byte) {
		if err := frozen.Encoded(func(_ core.RowKind, body []byte) error { rows = append(rows, body...); return nil }); err != nil {
			t.Fatal(err)
		}
		return rows
	}
	want := encode()
	fillTables(b, 0, 700, "b")
	if !bytes.Equal(encode(), want) {
		t.Error("later writes have changed the rows of a frozen copy")
	}
}
