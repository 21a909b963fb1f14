package fsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// enableLeaseMount enables a mount of a lease engine.
func (b *fixture) enableLeaseMount(path string) mount.Mount {
	b.Helper()
	b.next++
	mt := mount.Mount{Path: path, Type: "webhook", Accessor: fmt.Sprintf("webhook_%d", b.next), UUID: fmt.Sprintf("uuid-%d", b.next)}
	b.mustApply(&core.EnableMount{Caller: b.as(b.root), Mount: mt})
	return mt
}

func (b *fixture) draft(mt mount.Mount, owner token.Hash, name, resource string) (core.Transact, leases.LeaseDraft) {
	step := core.Transact{Caller: b.as(owner), Mount: mt.Path, UUID: mt.UUID}
	return step, leases.LeaseDraft{ID: mt.Path + name, TTL: time.Hour, MaxTTL: 2 * time.Hour, Renewable: true, Resource: resource, Data: []byte("sealed")}
}

// issueLease issues a lease in one step and returns its ID.
func (b *fixture) issueLease(mt mount.Mount, owner token.Hash, name, resource string) string {
	b.Helper()
	step, d := b.draft(mt, owner, name, resource)
	b.mustApply(&leases.IssueLease{Step: step, Draft: d})
	return d.ID
}

// issueLeases issues leases in one entry.
func (b *fixture) issueLeases(mt mount.Mount, owner token.Hash, names ...string) (ids []string) {
	b.Helper()
	var commands []core.Command
	for _, name := range names {
		step, d := b.draft(mt, owner, name, "")
		commands, ids = append(commands, &leases.IssueLease{Step: step, Draft: d}), append(ids, d.ID)
	}
	b.applyEntry(commands...)
	b.wantLeasesAlive(true, ids...)
	return ids
}

// beginLease creates an intent and returns its ID.
func (b *fixture) beginLease(mt mount.Mount, owner token.Hash, name string) string {
	b.Helper()
	step, d := b.draft(mt, owner, name, "")
	b.mustApply(&leases.BeginLease{Step: step, Draft: d})
	return d.ID
}

func anyLease(*lease.Lease) bool { return true }

func (b *fixture) wantLeasesAlive(alive bool, ids ...string) {
	b.Helper()
	for _, id := range ids {
		if _, ok := leases.Of(b.m).Get(id, b.at); ok != alive {
			b.Errorf("lease %s alive %v, want %v", id, ok, alive)
		}
	}
}

// wantDue expects exactly these revocations to be due, in this order.
func (b *fixture) wantDue(want ...string) {
	b.Helper()
	if got := b.dueRevocations(); !slices.Equal(got, want) {
		b.Errorf("due are %q, want %q", got, want)
	}
}

// dueRevocations returns the IDs of the due revocations, in order.
func (b *fixture) dueRevocations() (ids []string) {
	leases.Of(b.m).DueRevocations(b.at, func(r leases.LeaseRevocation) bool {
		ids = append(ids, r.ID)
		return true
	})
	return ids
}

func (b *fixture) finishRevocation(id string) {
	b.Helper()
	r, ok := leases.Of(b.m).Revocation(id)
	if !ok {
		b.Fatalf("no revocation of %s", id)
	}
	b.mustApply(&leases.FinishRevocation{ID: id, Turn: r.Revocation.Turn})
}

// failRevocation records a failed attempt. The next one is due in a minute.
func (b *fixture) failRevocation(id string, park bool) {
	b.Helper()
	r, ok := leases.Of(b.m).Revocation(id)
	if !ok {
		b.Fatalf("no revocation of %s", id)
	}
	v := r.Revocation
	b.mustApply(&leases.FailRevocation{ID: id, Turn: v.Turn, Attempts: v.Attempts, Error: "down", Wait: time.Minute, Park: park})
}

