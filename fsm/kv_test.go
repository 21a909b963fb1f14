package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
)

func secretAt(name string) kvstore.SecretPath {
	return kvstore.SecretPath{Mount: "secret/", UUID: "kv", Name: name}
}

// mountKV mounts secret/ unless it exists.
func (b *fixture) mountKV() *fixture {
	if _, ok := b.m.Mounts.Get("secret/"); !ok {
		b.applyEntry(&core.SetClusterVersion{Version: core.ClusterVersion}, &core.EnableMount{Mount: mount.Mount{Path: "secret/", Type: core.SecretsMountType, UUID: "kv", Accessor: "kv"}})
	}
	return b
}

// writeSecret returns a write with the bindings of the next two versions. Each binding repeats the
// low byte of its version.
func (b *fixture) writeSecret(name string) *kvstore.WriteSecret {
	s, exists := kvstore.Of(b.m).Table("kv").Secret(name)
	c := &kvstore.WriteSecret{Caller: b.as(b.root), Path: secretAt(name), Sealed: make([]byte, 261), First: s.Current + 1, Exists: exists}
	for _, n := range countFrom(c.First, 2) {
		c.Bindings = append(c.Bindings, bytes.Repeat([]byte{byte(n)}, kv.BindingBytes)...)
	}
	return c
}

func countFrom(first uint64, n int) (numbers []uint64) {
	for i := range uint64(n) {
		numbers = append(numbers, first+i)
	}
	return numbers
}

func (b *fixture) moveSecrets(from, to string) *kvstore.CopySecrets {
	sum := kvstore.Of(b.m).Table("kv").Summarize(kv.Selection(from))
	return &kvstore.CopySecrets{Caller: b.as(b.root), From: secretAt(from), To: secretAt(to), Content: sum.Content, Bindings: make([]byte, sum.Versions*kv.BindingBytes), Move: true}
}

func (b *fixture) deleteSecrets(folder string) *kvstore.DeleteSecrets {
	return &kvstore.DeleteSecrets{Caller: b.as(b.root), Path: secretAt(folder), Names: kvstore.Of(b.m).Table("kv").Summarize(kv.Selection(folder)).Names}
}

// fillSecrets adds the longest history, "long", and the largest folder that can be moved, "big/".
func (b *fixture) fillSecrets() *fixture {
	t := kv.Table{Config: kv.Settings{MaxVersions: kv.MaxVersions}}
	v := kv.Version{Created: b.at, Sealed: "sealed", Binding: strings.Repeat("b", kv.BindingBytes)}
	for range kv.MaxVersions {
		s, _ := t.Secret("long")
		t = t.AddVersion("long", s, &v)
	}
	v.Sealed = strings.Repeat("s", 320)
	for i := range kv.MaxSelectedRows / 2 {
		t = t.Replace(fmt.Sprint("big/", i), &v)
	}
	kvstore.Of(b.mountKV().m).SetTable("kv", t)
	return b
}

func (b *fixture) wantSecrets(want ...string) {
	b.Helper()
	got := slices.Collect(func(yield func(string) bool) { kvstore.Of(b.m).Table("kv").ListRecursively("", "", yield) })
	if !slices.Equal(got, want) {
		b.Errorf("got the secrets %q, want %q", got, want)
	}
}

func TestRacingWritesKeepTheBindingOfTheirVersion(t *testing.T) {
	b := newFixture(t).mountKV()
	b.mustApply(b.writeSecret("a"))
	racer := b.writeSecret("a")
	rs := b.applyEntry(racer, racer, racer)
	for i, want := range []uint64{2, 3} {
		written, _ := rs[i].WrittenSecret()
		v, _ := kvstore.Of(b.m).Table("kv").Version("a", want)
		if written.Number != want || v.Binding[0] != byte(want) {
			t.Errorf("write %d got version %d with the binding %x, want version %d with its own", i, written.Number, v.Binding, want)
		}
	}
	if !rs[2].Stale {
		t.Errorf("a write without a binding for its version: %+v, want it stale", rs[2])
	}
}

func TestSecretsNeedTheirClusterVersion(t *testing.T) {
	b := newFixture(t)
	b.mustApply(&core.EnableMount{Mount: mount.Mount{Path: "secret/", Type: core.SecretsMountType, UUID: "kv", Accessor: "kv"}})
	b.wantRefused(core.Invalid, "finish the upgrade", b.writeSecret("a"))
	b.wantSecrets()
}

