package core_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

// TestDeathsWaitForPurge checks that dead tokens and their causes stay until PurgeDead, even across
// a snapshot.
func TestDeathsWaitForPurge(t *testing.T) {
	b := fsmtest.NewAuditedFixture(t)
	parent := b.CreateToken(b.Root, nil)                                            // B
	child := b.CreateToken(parent, nil)                                             // C
	b.CreateToken(child, func(r *token.Record) { r.TTL = time.Minute })             // D
	b.CreateToken(b.Root, func(r *token.Record) { r.TTL = time.Second })            // E
	used := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 1 })          // F
	b.CreateToken(token.Hash{}, func(r *token.Record) { r.Path = "auth/ci/login" }) // G
	limited := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 3 })       // H
	b.MustApply(b.ForRequest("r1", &core.RevokeToken{Caller: b.As(limited), Target: core.Target{Token: parent}}))
	b.WantAlive(false, parent, child)
	if n := b.M.Tokens.Forest.Token(b.M.Tokens.Forest.Find(limited)).UsesLeft(); n != 2 {
		t.Errorf("%d uses left: a revocation that names its request is not charged", n)
	}
	b.MustApply(&core.UseToken{Caller: b.As(used)})
	b.MustApply(b.ForRequest("r2", &core.RevokePrefix{Caller: b.As(b.Root), Prefix: "auth/ci"}))
	b.At = b.At.Add(2 * time.Second)
	b.MustApply(&core.ExpireTokens{Limit: 9})
	const want = "B revoked r1, C revoked r1, D revoked r1, E expired, F used up, G revoked r2"
	if _, got := b.Deaths(99); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if b.M.ReclaimPending() {
		t.Error("ReclaimPending is true while deaths wait for the audit")
	}
	b.SnapshotAndRestore()
	if _, got := b.Deaths(99); got != want {
		t.Errorf("restored %s\nwant     %s", got, want)
	}
	all := 0
	for {
		d, _ := b.Deaths(2)
		if d.Steps == 0 {
			break
		}
		all += len(d.Dead)
		b.MustApply(&core.PurgeDead{After: d.After, Steps: d.Steps})
		before := b.M.Tokens.Forest.Len()
		b.MustApply(&core.PurgeDead{After: d.After, Steps: d.Steps}) // duplicate from another node
		if b.M.Tokens.Forest.Len() != before {
			t.Fatal("a second PurgeDead has removed unaudited tokens")
		}
	}
	if all != 6 || b.M.Tokens.Forest.Len() != 2 {
		t.Errorf("%d deaths, want 6; %d tokens are left, want 2", all, b.M.Tokens.Forest.Len())
	}
}

// TestReclaimWithoutAudit checks that dead tokens are reclaimed automatically without an audit
// device, and before the first PurgeDead.
func TestReclaimWithoutAudit(t *testing.T) {
	b := fsmtest.NewFixture(t)
	die := func() {
		t.Helper()
		b.MustApply(b.ForRequest("r", &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: b.CreateToken(b.Root, nil)}}))
	}
	gone := func(what string) {
		t.Helper()
		if n := b.M.Tokens.Forest.Len(); n != 1 {
			t.Errorf("%s: %d tokens, want 1", what, n)
		}
	}
	die()
	gone("no device")
	device := audit.Device{Path: "f/", Type: "file"}
	b.MustApply(&core.EnableAudit{Caller: b.As(b.Root), Device: device})
	die()
	gone("a log of before the first PurgeDead")
	if d := b.M.Tokens.PendingDeaths(9); d.Begun {
		t.Error("begun without a PurgeDead")
	}
	b.MustApply(&core.PurgeDead{})
	die()
	if d, got := b.Deaths(9); !d.Begun || got != "D revoked r" {
		t.Errorf("with a device: %q", got)
	}
	b.MustApply(&core.DisableAudit{Caller: b.As(b.Root), Path: "f/"})
	gone("the last device is gone")
	b.SnapshotAndRestore()
}

