package leases_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

func anyLease(*lease.Lease) bool { return true }

// failRevocation records a failed attempt. The next one is due in a minute.
func failRevocation(b *fsmtest.Fixture, id string, park bool) {
	b.Helper()
	r, ok := leases.Of(b.M).Revocation(id)
	if !ok {
		b.Fatalf("no revocation of %s", id)
	}
	v := r.Revocation
	b.MustApply(&leases.FailRevocation{ID: id, Turn: v.Turn, Attempts: v.Attempts, Error: "down", Wait: time.Minute, Park: park})
}

// TestLeaseAndCubbyholeDieWithTheirToken checks that any kind of death of a token ends both in the
// same transaction, and queues the revocation. Check detects leftovers after each step.
func TestLeaseAndCubbyholeDieWithTheirToken(t *testing.T) {
	for name, kill := range map[string]func(b *fsmtest.Fixture, parent, h token.Hash){
		"revoked": func(b *fsmtest.Fixture, _, h token.Hash) {
			b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
		},
		"with its tree": func(b *fsmtest.Fixture, parent, _ token.Hash) {
			b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: parent}})
		},
		"alone": func(b *fsmtest.Fixture, _, h token.Hash) {
			b.MustApply(&core.RevokeOrphan{Caller: b.As(b.Root), Target: core.Target{Token: h}})
		},
		"by path": func(b *fsmtest.Fixture, _, _ token.Hash) {
			b.MustApply(&core.RevokePrefix{Caller: b.As(b.Root), Prefix: "auth/token/create"})
		},
		"by time": func(b *fsmtest.Fixture, _, h token.Hash) {
			b.At = b.At.Add(50 * time.Minute)
			b.WantLeasesAlive(false, "hook/leases/1")
			wantNoCubbyhole(b, h)
			if n := leases.Of(b.M).CountRevocations(b.At).Pending; n != 1 {
				b.Errorf("%d revocations before the sweep, want 1", n)
			}
			b.MustApply(&core.ExpireTokens{Limit: 10})
		},
		"used up": func(b *fsmtest.Fixture, _, h token.Hash) {
			b.MustApply(&core.UseToken{Caller: b.As(h)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewFixture(t)
			mt := b.EnableLeaseMount("hook/")
			parent := b.CreateToken(b.Root, nil)
			h := b.CreateToken(parent, func(r *token.Record) { r.NumUses, r.TTL = 3, 50*time.Minute })
			b.WriteCubbyhole(h, "a", "1")
			other := b.CreateToken(b.Root, func(r *token.Record) { r.Path = "auth/token/create-orphan" })
			id, kept := b.IssueLease(mt, h, "leases/1", ""), b.IssueLease(mt, other, "leases/2", "")
			b.WantLeasesAlive(true, id, kept)
			kill(b, parent, h)
			wantNoCubbyhole(b, h)
			b.WantAlive(false, h)
			b.WantLeasesAlive(false, id)
			b.WantLeasesAlive(true, kept)
			b.MustApply(&core.Tick{})
			b.WantCubbyholeCount(0)
			b.CreateToken(b.Root, func(r *token.Record) { r.Hash = h })
			b.WantCubbyhole(h)
			b.WantDue(id)
			b.SnapshotAndRestore()
			b.WantDue(id)
			b.FinishRevocation(id)
			b.WantDue()
			b.WantLeasesAlive(true, kept)
		})
	}
}

func TestReusedHashInheritsNoLease(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	h := b.CreateToken(b.Root, nil)
	id := b.IssueLease(mt, h, "leases/1", "")
	intent := b.BeginLease(mt, h, "leases/2")
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
	c := b.CreateCommand(b.Root, func(r *token.Record) { r.Hash = h })
	b.MustApply(c)
	b.WantAlive(true, h)
	b.WantLeasesAlive(false, id)
	b.WantRefused(core.Invalid, "revoked meanwhile", &leases.CommitLease{Caller: b.As(h), ID: intent})
	b.WantLeasesAlive(false, intent)
	b.WantDue(id, intent)
	b.WantLeasesAlive(true, b.IssueLease(mt, h, "leases/3", ""))
}