func TestFolderCommandsCoverOnlyWhatWasAuthorized(t *testing.T) {
	b := newFixture(t).mountKV()
	b.mustApply(b.writeSecret("team/a"))
	move, remove := b.moveSecrets("team/", "old/"), b.deleteSecrets("team/")
	b.mustApply(b.writeSecret("team/b"))
	b.wantStale(move)
	b.wantStale(remove)

	move, remove = b.moveSecrets("team/", "old/"), b.deleteSecrets("team/")
	b.mustApply(b.writeSecret("old/b"))
	b.wantRefused(core.Conflict, "secret/old/b", move)
	b.wantSecrets("old/b", "team/a", "team/b")

	b.mustApply(b.writeSecret("team/a")) // a new version changes no right to delete
	b.mustApply(remove)
	b.wantSecrets("old/b")
}

func TestFullBudgetAdmitsWritesThatReplaceAVersion(t *testing.T) {
	b := newBudgetFixture(t, core.MinMemoryBudget)
	b.mountKV().mustApply(&kvstore.ConfigureSecrets{Caller: b.as(b.root), Path: secretAt(""), Settings: kv.SettingsChange{MaxVersions: new(uint32(2))}})
	b.mustApply(b.writeSecret("full"))
	b.mustApply(b.writeSecret("full"))
	b.mustApply(b.writeSecret("short"))
	b.fill(func() core.Command { return b.child(10_000) })
	b.wantRefused(core.Unavailable, "memory budget", b.writeSecret("new"))
	b.wantRefused(core.Unavailable, "memory budget", b.writeSecret("short"))
	b.mustApply(b.writeSecret("full"))
	b.mustApply(&kvstore.DeleteSecret{Caller: b.as(b.root), Path: secretAt("full")})
}

func TestRestoreReportsSecrets(t *testing.T) {
	b := newFixture(t).mountKV()
	b.mustApplyAll([]core.Command{b.writeSecret("changed"), b.writeSecret("deleted"), b.writeSecret("same")})
	restored := b.clone()
	b.mustApplyAll([]core.Command{b.writeSecret("changed"), b.writeSecret("new"), &kvstore.DeleteSecret{Caller: b.as(b.root), Path: secretAt("deleted")}})
	restored.MergeClusterState(b.m)
	c := core.RestoreComparison{Restored: restored.Freeze(), Present: b.m.Freeze()}
	core.FrozenOf[kvstore.frozenSecrets](c.Restored).Compare(&c)
	const want = "[{kv/secret reverts 1 [secret/changed]} {kv/secret returns 1 [secret/deleted]} {kv/secret removed 1 [secret/new]}]"
	if got := fmt.Sprint(c.Changes); got != want {
		t.Errorf("got the changes %s, want %s", got, want)
	}
	b.m = restored
	b.check()
	b.wantSecrets("changed", "deleted", "same")
}

func TestOnlyAnUnusedMountIsReplaced(t *testing.T) {
	b := newFixture(t).mountKV()
	replace := func(path string) core.Command {
		return &kvstore.ReplaceUnusedMount{Unused: "secret/", Enable: core.EnableMount{Mount: mount.Mount{Path: path, Type: "t", UUID: "new", Accessor: "new"}}}
	}
	b.wantRefused(core.Invalid, "secret//", replace("secret//"))
	b.mustApply(b.writeSecret("a"))
	b.wantRefused(core.Invalid, "in use", replace("secret/db/"))
	b.mustApply(&kvstore.DeleteSecret{Caller: b.as(b.root), Path: secretAt("a")})
	b.mustApply(replace("secret/db/"))
}

func TestLaterFieldsOfFolderCommands(t *testing.T) {
	for want, c := range map[string]core.Command{
		"0402":                 &kvstore.DeleteSecrets{Extra: 2},
		"07a20161610261620802": &kvstore.CopySecrets{Writer: &kv.Writer{Accessor: "a", Actor: "b"}, Extra: 2},
	} {
		if _, body, err := registry.EncodeCommand(c); err != nil || !strings.HasSuffix(fmt.Sprintf("%x", body), want) {
			t.Errorf("%T: got %x and %v, want the end %s", c, body, err, want)
		}
	}
}

func TestMoveGrowsOnlyByALongerWriter(t *testing.T) {
	b := newFixture(t).mountKV()
	b.mustApply(b.writeSecret("a/s"))
	for actor, want := range map[string]core.Growth{"": core.NoGrowth, strings.Repeat("w", 128): core.OrdinaryGrowth} {
		move := b.moveSecrets("a/", "b/")
		if move.Writer = (&kv.Writer{Actor: actor}); move.Growth(b.m) != want {
			t.Errorf("a writer of %d bytes: got the growth %v, want %v", len(actor), move.Growth(b.m), want)
		}
	}
}
