package fsm

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
)

// largestSecretsRecovery returns a command with as many secrets as fit, and at least one.
func (b *fixture) largestSecretsRecovery(valueBytes, versions int) *kvstore.RecoverSecrets {
	t := kv.Table{Config: kv.Settings{MaxVersions: kv.MaxVersions}}
	v := kv.Version{Created: b.at, Sealed: strings.Repeat("s", valueBytes), Binding: strings.Repeat("b", kv.BindingBytes)}
	for i := 0; ; i++ {
		name := fmt.Sprint(i / versions)
		s, _ := t.Secret(name)
		next := t.AddVersion(name, s, &v)
		if u := next.Usage(); recovery.RecoveredSize(u.Memory, u.Secrets+u.Versions) > recovery.MaxRecoveredBytes && i > 0 {
			break
		}
		t = next
	}
	bindings := make([]byte, t.Usage().Versions*kv.BindingBytes)
	return &kvstore.RecoverSecrets{
		Copy: kvstore.CopySecrets{Caller: b.as(b.root), To: secretAt("recovered/"), Bindings: bindings}, Rows: kvstore.RowsOfTable(t),
	}
}

// largestMountRecovery returns a command with as many stored entries as fit.
func (b *fixture) largestMountRecovery(valueBytes int) *recovery.RecoverMount {
	mt := mount.Mount{Path: "recovered/", Type: "t", UUID: "recovered", Accessor: "recovered"}
	c := &recovery.RecoverMount{Enable: core.EnableMount{b.as(b.root), mt}}
	for i := range recovery.MaxRecoveredBytes / recovery.RecoveredSize(4+valueBytes, 1) {
		c.Entries = append(c.Entries, core.StorageRow{Key: fmt.Sprintf("%04d", i), Value: make([]byte, valueBytes)})
	}
	return c
}

func TestRecoveriesOfAllShapesHaveABound(t *testing.T) {
	largeTest(t)
	for name, largest := range map[string]func(*fixture) core.Command{
		"tiny secrets":    func(b *fixture) core.Command { return b.largestSecretsRecovery(1, 1) },
		"inline versions": func(b *fixture) core.Command { return b.largestSecretsRecovery(1000, 100) },
		"large versions":  func(b *fixture) core.Command { return b.largestSecretsRecovery(8000, 10) },
		"largest value":   func(b *fixture) core.Command { return b.largestSecretsRecovery(kv.MaxValue+100, 1) },
		"tiny entries":    func(b *fixture) core.Command { return b.largestMountRecovery(1) },
		"large entries":   func(b *fixture) core.Command { return b.largestMountRecovery(8000) },
		"writes": func(b *fixture) core.Command {
			c := &kvstore.RecoverSecrets{Copy: kvstore.CopySecrets{Caller: b.as(b.root), To: secretAt("big/")}}
			b.fillSecrets()
			for i := range recovery.MaxRecoveredBytes / recovery.RecoveredSize(261, recovery.RowsPerRecoveredWrite) {
				c.Writes = append(c.Writes, *b.writeSecret(fmt.Sprint("big/", i)))
			}
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t).mountKV()
			c := largest(b)
			var before, after runtime.MemStats
			runtime.GC()
			runtime.GC() // two collections empty the pools of buffers
			runtime.ReadMemStats(&before)
			r := b.applyEntry(c)[0]
			runtime.ReadMemStats(&after)
			allocations, bytes := after.Mallocs-before.Mallocs, after.TotalAlloc-before.TotalAlloc
			t.Logf("%d allocations, %d bytes", allocations, bytes)
			if r.Code != 0 || r.Stale || allocations > maxWorkAllocations || bytes > maxWorkBytes {
				t.Errorf("got %+v, want a success within %d allocations and %d bytes", r, maxWorkAllocations, maxWorkBytes)
			}
		})
	}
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
			b := newFixture(t).mountKV()
			write := func(name string) core.Command {
				w := b.writeSecret(name)
				w.Sealed = []byte("value of " + name)
				return w
			}
			b.mustApplyAll([]core.Command{write("a"), write("other")})
			past, rw := b.clone(), b.markMoment(restore.RewindConfig{})
			for step := range strings.SplitSeq(c.steps, ", ") {
				b.at++
				switch words := strings.Fields(step); words[0] {
				case "move", "copy":
					move := b.moveSecrets(words[1], words[2])
					move.Move = words[0] == "move"
					b.mustApply(move)
				case "recover":
					b.mustApply(b.recoverSecrets(past, words[1], words[2]))
				case "erase":
					b.mustApply(b.deleteSecrets(words[1]))
				case "write":
					b.mustApply(write(words[1]))
				case "destroy":
					b.mustApply(&kvstore.ChangeSecretVersions{b.as(b.root), secretAt(words[1]), kv.Destroy, []uint64{1}})
				}
			}
			report := b.rewind(rw)
			listed := slices.ContainsFunc(report.Later.Listed, func(l restore.LaterChange) bool { return l.Target == "secret/a, versions [1]" })
			if v, _ := kvstore.Of(b.m).Table("kv").Version("a", 1); v.Destroyed != c.destroyed || listed != c.destroyed {
				t.Errorf("a is destroyed: %v, and listed: %v; want %v", v.Destroyed, listed, c.destroyed)
			}
			if v, _ := kvstore.Of(b.m).Table("kv").Version("other", 1); v.Destroyed != strings.Contains(c.steps, "move other") {
				t.Errorf("other is destroyed: %v, want the opposite", v.Destroyed)
			}
		})
	}
}
