package kvstore_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
)

func TestRewindKeepsDestructionsAndUndoesErasures(t *testing.T) {
	b := fsmtest.NewFixture(t).MountKV()
	b.MustApplyAll([]core.Command{b.WriteSecret("a/leaked"), b.WriteSecret("a/erased")})
	rw := b.MarkMoment(restore.RewindConfig{})
	b.MustApply(&kvstore.ChangeSecretVersions{b.As(b.Root), fsmtest.SecretAt("a/leaked"), kv.Destroy, []uint64{1}})
	b.MustApply(b.DeleteSecrets("a/"))
	report := b.Rewind(rw)
	for name, want := range map[string]bool{"a/leaked": false, "a/erased": true} {
		if v, _ := kvstore.Of(b.M).Table("kv").Version(name, 1); v.Readable(b.At) != want {
			t.Errorf("%s is readable: %v, want %v", name, !want, want)
		}
	}
	fsmtest.WantLater(t, report, "destruction of secret/a/leaked, versions [1]: 0 tokens, undone false")
}

// At the moment, the secrets "a" and "other" have one version each, which one entry has written.
func TestRewindKeepsDestructionsUnderOtherNames(t *testing.T) {
	for _, c := range []struct {
		steps     string
		destroyed bool // "a" after the restore
	}{
		{"move a b, destroy b", true},
		{"move a b, move b c, destroy c", true},
		{"move a b, erase b, destroy b", true},
		{"copy a b, erase a, destroy b", true},
		{"erase a, recover a b, destroy b", true},
		{"move a b, move b a, destroy a", true},
		{"copy a b, destroy b", false},
		{"move a b, erase b", false},
		{"move a b, erase b, write b, destroy b", false},
		{"erase other, move a b, destroy b", true},
		{"move a b, erase b, move other b, destroy b", false},
	} {
		t.Run(c.steps, func(t *testing.T) {
			b := fsmtest.NewFixture(t).MountKV()
			write := func(name string) core.Command {
				w := b.WriteSecret(name)
				w.Sealed = []byte("value of " + name)
				return w
			}
			b.MustApplyAll([]core.Command{write("a"), write("other")})
			past, rw := b.Clone(), b.MarkMoment(restore.RewindConfig{})
			for step := range strings.SplitSeq(c.steps, ", ") {
				b.At++
				switch words := strings.Fields(step); words[0] {
				case "move", "copy":
					move := b.MoveSecrets(words[1], words[2])
					move.Move = words[0] == "move"
					b.MustApply(move)
				case "recover":
					b.MustApply(b.RecoverSecrets(past, words[1], words[2]))
				case "erase":
					b.MustApply(b.DeleteSecrets(words[1]))
				case "write":
					b.MustApply(write(words[1]))
				case "destroy":
					b.MustApply(&kvstore.ChangeSecretVersions{b.As(b.Root), fsmtest.SecretAt(words[1]), kv.Destroy, []uint64{1}})
				}
			}
			report := b.Rewind(rw)
			listed := slices.ContainsFunc(report.Later.Listed, func(l restore.LaterChange) bool { return l.Target == "secret/a, versions [1]" })
			if v, _ := kvstore.Of(b.M).Table("kv").Version("a", 1); v.Destroyed != c.destroyed || listed != c.destroyed {
				t.Errorf("a is destroyed: %v, and listed: %v; want %v", v.Destroyed, listed, c.destroyed)
			}
			if v, _ := kvstore.Of(b.M).Table("kv").Version("other", 1); v.Destroyed != strings.Contains(c.steps, "move other") {
				t.Errorf("other is destroyed: %v, want the opposite", v.Destroyed)
			}
		})
	}
}
