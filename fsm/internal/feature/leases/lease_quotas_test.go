package leases_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/quotacount"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/token"
)

const quotaExceeded = "lease count quota exceeded"

func wantCounter(b *fsmtest.Fixture, name string, want int) {
	b.Helper()
	if q, ok := leases.QuotasOf(b.M).Get(name); !ok || q.Counter != want || q.Counting {
		b.Errorf("quota %s: %+v, want the counter %d", name, q, want)
	}
}

func TestLeaseQuotaFreesEveryEndedToken(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		end  func(b *fsmtest.Fixture, parent token.Hash) core.Command
		left int
	}{
		"revoked": {func(b *fsmtest.Fixture, h token.Hash) core.Command {
			return &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}}
		}, 0},
		"revoked alone": {func(b *fsmtest.Fixture, h token.Hash) core.Command {
			return &core.RevokeOrphan{Caller: b.As(b.Root), Target: core.Target{Token: h}}
		}, 1},
		"revoked by prefix": {func(b *fsmtest.Fixture, _ token.Hash) core.Command {
			return &core.RevokePrefix{Caller: b.As(b.Root), Prefix: "auth/token/create"}
		}, 0},
		"expired": {func(b *fsmtest.Fixture, _ token.Hash) core.Command {
			b.At = b.At.Add(2 * time.Hour)
			return &core.ExpireTokens{Limit: 10}
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewFixture(t)
			b.UpgradeCluster()
			parent := b.CreateToken(b.Root, nil)
			b.IssueLease(b.EnableLeaseMount("db/"), parent, "creds/a/1", "")
			b.MustApply(b.LeaseQuota("q", quota.Selector{}, 3, 0))
			b.CreateToken(parent, nil)
			b.WantRefused(core.TooMany, quotaExceeded, b.CreateCommand(parent, nil))
			b.CreateToken(b.Root, func(r *token.Record) { r.Policies, r.Path = []string{policy.Root}, "auth/token/root" })
			b.SnapshotAndRestore()
			wantCounter(b, "q", 3)
			b.MustApply(c.end(b, parent))
			wantCounter(b, "q", c.left)
			b.CreateToken(b.Root, nil)
		})
	}
}

func TestLeaseQuotaWithAuditDevices(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewAuditedFixture(t)
	b.UpgradeCluster()
	b.MustApply(b.LeaseQuota("q", quota.Selector{}, 2, 0))
	parent := b.CreateToken(b.Root, nil)
	b.CreateToken(parent, nil)
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: parent}})
	wantCounter(b, "q", 1)
	d, _ := b.Deaths(10)
	b.MustApply(&core.PurgeDead{After: d.After, Steps: d.Steps})
	wantCounter(b, "q", 0)
}

func TestLeaseQuotaCountsIntents(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	mt := b.EnableLeaseMount("db/")
	b.MustApply(b.LeaseQuota("q", quota.Selector{Mount: mt.Path}, 2, 0))
	committed, abandoned := b.BeginLease(mt, b.Root, "creds/a/1"), b.BeginLease(mt, b.Root, "creds/a/2")
	step, d := b.Draft(mt, b.Root, "creds/a/3", "")
	b.WantRefused(core.TooMany, quotaExceeded, &leases.BeginLease{Step: step, Draft: d})
	b.WantRefused(core.TooMany, quotaExceeded, &leases.IssueLease{Step: step, Draft: d})
	if e := b.M.Events(); len(e) != 1 || e[0].Type != leases.EventQuotaExceeded || e[0].Detail.Quota != "lease-count/q" {
		t.Errorf("events %+v, want one that names the quota", e)
	}
	b.MustApply(&leases.CommitLease{Caller: b.As(b.Root), ID: committed})
	wantCounter(b, "q", 2)
	b.MustApply(&leases.AbandonLease{ID: abandoned})
	wantCounter(b, "q", 1)
	b.At = b.At.Add(time.Hour)
	b.MustApply(&core.Tick{})
	wantCounter(b, "q", 0)
}

