package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/token"
)

// newAuditedFixture returns a machine that keeps dead tokens until their deaths are audited.
func newAuditedFixture(t *testing.T) *fixture {
	b := newFixture(t)
	b.mustApply(&core.PurgeDead{})
	b.mustApply(&core.EnableAudit{Caller: b.as(b.root), Device: audit.Device{Path: "f/", Type: "file"}})
	return b
}

// deaths returns the pending deaths, also as a sorted text of "accessor reason request".
func (b *fixture) deaths(limit int) (core.PendingDeaths, string) {
	d := b.m.Tokens.PendingDeaths(limit)
	var out []string
	for _, x := range d.Dead {
		out = append(out, strings.TrimSpace(fmt.Sprint(string(x.Token.Accessor), " ", x.Reason, " ", x.Request)))
	}
	slices.Sort(out)
	return d, strings.Join(out, ", ")
}

func (b *fixture) forRequest(id string, c core.Command) *core.ForRequest {
	b.Helper()
	r, err := core.NewForRequest(id, c)
	if err != nil {
		b.Fatal(err)
	}
	return r
}

// TestDeathsWaitForPurge checks that dead tokens and their causes stay until PurgeDead, even across
// a snapshot.
func TestDeathsWaitForPurge(t *testing.T) {
	b := newAuditedFixture(t)
	parent := b.createToken(b.root, nil)                                            // B
	child := b.createToken(parent, nil)                                             // C
	b.createToken(child, func(r *token.Record) { r.TTL = time.Minute })             // D
	b.createToken(b.root, func(r *token.Record) { r.TTL = time.Second })            // E
	used := b.createToken(b.root, func(r *token.Record) { r.NumUses = 1 })          // F
	b.createToken(token.Hash{}, func(r *token.Record) { r.Path = "auth/ci/login" }) // G
	limited := b.createToken(b.root, func(r *token.Record) { r.NumUses = 3 })       // H
	b.mustApply(b.forRequest("r1", &core.RevokeToken{Caller: b.as(limited), Target: core.Target{Token: parent}}))
	b.wantAlive(false, parent, child)
	if n := b.m.Tokens.Forest.Token(b.m.Tokens.Forest.Find(limited)).UsesLeft(); n != 2 {
		t.Errorf("%d uses left: a revocation that names its request is not charged", n)
	}
	b.mustApply(&core.UseToken{Caller: b.as(used)})
	b.mustApply(b.forRequest("r2", &core.RevokePrefix{Caller: b.as(b.root), Prefix: "auth/ci"}))
	b.at = b.at.Add(2 * time.Second)
	b.mustApply(&core.ExpireTokens{Limit: 9})
	const want = "B revoked r1, C revoked r1, D revoked r1, E expired, F used up, G revoked r2"
	if _, got := b.deaths(99); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if b.m.ReclaimPending() {
		t.Error("ReclaimPending is true while deaths wait for the audit")
	}
	b.snapshotAndRestore()
	if _, got := b.deaths(99); got != want {
		t.Errorf("restored %s\nwant     %s", got, want)
	}
	all := 0
	for {
		d, _ := b.deaths(2)
		if d.Steps == 0 {
			break
		}
		all += len(d.Dead)
		b.mustApply(&core.PurgeDead{After: d.After, Steps: d.Steps})
		before := b.m.Tokens.Forest.Len()
		b.mustApply(&core.PurgeDead{After: d.After, Steps: d.Steps}) // duplicate from another node
		if b.m.Tokens.Forest.Len() != before {
			t.Fatal("a second PurgeDead has removed unaudited tokens")
		}
	}
	if all != 6 || b.m.Tokens.Forest.Len() != 2 {
		t.Errorf("%d deaths, want 6; %d tokens are left, want 2", all, b.m.Tokens.Forest.Len())
	}
}