// TestIntent checks that an intent is not revoked while an engine may still be creating its
// resource.
func TestIntent(t *testing.T) {
	kill := func(b *fsmtest.Fixture, h token.Hash) {
		b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
		b.MustApply(&core.Tick{})
		b.WantDue()
	}
	for name, c := range map[string]struct {
		then func(b *fsmtest.Fixture, h token.Hash, id string)
		due  bool
	}{
		"committed": {func(b *fsmtest.Fixture, h token.Hash, id string) {
			b.MustApply(&leases.CommitLease{Caller: b.As(h), ID: id})
			b.WantLeasesAlive(true, id)
		}, false},
		"abandoned": {func(b *fsmtest.Fixture, _ token.Hash, id string) {
			b.MustApply(&leases.AbandonLease{ID: id})
			b.MustApply(&leases.AbandonLease{ID: id})
		}, true},
		"forgotten": {func(b *fsmtest.Fixture, _ token.Hash, id string) {
			b.At = b.At.Add(lease.IntentLife)
			b.MustApply(&core.Tick{})
		}, true},
		"not forgotten yet": {func(b *fsmtest.Fixture, _ token.Hash, id string) {
			b.At = b.At.Add(lease.IntentLife - 1)
			b.MustApply(&core.Tick{})
		}, false},
		"token dead, abandoned": {func(b *fsmtest.Fixture, h token.Hash, id string) {
			kill(b, h)
			b.MustApply(&leases.AbandonLease{ID: id})
		}, true},
		"token dead, forgotten": {func(b *fsmtest.Fixture, h token.Hash, id string) {
			kill(b, h)
			b.SnapshotAndRestore()
			b.At = b.At.Add(lease.IntentLife)
			b.MustApply(&core.Tick{})
		}, true},
		"token dead, committed": {func(b *fsmtest.Fixture, h token.Hash, id string) {
			kill(b, h)
			b.WantRefused(core.Forbidden, "permission denied", &leases.CommitLease{Caller: b.As(h), ID: id})
			b.WantDue() // waits for AbandonLease or the timeout
			b.MustApply(&leases.AbandonLease{ID: id})
		}, true},
		"prefix revoked": {func(b *fsmtest.Fixture, h token.Hash, id string) {
			b.MustApply(&core.RevokePrefix{Caller: b.As(b.Root), Prefix: "hook/leases"})
			b.WantDue()
			b.WantRefused(core.Invalid, "revoked meanwhile", &leases.CommitLease{Caller: b.As(h), ID: id})
		}, true},
		"mount disabled": {func(b *fsmtest.Fixture, h token.Hash, id string) {
			b.MustApply(&core.DisableMount{Caller: b.As(b.Root), Path: "hook/"})
			b.WantDue()
			b.WantRefused(core.Invalid, "revoked meanwhile", &leases.CommitLease{Caller: b.As(h), ID: id})
		}, true},
		"another's": {func(b *fsmtest.Fixture, h token.Hash, id string) {
			b.WantRefused(core.Invalid, "revoked meanwhile", &leases.CommitLease{Caller: b.As(b.Root), ID: id})
		}, true},
		"committed, then abandoned": {func(b *fsmtest.Fixture, h token.Hash, id string) {
			b.MustApply(&leases.CommitLease{Caller: b.As(h), ID: id})
			b.MustApply(&leases.AbandonLease{ID: id})
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewFixture(t)
			mt := b.EnableLeaseMount("hook/")
			h := b.CreateToken(b.Root, nil)
			id := b.BeginLease(mt, h, "leases/1")
			b.WantLeasesAlive(false, id)
			b.WantDue()
			b.SnapshotAndRestore()
			c.then(b, h, id)
			b.SnapshotAndRestore()
			if c.due {
				b.WantLeasesAlive(false, id)
				b.WantDue(id)
			} else {
				b.WantDue()
			}
		})
	}
}