func TestMostSpecificLeaseQuotaCounts(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	mt := b.EnableLeaseMount("db/")
	b.CreateToken(b.Root, nil)
	b.IssueLeases(mt, b.Root, "creds/app/1", "creds/APP/2", "creds/apple/3", "creds/b/4", "other/5")
	for name, suffix := range map[string]string{"mount": "", "exact": "creds/App", "long": "creds/a*", "short": "creds/*"} {
		b.MustApply(b.LeaseQuota(name, quota.Selector{Mount: mt.Path, Suffix: suffix}, 9, 0))
	}
	b.MustApply(b.LeaseQuota("global", quota.Selector{}, 1, 0))
	for name, want := range map[string]int{"global": 1, "mount": 1, "exact": 2, "long": 1, "short": 1} {
		wantCounter(b, name, want)
	}
	b.IssueLease(mt, b.Root, "other/6", "")
	b.WantRefused(core.Invalid, `"exact"`, b.LeaseQuota("twin", quota.Selector{Mount: mt.Path, Suffix: "creds/app"}, 1, 0))
	b.MustApply(&leases.DeleteLeaseQuota{Caller: b.As(b.Root), Name: "exact"})
	wantCounter(b, "long", 3)
}

func TestLeaseQuotaFollowsMergedEntities(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	b.MustApply(b.LeaseQuota("each", quota.Selector{}, 0, 2))
	amyAt, bobAt := b.EnableAuthMount("a"), b.EnableAuthMount("b")
	amy, bob := b.EntityLogin(amyAt, "amy"), b.EntityLogin(bobAt, "bob")
	amyToken, bobToken := b.MustApply(amy).Token.Hash, b.MustApply(bob).Token.Hash
	b.IssueLease(b.EnableLeaseMount("db/"), amyToken, "creds/a/1", "")
	b.WantRefused(core.TooMany, "for the entity "+amy.Claim.Entity.String(), b.CreateCommand(amyToken, nil))
	b.MustApply(&entity.MergeEntities{Caller: b.As(b.Root), Merge: identity.Merge{To: amy.Claim.Entity, From: []identity.ID{bob.Claim.Entity}}})
	b.WantRefused(core.TooMany, quotaExceeded, b.CreateCommand(bobToken, nil))
	b.CreateToken(b.Root, nil) // without an entity
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: amyToken}})
	b.CreateToken(bobToken, nil)
	b.WantRefused(core.TooMany, quotaExceeded, b.EntityLogin(amyAt, "amy"))
}

func TestLeaseQuotaWrites(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewFixture(t)
	b.WantRefused(core.Invalid, "cluster version 6", b.LeaseQuota("q", quota.Selector{}, 1, 0))
	b.UpgradeCluster()
	mt := b.EnableLeaseMount("db/")
	b.WantRefused(core.Invalid, "invalid", b.LeaseQuota("q", quota.Selector{}, 0, 0))
	b.WantRefused(core.Invalid, "invalid", b.LeaseQuota("q", quota.Selector{Mount: "none/"}, 1, 0))
	b.MustApply(b.LeaseQuota("q", quota.Selector{Mount: mt.Path}, 1, 0))
	update := &leases.PutLeaseQuota{Caller: b.As(b.Root), Name: "q", Max: new(5), Update: true}
	b.MustApply(update)
	b.MustApply(&core.MoveMount{Caller: b.As(b.Root), From: mt.Path, To: "moved/"})
	if q, _ := leases.QuotasOf(b.M).Get("q"); q.Scope.Mount != "moved/" || q.Max != 5 {
		t.Errorf("got %+v, want 5 at moved/", q)
	}
	b.MustApply(&core.DisableMount{Caller: b.As(b.Root), Path: "moved/"})
	b.WantStale(update) // it would create a global quota
	if qs := leases.QuotasOf(b.M); qs.Enforced() || len(qs.All()) > 0 || b.M.MemoryByArea()["lease_quotas"] > 0 {
		t.Errorf("quotas %+v remain after their mount", qs.All())
	}
}

func TestRestoreBringsBackLeaseQuotas(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	mt := b.EnableLeaseMount("db/")
	b.MustApply(b.LeaseQuota("q", quota.Selector{}, 3, 0))
	b.CreateToken(b.Root, nil)
	backup := b.Clone()
	b.IssueLease(mt, b.Root, "creds/a/1", "")
	b.MustApply(&leases.DeleteLeaseQuota{Caller: b.As(b.Root), Name: "q"})
	restore.Merge(backup, b.M, core.Way{})
	b.M = backup
	b.Check()
	wantCounter(b, "q", 1)
}

