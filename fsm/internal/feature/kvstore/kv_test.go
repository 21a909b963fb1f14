package kvstore_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
)

func TestRacingWritesKeepTheBindingOfTheirVersion(t *testing.T) {
	b := fsmtest.NewFixture(t).MountKV()
	b.MustApply(b.WriteSecret("a"))
	racer := b.WriteSecret("a")
	rs := b.ApplyEntry(racer, racer, racer)
	for i, want := range []uint64{2, 3} {
		written, _ := rs[i].WrittenSecret()
		v, _ := kvstore.Of(b.M).Table("kv").Version("a", want)
		if written.Number != want || v.Binding[0] != byte(want) {
			t.Errorf("write %d got version %d with the binding %x, want version %d with its own", i, written.Number, v.Binding, want)
		}
	}
	if !rs[2].Stale {
		t.Errorf("a write without a binding for its version: %+v, want it stale", rs[2])
	}
}

func TestSecretsNeedTheirClusterVersion(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.EnableMount{Mount: mount.Mount{Path: "secret/", Type: core.SecretsMountType, UUID: "kv", Accessor: "kv"}})
	b.WantRefused(core.Invalid, "finish the upgrade", b.WriteSecret("a"))
	b.WantSecrets()
}

func TestFolderCommandsCoverOnlyWhatWasAuthorized(t *testing.T) {
	b := fsmtest.NewFixture(t).MountKV()
	b.MustApply(b.WriteSecret("team/a"))
	move, remove := b.MoveSecrets("team/", "old/"), b.DeleteSecrets("team/")
	b.MustApply(b.WriteSecret("team/b"))
	b.WantStale(move)
	b.WantStale(remove)

	move, remove = b.MoveSecrets("team/", "old/"), b.DeleteSecrets("team/")
	b.MustApply(b.WriteSecret("old/b"))
	b.WantRefused(core.Conflict, "secret/old/b", move)
	b.WantSecrets("old/b", "team/a", "team/b")

	b.MustApply(b.WriteSecret("team/a")) // a new version changes no right to delete
	b.MustApply(remove)
	b.WantSecrets("old/b")
}

func TestFullBudgetAdmitsWritesThatReplaceAVersion(t *testing.T) {
	b := fsmtest.NewBudgetFixture(t, core.MinMemoryBudget)
	b.MountKV().MustApply(&kvstore.ConfigureSecrets{Caller: b.As(b.Root), Path: fsmtest.SecretAt(""), Settings: kv.SettingsChange{MaxVersions: new(uint32(2))}})
	b.MustApply(b.WriteSecret("full"))
	b.MustApply(b.WriteSecret("full"))
	b.MustApply(b.WriteSecret("short"))
	b.Fill(func() core.Command { return b.Child(10_000) })
	b.WantRefused(core.Unavailable, "memory budget", b.WriteSecret("new"))
	b.WantRefused(core.Unavailable, "memory budget", b.WriteSecret("short"))
	b.MustApply(b.WriteSecret("full"))
	b.MustApply(&kvstore.DeleteSecret{Caller: b.As(b.Root), Path: fsmtest.SecretAt("full")})
}

func TestRestoreReportsSecrets(t *testing.T) {
	b := fsmtest.NewFixture(t).MountKV()
	b.MustApplyAll([]core.Command{b.WriteSecret("changed"), b.WriteSecret("deleted"), b.WriteSecret("same")})
	restored := b.Clone()
	b.MustApplyAll([]core.Command{b.WriteSecret("changed"), b.WriteSecret("new"), &kvstore.DeleteSecret{Caller: b.As(b.Root), Path: fsmtest.SecretAt("deleted")}})
	restore.Merge(restored, b.M, core.Way{})
	c := core.RestoreComparison{Restored: restored.Freeze(), Present: b.M.Freeze()}
	core.FrozenOf[kvstore.FrozenSecrets](c.Restored).Compare(&c)
	const want = "[{kv/secret reverts 1 [secret/changed]} {kv/secret returns 1 [secret/deleted]} {kv/secret removed 1 [secret/new]}]"
	if got := fmt.Sprint(c.Changes); got != want {
		t.Errorf("got the changes %s, want %s", got, want)
	}
	b.M = restored
	b.Check()
	b.WantSecrets("changed", "deleted", "same")
}

func TestOnlyAnUnusedMountIsReplaced(t *testing.T) {
	b := fsmtest.NewFixture(t).MountKV()
	replace := func(path string) core.Command {
		return &kvstore.ReplaceUnusedMount{Unused: "secret/", Enable: core.EnableMount{Mount: mount.Mount{Path: path, Type: "t", UUID: "new", Accessor: "new"}}}
	}
	b.WantRefused(core.Invalid, "secret//", replace("secret//"))
	b.MustApply(b.WriteSecret("a"))
	b.WantRefused(core.Invalid, "in use", replace("secret/db/"))
	b.MustApply(&kvstore.DeleteSecret{Caller: b.As(b.Root), Path: fsmtest.SecretAt("a")})
	b.MustApply(replace("secret/db/"))
}

func TestLaterFieldsOfFolderCommands(t *testing.T) {
	for want, c := range map[string]core.Command{
		"0402":                 &kvstore.DeleteSecrets{Extra: 2},
		"07a20161610261620802": &kvstore.CopySecrets{Writer: &kv.Writer{Accessor: "a", Actor: "b"}, Extra: 2},
	} {
		if _, body, err := fsmtest.Registry.EncodeCommand(c); err != nil || !strings.HasSuffix(fmt.Sprintf("%x", body), want) {
			t.Errorf("%T: got %x and %v, want the end %s", c, body, err, want)
		}
	}
}

func TestMoveGrowsOnlyByALongerWriter(t *testing.T) {
	b := fsmtest.NewFixture(t).MountKV()
	b.MustApply(b.WriteSecret("a/s"))
	for actor, want := range map[string]core.Growth{"": core.NoGrowth, strings.Repeat("w", 128): core.OrdinaryGrowth} {
		move := b.MoveSecrets("a/", "b/")
		if move.Writer = (&kv.Writer{Actor: actor}); move.Growth(b.M) != want {
			t.Errorf("a writer of %d bytes: got the growth %v, want %v", len(actor), move.Growth(b.M), want)
		}
	}
}