// TestCommitIgnoresEpoch checks that an authorised intent can be committed after a
// policy change.
func TestCommitIgnoresEpoch(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	h := b.CreateToken(b.Root, nil)
	commit := &leases.CommitLease{Caller: b.As(h), ID: b.BeginLease(mt, h, "leases/1")}
	b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: policy.Default, Text: "x"}})
	step, d := b.Draft(mt, h, "leases/2", "")
	step.Caller.Epoch--
	b.WantStale(&leases.BeginLease{Step: step, Draft: d})
	b.WantStale(&leases.IssueLease{Step: step, Draft: d})
	b.MustApply(commit)
	b.WantLeasesAlive(true, commit.ID)
}

func TestLimitedTokenPaysOnceForALease(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	h := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 3 })
	id := b.BeginLease(mt, h, "leases/1")
	if rec, _ := b.M.Lookup(h, b.At); rec.UsesLeft != 3 {
		t.Errorf("an intent left %d uses, want 3", rec.UsesLeft)
	}
	if r := b.MustApply(&leases.CommitLease{Caller: b.As(h), ID: id}); r.Caller == nil || r.Caller.UsesLeft != 2 {
		t.Errorf("the commit charged %+v, want 2 uses left", r.Caller)
	}
	second := b.BeginLease(mt, h, "leases/2")
	b.MustApply(&core.UseToken{Caller: b.As(h)})
	step, d := b.Draft(mt, h, "leases/3", "")
	b.WantRefused(core.Invalid, "one use left", &leases.BeginLease{Step: step, Draft: d})
	b.WantRefused(core.Invalid, "one use left", &leases.CommitLease{Caller: b.As(h), ID: second})
	b.WantAlive(false, h)
	b.WantDue(second, id)

	h = b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 1 })
	step, d = b.Draft(mt, h, "leases/4", "")
	b.WantRefused(core.Invalid, "one use left", &leases.IssueLease{Step: step, Draft: d})
	b.WantAlive(false, h)
}

func TestLeaseRefusals(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt, auth := b.EnableLeaseMount("hook/"), b.EnableAuthMount("ci")
	id := b.IssueLease(mt, b.Root, "leases/1", "")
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
			step, d := b.Draft(mt, b.Root, "leases/x", "")
			c.change(&step, &d)
			b.WantRefused(core.Invalid, c.text, &leases.IssueLease{Step: step, Draft: d})
		})
	}
	b.T = t
	step, d := b.Draft(mt, b.Root, "leases/x", "")
	step.UUID = "other"
	b.WantStale(&leases.BeginLease{Step: step, Draft: d})
	step, d = b.Draft(mt, b.Root, "leases/x", "")
	step.Reads = []core.Read{{Key: "config", Version: 7}}
	b.WantStale(&leases.IssueLease{Step: step, Draft: d})
	step.Reads = nil
	step.Writes = []core.Write{fsmtest.Put("a", "1"), fsmtest.Put("bad//key", "")}
	b.WantRefused(core.Invalid, "empty segment", &leases.IssueLease{Step: step, Draft: d})
	step.Writes = step.Writes[:1]
	b.MustApply(&leases.IssueLease{Step: step, Draft: d})
	b.WantStorage(mt, "a=1")
}