// TestLeaseAndCubbyholeDieWithTheirToken checks that any kind of death of a token ends both in the
// same transaction, and queues the revocation. Check detects leftovers after each step.
func TestLeaseAndCubbyholeDieWithTheirToken(t *testing.T) {
	for name, kill := range map[string]func(b *fixture, parent, h token.Hash){
		"revoked": func(b *fixture, _, h token.Hash) {
			b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
		},
		"with its tree": func(b *fixture, parent, _ token.Hash) {
			b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: parent}})
		},
		"alone": func(b *fixture, _, h token.Hash) {
			b.mustApply(&core.RevokeOrphan{Caller: b.as(b.root), Target: core.Target{Token: h}})
		},
		"by path": func(b *fixture, _, _ token.Hash) {
			b.mustApply(&core.RevokePrefix{Caller: b.as(b.root), Prefix: "auth/token/create"})
		},
		"by time": func(b *fixture, _, h token.Hash) {
			b.at = b.at.Add(50 * time.Minute)
			b.wantLeasesAlive(false, "hook/leases/1")
			b.wantNoCubbyhole(h)
			if n := leases.Of(b.m).CountRevocations(b.at).Pending; n != 1 {
				b.Errorf("%d revocations before the sweep, want 1", n)
			}
			b.mustApply(&core.ExpireTokens{Limit: 10})
		},
		"used up": func(b *fixture, _, h token.Hash) {
			b.mustApply(&core.UseToken{Caller: b.as(h)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			mt := b.enableLeaseMount("hook/")
			parent := b.createToken(b.root, nil)
			h := b.createToken(parent, func(r *token.Record) { r.NumUses, r.TTL = 3, 50*time.Minute })
			b.writeCubbyhole(h, "a", "1")
			other := b.createToken(b.root, func(r *token.Record) { r.Path = "auth/token/create-orphan" })
			id, kept := b.issueLease(mt, h, "leases/1", ""), b.issueLease(mt, other, "leases/2", "")
			b.wantLeasesAlive(true, id, kept)
			kill(b, parent, h)
			b.wantNoCubbyhole(h)
			b.wantAlive(false, h)
			b.wantLeasesAlive(false, id)
			b.wantLeasesAlive(true, kept)
			b.mustApply(&core.Tick{})
			b.wantCubbyholeCount(0)
			b.createToken(b.root, func(r *token.Record) { r.Hash = h })
			b.wantCubbyhole(h)
			b.wantDue(id)
			b.snapshotAndRestore()
			b.wantDue(id)
			b.finishRevocation(id)
			b.wantDue()
			b.wantLeasesAlive(true, kept)
		})
	}
}

func TestReusedHashInheritsNoLease(t *testing.T) {
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	h := b.createToken(b.root, nil)
	id := b.issueLease(mt, h, "leases/1", "")
	intent := b.beginLease(mt, h, "leases/2")
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
	c := b.createCommand(b.root, func(r *token.Record) { r.Hash = h })
	b.mustApply(c)
	b.wantAlive(true, h)
	b.wantLeasesAlive(false, id)
	b.wantRefused(core.Invalid, "revoked meanwhile", &leases.CommitLease{Caller: b.as(h), ID: intent})
	b.wantLeasesAlive(false, intent)
	b.wantDue(id, intent)
	b.wantLeasesAlive(true, b.issueLease(mt, h, "leases/3", ""))
}

// TestIntent checks that an intent is not revoked while an engine may still be creating its
// resource.
func TestIntent(t *testing.T) {
	kill := func(b *fixture, h token.Hash) {
		b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
		b.mustApply(&core.Tick{})
		b.wantDue()
	}
	for name, c := range map[string]struct {
		then func(b *fixture, h token.Hash, id string)
		due  bool
	}{
		"committed": {func(b *fixture, h token.Hash, id string) {
			b.mustApply(&leases.CommitLease{Caller: b.as(h), ID: id})
			b.wantLeasesAlive(true, id)
		}, false},
		"abandoned": {func(b *fixture, _ token.Hash, id string) {
			b.mustApply(&leases.AbandonLease{ID: id})
			b.mustApply(&leases.AbandonLease{ID: id})
		}, true},
		"forgotten": {func(b *fixture, _ token.Hash, id string) {
			b.at = b.at.Add(lease.IntentLife)
			b.mustApply(&core.Tick{})
		}, true},
		"not forgotten yet": {func(b *fixture, _ token.Hash, id string) {
			b.at = b.at.Add(lease.IntentLife - 1)
			b.mustApply(&core.Tick{})
		}, false},
		"token dead, abandoned": {func(b *fixture, h token.Hash, id string) { kill(b, h); b.mustApply(&leases.AbandonLease{ID: id}) }, true},
		"token dead, forgotten": {func(b *fixture, h token.Hash, id string) {
			kill(b, h)
			b.snapshotAndRestore()
			b.at = b.at.Add(lease.IntentLife)
			b.mustApply(&core.Tick{})
		}, true},
		"token dead, committed": {func(b *fixture, h token.Hash, id string) {
			kill(b, h)
			b.wantRefused(core.Forbidden, "permission denied", &leases.CommitLease{Caller: b.as(h), ID: id})
			b.wantDue() // waits for AbandonLease or the timeout
			b.mustApply(&leases.AbandonLease{ID: id})
		}, true},
		"prefix revoked": {func(b *fixture, h token.Hash, id string) {
			b.mustApply(&core.RevokePrefix{Caller: b.as(b.root), Prefix: "hook/leases"})
			b.wantDue()
			b.wantRefused(core.Invalid, "revoked meanwhile", &leases.CommitLease{Caller: b.as(h), ID: id})
		}, true},
		"mount disabled": {func(b *fixture, h token.Hash, id string) {
			b.mustApply(&core.DisableMount{Caller: b.as(b.root), Path: "hook/"})
			b.wantDue()
			b.wantRefused(core.Invalid, "revoked meanwhile", &leases.CommitLease{Caller: b.as(h), ID: id})
		}, true},
		"another's": {func(b *fixture, h token.Hash, id string) {
			b.wantRefused(core.Invalid, "revoked meanwhile", &leases.CommitLease{Caller: b.as(b.root), ID: id})
		}, true},
		"committed, then abandoned": {func(b *fixture, h token.Hash, id string) {
			b.mustApply(&leases.CommitLease{Caller: b.as(h), ID: id})
			b.mustApply(&leases.AbandonLease{ID: id})
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			mt := b.enableLeaseMount("hook/")
			h := b.createToken(b.root, nil)
			id := b.beginLease(mt, h, "leases/1")
			b.wantLeasesAlive(false, id)
			b.wantDue()
			b.snapshotAndRestore()
			c.then(b, h, id)
			b.snapshotAndRestore()
			if c.due {
				b.wantLeasesAlive(false, id)
				b.wantDue(id)
			} else {
				b.wantDue()
			}
		})
	}
}

