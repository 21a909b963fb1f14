package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
)

func secretAt(name string) SecretPath { return SecretPath{Mount: "secret/", UUID: "kv", Name: name} }

// mountKV mounts secret/ unless it exists.
func (b *fixture) mountKV() *fixture {
	if _, ok := b.m.mounts.Get("secret/"); !ok {
		b.applyEntry(&SetClusterVersion{Version: ClusterVersion}, &EnableMount{Mount: mount.Mount{Path: "secret/", Type: SecretsMountType, UUID: "kv", Accessor: "kv"}})
	}
	return b
}

// writeSecret returns a write with the bindings of the next two versions. Each binding repeats the
// low byte of its version.
func (b *fixture) writeSecret(name string) *WriteSecret {
	s, exists := b.m.secrets.Table("kv").Secret(name)
	c := &WriteSecret{Caller: b.as(b.root), Path: secretAt(name), Sealed: make([]byte, 261), First: s.Current + 1, Exists: exists}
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

func (b *fixture) moveSecrets(from, to string) *CopySecrets {
	sum := b.m.secrets.Table("kv").Summarize(kv.Selection(from))
	return &CopySecrets{Caller: b.as(b.root), From: secretAt(from), To: secretAt(to), Content: sum.Content, Bindings: make([]byte, sum.Versions*kv.BindingBytes), Move: true}
}

func (b *fixture) deleteSecrets(folder string) *DeleteSecrets {
	return &DeleteSecrets{Caller: b.as(b.root), Path: secretAt(folder), Names: b.m.secrets.Table("kv").Summarize(kv.Selection(folder)).Names}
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
	b.mountKV().m.secrets.setTable("kv", t)
	return b
}

func (b *fixture) wantSecrets(want ...string) {
	b.Helper()
	got := slices.Collect(func(yield func(string) bool) { b.m.secrets.Table("kv").ListRecursively("", "", yield) })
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
		v, _ := b.m.secrets.Table("kv").Version("a", want)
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
	b.mustApply(&EnableMount{Mount: mount.Mount{Path: "secret/", Type: SecretsMountType, UUID: "kv", Accessor: "kv"}})
	b.wantRefused(Invalid, "finish the upgrade", b.writeSecret("a"))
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
	b.wantRefused(Conflict, "secret/old/b", move)
	b.wantSecrets("old/b", "team/a", "team/b")

	b.mustApply(b.writeSecret("team/a")) // a new version changes no right to delete
	b.mustApply(remove)
	b.wantSecrets("old/b")
}

func TestFullBudgetAdmitsWritesThatReplaceAVersion(t *testing.T) {
	b := newBudgetFixture(t, MinMemoryBudget)
	b.mountKV().mustApply(&ConfigureSecrets{Caller: b.as(b.root), Path: secretAt(""), Settings: kv.SettingsChange{MaxVersions: new(uint32(2))}})
	b.mustApply(b.writeSecret("full"))
	b.mustApply(b.writeSecret("full"))
	b.mustApply(b.writeSecret("short"))
	b.fill(func() Command { return b.child(10_000) })
	b.wantRefused(Unavailable, "memory budget", b.writeSecret("new"))
	b.wantRefused(Unavailable, "memory budget", b.writeSecret("short"))
	b.mustApply(b.writeSecret("full"))
	b.mustApply(&DeleteSecret{Caller: b.as(b.root), Path: secretAt("full")})
}

func TestRestoreReportsSecrets(t *testing.T) {
	b := newFixture(t).mountKV()
	b.mustApplyAll([]Command{b.writeSecret("changed"), b.writeSecret("deleted"), b.writeSecret("same")})
	restored := b.clone()
	b.mustApplyAll([]Command{b.writeSecret("changed"), b.writeSecret("new"), &DeleteSecret{Caller: b.as(b.root), Path: secretAt("deleted")}})
	restored.MergeClusterState(b.m)
	c := restoreComparison{restored: restored.Freeze(), present: b.m.Freeze()}
	frozenOf[frozenSecrets](c.restored).compare(&c)
	const want = "[{kv/secret reverts 1 [secret/changed]} {kv/secret returns 1 [secret/deleted]} {kv/secret removed 1 [secret/new]}]"
	if got := fmt.Sprint(c.changes); got != want {
		t.Errorf("got the changes %s, want %s", got, want)
	}
	b.m = restored
	b.check()
	b.wantSecrets("changed", "deleted", "same")
}

func TestOnlyAnUnusedMountIsReplaced(t *testing.T) {
	b := newFixture(t).mountKV()
	replace := func(path string) Command {
		return &ReplaceUnusedMount{Unused: "secret/", Enable: EnableMount{Mount: mount.Mount{Path: path, Type: "t", UUID: "new", Accessor: "new"}}}
	}
	b.wantRefused(Invalid, "secret//", replace("secret//"))
	b.mustApply(b.writeSecret("a"))
	b.wantRefused(Invalid, "in use", replace("secret/db/"))
	b.mustApply(&DeleteSecret{Caller: b.as(b.root), Path: secretAt("a")})
	b.mustApply(replace("secret/db/"))
}

func TestLaterFieldsOfFolderCommands(t *testing.T) {
	for want, c := range map[string]Command{
		"0402":                 &DeleteSecrets{Extra: 2},
		"07a20161610261620802": &CopySecrets{Writer: &kv.Writer{Accessor: "a", Actor: "b"}, Extra: 2},
	} {
		if _, body, err := EncodeCommand(c); err != nil || !strings.HasSuffix(fmt.Sprintf("%x", body), want) {
			t.Errorf("%T: got %x and %v, want the end %s", c, body, err, want)
		}
	}
}

func TestMoveGrowsOnlyByALongerWriter(t *testing.T) {
	b := newFixture(t).mountKV()
	b.mustApply(b.writeSecret("a/s"))
	for actor, want := range map[string]growth{"": noGrowth, strings.Repeat("w", 128): ordinaryGrowth} {
		move := b.moveSecrets("a/", "b/")
		if move.Writer = (&kv.Writer{Actor: actor}); move.growth(b.m) != want {
			t.Errorf("a writer of %d bytes: got the growth %v, want %v", len(actor), move.growth(b.m), want)
		}
	}
}