func TestLeaseExpiresAndIsRenewed(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	id, fixed := b.IssueLease(mt, b.Root, "leases/1", ""), b.IssueLease(mt, b.Root, "leases/2", "")
	start := b.At
	renew := func(id string, ttl time.Duration) *leases.RenewLease {
		step, _ := b.Draft(mt, b.Root, "", "")
		return &leases.RenewLease{Step: step, ID: id, Expires: b.At.Add(ttl), MaxTTL: 3 * time.Hour}
	}
	b.At = b.At.Add(59 * time.Minute)
	if r := b.MustApply(renew(id, 30*time.Minute)); r.Granted != 30*time.Minute {
		t.Errorf("granted %s", r.Granted)
	}
	if r := b.MustApply(renew(id, 5*time.Hour)); r.Granted != 61*time.Minute {
		t.Errorf("granted %s, want what the lease's maximum leaves", r.Granted)
	}
	b.WantRefused(core.Invalid, "lease not found", renew("hook/leases/3", time.Minute))
	b.At = start.Add(time.Hour)
	b.WantLeasesAlive(false, fixed)
	b.WantLeasesAlive(true, id)
	if got := leases.Of(b.M).CountRevocations(b.At); got.Pending != 1 {
		t.Errorf("%d revocations before the sweep, want 1", got.Pending)
	}
	b.WantRefused(core.Invalid, "lease not found", renew(fixed, time.Minute))
	b.WantDue(fixed)
	b.At = start.Add(2*time.Hour - 1)
	b.WantRefused(core.Invalid, "past the max TTL", renew(id, 0))
	b.WantLeasesAlive(true, id)
	b.At++
	b.MustApply(&core.Tick{})
	b.WantDue(fixed, id)
}

// TestLeasesIssuedBefore checks that a paged search finds a lease until its revocation is finished.
func TestLeasesIssuedBefore(t *testing.T) {
	b := fsmtest.NewFixture(t)
	a, other := b.EnableLeaseMount("a/"), b.EnableLeaseMount("b/")
	before := b.At.Add(time.Second)
	ids := b.IssueLeases(a, b.Root, "1", "2", "3")
	b.IssueLease(other, b.Root, "1", "")
	b.At = b.At.Add(time.Minute)
	b.IssueLease(a, b.Root, "4", "")
	found := func() (found bool) {
		for after, more := "", true; more && !found; {
			found, after, more = leases.Of(b.M).IssuedBefore(a.UUID, before, after, 2)
		}
		return found
	}
	for _, id := range ids {
		if !found() {
			t.Errorf("lease %s is not found", id)
		}
		b.MustApply(&leases.RevokeLease{Caller: b.As(b.Root), ID: id})
		if !found() {
			t.Errorf("lease %s is not found while it is being revoked", id)
		}
		b.FinishRevocation(id)
	}
	if found() {
		t.Error("found a lease though those from before are gone")
	}
}

func wantNoCubbyhole(b *fsmtest.Fixture, h token.Hash) {
	b.Helper()
	if held, alive := wrapping.Of(b.M).Get(h, b.At); alive || held.Len() > 0 {
		b.Errorf("the cubbyhole is alive: %v, with %d entries, want it dead and empty", alive, held.Len())
	}
}

func TestATeamCannotOccupyAllIntents(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	begin := func(team, n int) core.Command {
		step, d := b.Draft(mount.Mount{Path: "db/", UUID: fmt.Sprint("db", team)}, b.Root, fmt.Sprint("creds/", n), "")
		return b.InNamespace(fsmtest.NamespaceID(team), &leases.BeginLease{Step: step, Draft: d})
	}
	for _, team := range []int{1, 2} {
		name := fmt.Sprint("db", team)
		b.MustApply(fsmtest.NewNamespace(team))
		b.MustApply(b.InNamespace(fsmtest.NamespaceID(team),
			&core.EnableMount{Mount: mount.Mount{Path: "db/", Type: "webhook", UUID: name, Accessor: name}}))
	}
	var all []core.Command
	for n := range lease.MaxTeamIntents {
		all = append(all, begin(1, n))
	}
	b.ApplyEntry(all...)
	b.SnapshotAndRestore()
	b.WantRefused(core.Unavailable, "leases in creation", begin(1, -1))
	b.MustApply(begin(2, 0))
	b.BeginLease(b.EnableLeaseMount("db/"), b.Root, "creds/0")

	b.MustApply(&leases.AbandonLease{ID: fsmtest.NamespaceID(1).Key("db/creds/0")})
	b.MustApply(begin(1, -1))
}