// A replica that replays the log and replicas that restore a snapshot count in different orders,
// while tokens and leases come and go.
func TestRecountTakesTheSameStepsOnEveryReplica(t *testing.T) {
	t.Parallel()
	const tokens, count = 2*quotacount.TokenStep + 100, quotacount.LeaseStep + 10
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	mt := b.EnableLeaseMount("db/")
	b.MustApply(b.LeaseQuota("old", quota.Selector{Mount: "sys/"}, 1, 0))
	b.CreateToken(b.Root, func(r *token.Record) { r.Path = "sys/wrapping/wrap" })
	for i := range tokens {
		rec := token.Record{Hash: fsmtest.NthHash(i), Accessor: token.Accessor(fmt.Sprint("n", i)), Type: token.Service, Path: "auth/token/create"}
		if _, r := b.M.InsertToken(&rec, 0, 0); r.Code != 0 {
			t.Fatal(r.Refusal)
		}
	}
	ids := b.IssueLeases(mt, b.Root, fsmtest.Numbered("creds/a/", count)...)
	slices.Sort(ids)
	b.ApplyEntry(b.LeaseQuota("new", quota.Selector{}, 1, 0))
	replica := *b
	replica.M = b.Clone()

	step, d := b.Draft(mt, b.Root, "creds/z/1", "")
	changes := []core.Command{
		b.CreateCommand(b.Root, func(r *token.Record) { r.Path = "sys/wrapping/wrap" }), // the old quota still holds
		&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: fsmtest.NthHash(0)}},
		&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: fsmtest.NthHash(tokens - 1)}},
		&leases.RevokeLease{Caller: b.As(b.Root), ID: ids[0]},
		b.CreateCommand(b.Root, nil), &leases.IssueLease{Step: step, Draft: d},
	}
	for _, node := range []*fsmtest.Fixture{b, &replica} {
		for i, r := range node.ApplyEntry(changes...) {
			if (r.Code == core.TooMany) != (i == 0) {
				t.Errorf("command %d during the recount: %+v", i, r)
			}
		}
		if q, _ := leases.QuotasOf(node.M).Get("new"); !q.Counting || !node.M.ReclaimPending() {
			t.Errorf("got %+v after two steps, want a pending recount", q)
		}
		node.WantRefused(core.TooMany, `"new"`, node.CreateCommand(node.Root, func(r *token.Record) { r.Hash = fsmtest.NthHash(-1) }))
		wantCounter(node, "new", tokens+count-1)
	}
}

func TestMovedLeaseQuotaAdmitsNothingDuringItsRecount(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	b.MustApply(b.LeaseQuota("q", quota.Selector{Mount: "auth/token/", Suffix: "create"}, 1, 0))
	for i := range 3 * quotacount.TokenStep {
		rec := token.Record{Hash: fsmtest.NthHash(i), Accessor: token.Accessor(fmt.Sprint("n", i)), Type: token.Service, Path: "auth/token/create-orphan"}
		if _, r := b.M.InsertToken(&rec, 0, 0); r.Code != 0 {
			t.Fatal(r.Refusal)
		}
	}
	results := b.ApplyEntry(
		b.LeaseQuota("q", quota.Selector{Mount: "auth/token/"}, 1, 0),
		b.CreateCommand(b.Root, nil), b.CreateCommand(b.Root, func(r *token.Record) { r.Path = "sys/wrapping/wrap" }),
	)
	if results[1].Code != core.Unavailable || results[2].Code != 0 {
		t.Errorf("got %+v below the quota and %+v elsewhere, want only the first to be unavailable", results[1], results[2])
	}
	for leases.QuotasOf(b.M).Recounting() {
		b.ApplyEntry(new(core.Tick))
	}
	b.WantRefused(core.TooMany, quotaExceeded, b.CreateCommand(b.Root, func(r *token.Record) { r.Hash = fsmtest.NthHash(-1) }))
}
