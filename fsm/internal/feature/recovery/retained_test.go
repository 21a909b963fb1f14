package recovery_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/undo"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
)

const issuerKey = storage.KeptPrefix + "issuer/ca"

var disableAuthority = &core.DisableMount{Path: "pki/", Retention: &core.Retention{Request: "r", Rules: []core.RetentionRule{
	{Type: "pki", Prefix: storage.KeptPrefix + "issuer/", Protected: true},
}}}

// enableAuthority enables pki/ with an issuer and the certificate "a".
func enableAuthority(b *fsmtest.Fixture) fsmtest.Authority {
	a := fsmtest.Authority{Fixture: b, Mount: mount.Mount{Path: "pki/", Type: "pki", UUID: "pki", Accessor: "pki"}}
	b.MustApply(&core.EnableMount{Mount: a.Mount})
	b.MustApply(b.Transaction(a.Mount, fsmtest.Put(issuerKey, "{}")))
	b.MustApply(a.Issue(b.Root, "a"))
	return a
}

func newUpgradedFixture(t *testing.T) *fsmtest.Fixture {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	return b
}

func finishReclaiming(b *fsmtest.Fixture) {
	for b.MustApply(&core.Tick{}); b.M.ReclaimPending(); {
		b.MustApply(&core.Tick{})
	}
}

func TestRetainedMountSurvivesASnapshot(t *testing.T) {
	b := newUpgradedFixture(t)
	a := enableAuthority(b)
	b.MustApply(a.IssueTied(b.CreateToken(b.Root, nil), "tied"))
	if r := b.MustApply(disableAuthority); r.Granted != core.RetentionTime {
		t.Errorf("got a retention of %s, want %s", r.Granted, core.RetentionTime)
	}
	b.SnapshotAndRestore()
	finishReclaiming(b)
	b.MustApply(&undo.ReturnRetained{Request: "r"})
	a.WantRevoked(false, "a")
	a.WantRevoked(true, "tied")
	b.WantRefused(core.NotFound, "nothing of that request is retained", &undo.ReturnRetained{Request: "r"})
}

func TestEndOfARetentionFreesAllMemory(t *testing.T) {
	for name, end := range map[string]func(*fsmtest.Fixture){
		"erased":  func(b *fsmtest.Fixture) { b.MustApply(&recovery.EraseRetained{Request: "r"}) },
		"expired": func(b *fsmtest.Fixture) { b.At = b.At.Add(core.RetentionTime) },
	} {
		t.Run(name, func(t *testing.T) {
			twin := newUpgradedFixture(t)
			enableAuthority(twin)
			twin.MustApply(&core.DisableMount{Path: "pki/"})
			finishReclaiming(twin)

			b := newUpgradedFixture(t)
			enableAuthority(b)
			b.MustApply(disableAuthority)
			finishReclaiming(b)
			end(b)
			finishReclaiming(b)
			if got, want := b.M.MemoryUsed(), twin.M.MemoryUsed(); got != want || leases.CertificatesOf(b.M).Table.HasMount("pki") {
				t.Errorf("got %d bytes, want %d and no certificate", got, want)
			}
		})
	}
}

func TestRestoreKeepsARetainedMount(t *testing.T) {
	b := newUpgradedFixture(t)
	past := b.Clone()
	a := enableAuthority(b)
	b.MustApply(disableAuthority)
	b.Restore(past, 10)
	finishReclaiming(b)
	b.MustApply(&undo.ReturnRetained{Request: "r"})
	a.WantRevoked(false, "a")
}

func TestRestoredMountGetsItsRetainedKeys(t *testing.T) {
	b := newUpgradedFixture(t)
	a := enableAuthority(b)
	past := b.Clone()
	b.MustApply(b.Transaction(a.Mount, fsmtest.Put(issuerKey+"2", "{}")))
	b.MustApply(a.Issue(b.Root, "later"))
	b.MustApply(disableAuthority)
	b.Restore(past, 10)
	if b.M.Mounts.Storage("pki").Find(issuerKey+"2").Version == 0 {
		t.Error("the restore has lost the later issuer")
	}
	a.WantRevoked(false, "a", "later")
	if deadline := recovery.RetainedOf(b.M).NextDeadline(); deadline != 0 {
		t.Errorf("the enabled mount is still retained until %d", deadline)
	}
}

func TestRestoreKeepsTheNamespaceOfARetainedMount(t *testing.T) {
	b := newUpgradedFixture(t)
	past := b.Clone()
	b.MustApply(fsmtest.NewNamespace(1))
	home, mt := fsmtest.NamespaceID(1), mount.Mount{Path: "pki/", Type: "pki", UUID: "pki", Accessor: "pki"}
	b.MustApply(b.InNamespace(home, &core.EnableMount{Mount: mt}))
	b.MustApply(b.InNamespace(home, b.Transaction(mt, fsmtest.Put(issuerKey, "{}"))))
	b.MustApply(b.InNamespace(home, disableAuthority))
	b.Restore(past, 10)
	b.MustApply(&undo.ReturnRetained{Request: "r"})
	if _, isBack := b.M.Mounts.Get(home.Key("pki/")); !isBack {
		t.Error("the mount has not returned into its namespace")
	}
}