// TestCommitIgnoresEpoch checks that an authorised intent can be committed after a
// policy change.
func TestCommitIgnoresEpoch(t *testing.T) {
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	h := b.createToken(b.root, nil)
	commit := &leases.CommitLease{Caller: b.as(h), ID: b.beginLease(mt, h, "leases/1")}
	b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: policy.Default, Text: "x"}})
	step, d := b.draft(mt, h, "leases/2", "")
	step.Caller.Epoch--
	b.wantStale(&leases.BeginLease{Step: step, Draft: d})
	b.wantStale(&leases.IssueLease{Step: step, Draft: d})
	b.mustApply(commit)
	b.wantLeasesAlive(true, commit.ID)
}

func TestLimitedTokenPaysOnceForALease(t *testing.T) {
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	h := b.createToken(b.root, func(r *token.Record) { r.NumUses = 3 })
	id := b.beginLease(mt, h, "leases/1")
	if rec, _ := b.m.Lookup(h, b.at); rec.UsesLeft != 3 {
		t.Errorf("an intent left %d uses, want 3", rec.UsesLeft)
	}
	if r := b.mustApply(&leases.CommitLease{Caller: b.as(h), ID: id}); r.Caller == nil || r.Caller.UsesLeft != 2 {
		t.Errorf("the commit charged %+v, want 2 uses left", r.Caller)
	}
	second := b.beginLease(mt, h, "leases/2")
	b.mustApply(&core.UseToken{Caller: b.as(h)})
	step, d := b.draft(mt, h, "leases/3", "")
	b.wantRefused(core.Invalid, "one use left", &leases.BeginLease{Step: step, Draft: d})
	b.wantRefused(core.Invalid, "one use left", &leases.CommitLease{Caller: b.as(h), ID: second})
	b.wantAlive(false, h)
	b.wantDue(second, id)

	h = b.createToken(b.root, func(r *token.Record) { r.NumUses = 1 })
	step, d = b.draft(mt, h, "leases/4", "")
	b.wantRefused(core.Invalid, "one use left", &leases.IssueLease{Step: step, Draft: d})
	b.wantAlive(false, h)
}

