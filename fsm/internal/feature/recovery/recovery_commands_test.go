package recovery_test

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/policy"
)

func TestRecoveriesOfAllShapesHaveABound(t *testing.T) {
	fsmtest.LargeTest(t)
	for name, largest := range map[string]func(*fsmtest.Fixture) core.Command{
		"tiny secrets":    func(b *fsmtest.Fixture) core.Command { return b.LargestSecretsRecovery(1, 1) },
		"inline versions": func(b *fsmtest.Fixture) core.Command { return b.LargestSecretsRecovery(1000, 100) },
		"large versions":  func(b *fsmtest.Fixture) core.Command { return b.LargestSecretsRecovery(8000, 10) },
		"largest value":   func(b *fsmtest.Fixture) core.Command { return b.LargestSecretsRecovery(kv.MaxValue+100, 1) },
		"tiny entries":    func(b *fsmtest.Fixture) core.Command { return b.LargestMountRecovery(1) },
		"large entries":   func(b *fsmtest.Fixture) core.Command { return b.LargestMountRecovery(8000) },
		"writes": func(b *fsmtest.Fixture) core.Command {
			c := &kvstore.RecoverSecrets{Copy: kvstore.CopySecrets{Caller: b.As(b.Root), To: fsmtest.SecretAt("big/")}}
			b.FillSecrets()
			for i := range recovery.MaxRecoveredBytes / recovery.RecoveredSize(261, recovery.RowsPerRecoveredWrite) {
				c.Writes = append(c.Writes, *b.WriteSecret(fmt.Sprint("big/", i)))
			}
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewFixture(t).MountKV()
			c := largest(b)
			var before, after runtime.MemStats
			runtime.GC()
			runtime.GC() // two collections empty the pools of buffers
			runtime.ReadMemStats(&before)
			r := b.ApplyEntry(c)[0]
			runtime.ReadMemStats(&after)
			allocations, bytes := after.Mallocs-before.Mallocs, after.TotalAlloc-before.TotalAlloc
			t.Logf("%d allocations, %d bytes", allocations, bytes)
			if r.Code != 0 || r.Stale || allocations > fsmtest.MaxWorkAllocations || bytes > fsmtest.MaxWorkBytes {
				t.Errorf("got %+v, want a success within %d allocations and %d bytes", r, fsmtest.MaxWorkAllocations, fsmtest.MaxWorkBytes)
			}
		})
	}
}

func TestRecoverSecretsOverwritesNothing(t *testing.T) {
	b := fsmtest.NewFixture(t).MountKV()
	b.MustApplyAll([]core.Command{b.WriteSecret("a/x"), b.WriteSecret("a/y"), b.WriteSecret("b")})
	past := b.Clone()
	b.WantRefused(core.Conflict, "secret/a/x", b.RecoverSecrets(past, "a/", "a/"))
	b.MustApply(b.DeleteSecrets("a/"))
	c := b.RecoverSecrets(past, "a/", "a/")
	c.Writes = []kvstore.WriteSecret{*b.WriteSecret("b")}
	c.Writes[0].CAS = kvstore.ExpectVersion(0)
	b.WantRefused(core.Invalid, "check-and-set", c)
	b.WantSecrets("b")
	c.Writes[0].CAS = kvstore.ExpectVersion(1)
	b.MustApply(c)
	b.WantSecrets("a/x", "a/y", "b")
	c.Rows = c.Rows[1:]
	c.Writes = nil
	b.WantRefused(core.Invalid, "invalid", c)
}

func TestRecoverPolicyOverwritesOnlyWhatItsProposerSaw(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	c := &recovery.RecoverPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: "p"}}
	b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: "p", Text: "new"}})
	b.WantStale(c)
}

func TestRecoverMount(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	mt := b.EnableLeaseMount("db/")
	b.MustApply(b.Transaction(mt, fsmtest.Put("role/a", "old")))
	id := b.IssueLease(mt, b.Root, "a", "a")
	rw := b.MarkMoment(restore.RewindConfig{Mode: restore.RewindForRecovery})
	b.MustApply(b.Transaction(mt, fsmtest.Put("role/a", "new"), fsmtest.Put("kept/key", "new")))
	b.MustApply(&core.DisableMount{Caller: b.As(b.Root), Path: mt.Path})
	if _, err := rw.Result(); err != nil {
		t.Fatal(err)
	}
	c, _ := recovery.MountRecovery(rw, mt)
	b.SnapshotAndRestore() // the Rewind does not observe the new machine
	c.Enable.Caller = b.As(b.Root)
	b.WantRefused(core.Unavailable, "still being revoked", c)
	b.FinishRevocation(id)
	b.MustApply(c)
	b.WantStorage(mt, "kept/key=new", "role/a=old")
	b.WantLeasesAlive(false, id)
	b.WantRefused(core.Invalid, "already in use", c)
}