// TestReclaimWithoutAudit checks that dead tokens are reclaimed automatically without an audit
// device, and before the first PurgeDead.
func TestReclaimWithoutAudit(t *testing.T) {
	b := newFixture(t)
	die := func() {
		t.Helper()
		b.mustApply(b.forRequest("r", &core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: b.createToken(b.root, nil)}}))
	}
	gone := func(what string) {
		t.Helper()
		if n := b.m.Tokens.Forest.Len(); n != 1 {
			t.Errorf("%s: %d tokens, want 1", what, n)
		}
	}
	die()
	gone("no device")
	device := audit.Device{Path: "f/", Type: "file"}
	b.mustApply(&core.EnableAudit{Caller: b.as(b.root), Device: device})
	die()
	gone("a log of before the first PurgeDead")
	if d := b.m.Tokens.PendingDeaths(9); d.Begun {
		t.Error("begun without a PurgeDead")
	}
	b.mustApply(&core.PurgeDead{})
	die()
	if d, got := b.deaths(9); !d.Begun || got != "D revoked r" {
		t.Errorf("with a device: %q", got)
	}
	b.mustApply(&core.DisableAudit{Caller: b.as(b.root), Path: "f/"})
	gone("the last device is gone")
	b.snapshotAndRestore()
}

// TestHashReuseBeforePurge checks that the hash of a dead token can be reused before its death is
// audited.
func TestHashReuseBeforePurge(t *testing.T) {
	b := newAuditedFixture(t)
	h := b.createToken(b.root, nil)
	b.mustApply(b.forRequest("r", &core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}}))
	b.createToken(b.root, func(r *token.Record) { r.Hash = h })
	b.wantAlive(true, h)
	if _, got := b.deaths(9); got != "B revoked r" {
		t.Errorf("got %q", got)
	}
	b.snapshotAndRestore()
}

// TestRestoredDeaths checks that a PurgeDead from before a restore removes nothing.
func TestRestoredDeaths(t *testing.T) {
	b := newAuditedFixture(t)
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: b.createToken(b.root, nil)}})
	d, _ := b.deaths(9)
	now := b.m
	b.snapshotAndRestore()
	b.m.MergeClusterState(now)
	b.mustApply(&core.PurgeDead{After: d.After, Steps: d.Steps})
	if _, got := b.deaths(9); got == "" {
		t.Error("a token of the snapshot was removed without an audit")
	}
}

// TestLeasesEndBeforeAudit checks that EndLeases revokes the leases of dead tokens while their
// deaths wait to be audited.
func TestLeasesEndBeforeAudit(t *testing.T) {
	b := newAuditedFixture(t)
	b.upgradeCluster()
	mt := b.enableLeaseMount("a/")
	parent := b.createToken(b.root, nil)
	child := b.createToken(parent, nil)
	lives := b.createToken(b.root, nil)
	id, intent := b.issueLease(mt, child, "1", ""), b.beginLease(mt, child, "2")
	b.issueLease(mt, lives, "3", "")
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: parent}})
	b.wantDue()
	var dead []token.Hash
	for after, more := (token.Hash{}), true; more; more = !after.IsZero() {
		var some []token.Hash
		some, after = leases.Of(b.m).DeadOwners(b.at, after, 1)
		dead = append(dead, some...)
	}
	if !slices.Equal(dead, []token.Hash{child}) {
		t.Fatalf("dead tokens with leases: %v, want %v", dead, child)
	}
	b.mustApply(&leases.EndLeases{Tokens: []token.Hash{child, lives, parent, {9}}})
	b.wantDue(id)
	if l, _ := leases.Of(b.m).Table.Row(intent); !l.OwnerRemoved {
		t.Error("an intent of the dead token can still be committed")
	}
	b.snapshotAndRestore()
	d, got := b.deaths(99)
	if got != "C expired, D expired" {
		t.Errorf("deaths that wait: %s", got)
	}
	b.mustApply(&core.PurgeDead{After: d.After, Steps: d.Steps})
	b.finishRevocation(id)
	b.check()
}