func TestLeaseRefusals(t *testing.T) {
	b := newFixture(t)
	mt, auth := b.enableLeaseMount("hook/"), b.enableAuthMount("ci")
	id := b.issueLease(mt, b.root, "leases/1", "")
	for name, c := range map[string]struct {
		text   string
		change func(*core.Transact, *leases.LeaseDraft)
	}{
		"no caller":     {"that of a token", func(s *core.Transact, _ *leases.LeaseDraft) { s.Caller.Token = token.Hash{} }},
		"an ID twice":   {"another lease has this ID", func(_ *core.Transact, d *leases.LeaseDraft) { d.ID = id }},
		"elsewhere":     {"below its mount", func(_ *core.Transact, d *leases.LeaseDraft) { d.ID = "other/x" }},
		"no name":       {"a lease needs an ID", func(_ *core.Transact, d *leases.LeaseDraft) { d.ID = "hook/" }},
		"no TTL":        {"a lease of 0s", func(_ *core.Transact, d *leases.LeaseDraft) { d.TTL = 0 }},
		"TTL over max":  {"at most", func(_ *core.Transact, d *leases.LeaseDraft) { d.MaxTTL = time.Second }},
		"much data":     {"has its bounds", func(_ *core.Transact, d *leases.LeaseDraft) { d.Data = make([]byte, lease.MaxData+1) }},
		"NUL":           {"has its bounds", func(_ *core.Transact, d *leases.LeaseDraft) { d.Resource = "a\x00b" }},
		"another thing": {"one effect", func(s *core.Transact, _ *leases.LeaseDraft) { s.Login = &core.Login{} }},
		"of a login method": {"below its mount", func(s *core.Transact, d *leases.LeaseDraft) {
			s.Mount, s.UUID, d.ID = auth.Path, auth.UUID, auth.Path+"x"
		}},
	} {
		t.Run(name, func(t *testing.T) {
			b.T = t
			step, d := b.draft(mt, b.root, "leases/x", "")
			c.change(&step, &d)
			b.wantRefused(core.Invalid, c.text, &leases.IssueLease{Step: step, Draft: d})
		})
	}
	b.T = t
	step, d := b.draft(mt, b.root, "leases/x", "")
	step.UUID = "other"
	b.wantStale(&leases.BeginLease{Step: step, Draft: d})
	step, d = b.draft(mt, b.root, "leases/x", "")
	step.Reads = []core.Read{{Key: "config", Version: 7}}
	b.wantStale(&leases.IssueLease{Step: step, Draft: d})
	step.Reads = nil
	step.Writes = []core.Write{put("a", "1"), put("bad//key", "")}
	b.wantRefused(core.Invalid, "empty segment", &leases.IssueLease{Step: step, Draft: d})
	step.Writes = step.Writes[:1]
	b.mustApply(&leases.IssueLease{Step: step, Draft: d})
	b.wantStorage(mt, "a=1")
}

func TestLeaseExpiresAndIsRenewed(t *testing.T) {
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	id, fixed := b.issueLease(mt, b.root, "leases/1", ""), b.issueLease(mt, b.root, "leases/2", "")
	start := b.at
	renew := func(id string, ttl time.Duration) *leases.RenewLease {
		step, _ := b.draft(mt, b.root, "", "")
		return &leases.RenewLease{Step: step, ID: id, Expires: b.at.Add(ttl), MaxTTL: 3 * time.Hour}
	}
	b.at = b.at.Add(59 * time.Minute)
	if r := b.mustApply(renew(id, 30*time.Minute)); r.Granted != 30*time.Minute {
		t.Errorf("granted %s", r.Granted)
	}
	if r := b.mustApply(renew(id, 5*time.Hour)); r.Granted != 61*time.Minute {
		t.Errorf("granted %s, want what the lease's maximum leaves", r.Granted)
	}
	b.wantRefused(core.Invalid, "lease not found", renew("hook/leases/3", time.Minute))
	b.at = start.Add(time.Hour)
	b.wantLeasesAlive(false, fixed)
	b.wantLeasesAlive(true, id)
	if got := leases.Of(b.m).CountRevocations(b.at); got.Pending != 1 {
		t.Errorf("%d revocations before the sweep, want 1", got.Pending)
	}
	b.wantRefused(core.Invalid, "lease not found", renew(fixed, time.Minute))
	b.wantDue(fixed)
	b.at = start.Add(2*time.Hour - 1)
	b.wantRefused(core.Invalid, "past the max TTL", renew(id, 0))
	b.wantLeasesAlive(true, id)
	b.at++
	b.mustApply(&core.Tick{})
	b.wantDue(fixed, id)
}

// TestLeasesIssuedBefore checks that a paged search finds a lease until its revocation is finished.
func TestLeasesIssuedBefore(t *testing.T) {
	b := newFixture(t)
	a, other := b.enableLeaseMount("a/"), b.enableLeaseMount("b/")
	before := b.at.Add(time.Second)
	ids := b.issueLeases(a, b.root, "1", "2", "3")
	b.issueLease(other, b.root, "1", "")
	b.at = b.at.Add(time.Minute)
	b.issueLease(a, b.root, "4", "")
	found := func() (found bool) {
		for after, more := "", true; more && !found; {
			found, after, more = leases.Of(b.m).IssuedBefore(a.UUID, before, after, 2)
		}
		return found
	}
	for _, id := range ids {
		if !found() {
			t.Errorf("lease %s is not found", id)
		}
		b.mustApply(&leases.RevokeLease{Caller: b.as(b.root), ID: id})
		if !found() {
			t.Errorf("lease %s is not found while it is being revoked", id)
		}
		b.finishRevocation(id)
	}
	if found() {
		t.Error("found a lease though those from before are gone")
	}
}

// numbered returns n names with a common prefix, in sorted order.
func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("%s%04d", prefix, i))
	}
	return names
}