// TestHashReuseBeforePurge checks that the hash of a dead token can be reused before its death is
// audited.
func TestHashReuseBeforePurge(t *testing.T) {
	b := fsmtest.NewAuditedFixture(t)
	h := b.CreateToken(b.Root, nil)
	b.MustApply(b.ForRequest("r", &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}}))
	b.CreateToken(b.Root, func(r *token.Record) { r.Hash = h })
	b.WantAlive(true, h)
	if _, got := b.Deaths(9); got != "B revoked r" {
		t.Errorf("got %q", got)
	}
	b.SnapshotAndRestore()
}

// TestRestoredDeaths checks that a PurgeDead from before a restore removes nothing.
func TestRestoredDeaths(t *testing.T) {
	b := fsmtest.NewAuditedFixture(t)
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: b.CreateToken(b.Root, nil)}})
	d, _ := b.Deaths(9)
	now := b.M
	b.SnapshotAndRestore()
	restore.Merge(b.M, now, core.Way{})
	b.MustApply(&core.PurgeDead{After: d.After, Steps: d.Steps})
	if _, got := b.Deaths(9); got == "" {
		t.Error("a token of the snapshot was removed without an audit")
	}
}

// TestLeasesEndBeforeAudit checks that EndLeases revokes the leases of dead tokens while their
// deaths wait to be audited.
func TestLeasesEndBeforeAudit(t *testing.T) {
	b := fsmtest.NewAuditedFixture(t)
	b.UpgradeCluster()
	mt := b.EnableLeaseMount("a/")
	parent := b.CreateToken(b.Root, nil)
	child := b.CreateToken(parent, nil)
	lives := b.CreateToken(b.Root, nil)
	id, intent := b.IssueLease(mt, child, "1", ""), b.BeginLease(mt, child, "2")
	b.IssueLease(mt, lives, "3", "")
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: parent}})
	b.WantDue()
	var dead []token.Hash
	for after, more := (token.Hash{}), true; more; more = !after.IsZero() {
		var some []token.Hash
		some, after = leases.Of(b.M).DeadOwners(b.At, after, 1)
		dead = append(dead, some...)
	}
	if !slices.Equal(dead, []token.Hash{child}) {
		t.Fatalf("dead tokens with leases: %v, want %v", dead, child)
	}
	b.MustApply(&leases.EndLeases{Tokens: []token.Hash{child, lives, parent, {9}}})
	b.WantDue(id)
	if l, _ := leases.Of(b.M).Table.Row(intent); !l.OwnerRemoved {
		t.Error("an intent of the dead token can still be committed")
	}
	b.SnapshotAndRestore()
	d, got := b.Deaths(99)
	if got != "C expired, D expired" {
		t.Errorf("deaths that wait: %s", got)
	}
	b.MustApply(&core.PurgeDead{After: d.After, Steps: d.Steps})
	b.FinishRevocation(id)
	b.Check()
}

func TestHoldersOfCertificatesAreRemovedInSteps(t *testing.T) {
	t.Parallel()
	a := fsmtest.NewAuthority(fsmtest.NewFixture(t))
	parent := a.CreateToken(a.Root, nil)
	var serials []string
	for i := range 2 * core.CostlyStep {
		serials = append(serials, fmt.Sprintf("%05d", i))
		holder := a.CreateToken(parent, func(r *token.Record) {
			r.Hash, r.Accessor = token.Hash{0xff, byte(i), byte(i >> 8), 1}, token.Accessor(serials[i])
		})
		a.MustApply(a.IssueTied(holder, serials[i]))
	}
	a.MustApply(&core.RevokeToken{Caller: a.As(a.Root), Target: core.Target{Token: parent}})
	if a.WantRevoked(true, serials...); a.List().Len() != core.CostlyStep {
		t.Errorf("%d entries after the revocation, want %d", a.List().Len(), core.CostlyStep)
	}
	a.MustApply(&core.Tick{})
	if a.List().Len() != len(serials) {
		t.Errorf("%d entries after the next step, want %d", a.List().Len(), len(serials))
	}
}
