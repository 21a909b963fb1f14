package fsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/quotacount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/token"
)

const quotaExceeded = "lease count quota exceeded"

func (b *fixture) leaseQuota(name string, scope quota.Scope, most, perEntity int) *leases.PutLeaseQuota {
	_, exists := leases.QuotasOf(b.m).Get(name)
	return &leases.PutLeaseQuota{Caller: b.as(b.root), Name: name, Scope: &scope, Max: &most, MaxPerEntity: &perEntity, Update: exists}
}

func (b *fixture) wantCounter(name string, want int) {
	b.Helper()
	if q, ok := leases.QuotasOf(b.m).Get(name); !ok || q.Counter != want || q.Counting {
		b.Errorf("quota %s: %+v, want the counter %d", name, q, want)
	}
}

func TestLeaseQuotaFreesEveryEndedToken(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		end  func(b *fixture, parent token.Hash) core.Command
		left int
	}{
		"revoked": {func(b *fixture, h token.Hash) core.Command {
			return &core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}}
		}, 0},
		"revoked alone": {func(b *fixture, h token.Hash) core.Command {
			return &core.RevokeOrphan{Caller: b.as(b.root), Target: core.Target{Token: h}}
		}, 1},
		"revoked by prefix": {func(b *fixture, _ token.Hash) core.Command {
			return &core.RevokePrefix{Caller: b.as(b.root), Prefix: "auth/token/create"}
		}, 0},
		"expired": {func(b *fixture, _ token.Hash) core.Command {
			b.at = b.at.Add(2 * time.Hour)
			return &core.ExpireTokens{Limit: 10}
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			b.upgradeCluster()
			parent := b.createToken(b.root, nil)
			b.issueLease(b.enableLeaseMount("db/"), parent, "creds/a/1", "")
			b.mustApply(b.leaseQuota("q", quota.Scope{}, 3, 0))
			b.createToken(parent, nil)
			b.wantRefused(core.TooMany, quotaExceeded, b.createCommand(parent, nil))
			b.createToken(b.root, func(r *token.Record) { r.Policies, r.Path = []string{policy.Root}, "auth/token/root" })
			b.snapshotAndRestore()
			b.wantCounter("q", 3)
			b.mustApply(c.end(b, parent))
			b.wantCounter("q", c.left)
			b.createToken(b.root, nil)
		})
	}
}

func TestLeaseQuotaWithAuditDevices(t *testing.T) {
	t.Parallel()
	b := newAuditedFixture(t)
	b.upgradeCluster()
	b.mustApply(b.leaseQuota("q", quota.Scope{}, 2, 0))
	parent := b.createToken(b.root, nil)
	b.createToken(parent, nil)
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: parent}})
	b.wantCounter("q", 1)
	d, _ := b.deaths(10)
	b.mustApply(&core.PurgeDead{After: d.After, Steps: d.Steps})
	b.wantCounter("q", 0)
}

func TestLeaseQuotaCountsIntents(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.upgradeCluster()
	mt := b.enableLeaseMount("db/")
	b.mustApply(b.leaseQuota("q", quota.Scope{Mount: mt.Path}, 2, 0))
	committed, abandoned := b.beginLease(mt, b.root, "creds/a/1"), b.beginLease(mt, b.root, "creds/a/2")
	step, d := b.draft(mt, b.root, "creds/a/3", "")
	b.wantRefused(core.TooMany, quotaExceeded, &leases.BeginLease{Step: step, Draft: d})
	b.wantRefused(core.TooMany, quotaExceeded, &leases.IssueLease{Step: step, Draft: d})
	if e := b.m.Events(); len(e) != 1 || e[0].Type != leases.EventQuotaExceeded || e[0].Detail.Quota != "lease-count/q" {
		t.Errorf("events %+v, want one that names the quota", e)
	}
	b.mustApply(&leases.CommitLease{Caller: b.as(b.root), ID: committed})
	b.wantCounter("q", 2)
	b.mustApply(&leases.AbandonLease{ID: abandoned})
	b.wantCounter("q", 1)
	b.at = b.at.Add(time.Hour)
	b.mustApply(&core.Tick{})
	b.wantCounter("q", 0)
}

func TestMostSpecificLeaseQuotaCounts(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.upgradeCluster()
	mt := b.enableLeaseMount("db/")
	b.createToken(b.root, nil)
	b.issueLeases(mt, b.root, "creds/app/1", "creds/APP/2", "creds/apple/3", "creds/b/4", "other/5")
	for name, suffix := range map[string]string{"mount": "", "exact": "creds/App", "long": "creds/a*", "short": "creds/*"} {
		b.mustApply(b.leaseQuota(name, quota.Scope{Mount: mt.Path, Suffix: suffix}, 9, 0))
	}
	b.mustApply(b.leaseQuota("global", quota.Scope{}, 1, 0))
	for name, want := range map[string]int{"global": 1, "mount": 1, "exact": 2, "long": 1, "short": 1} {
		b.wantCounter(name, want)
	}
	b.issueLease(mt, b.root, "other/6", "")
	b.wantRefused(core.Invalid, `"exact"`, b.leaseQuota("twin", quota.Scope{Mount: mt.Path, Suffix: "creds/app"}, 1, 0))
	b.mustApply(&leases.DeleteLeaseQuota{Caller: b.as(b.root), Name: "exact"})
	b.wantCounter("long", 3)
}

func TestLeaseQuotaFollowsMergedEntities(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.upgradeCluster()
	b.mustApply(b.leaseQuota("each", quota.Scope{}, 0, 2))
	amyAt, bobAt := b.enableAuthMount("a"), b.enableAuthMount("b")
	amy, bob := b.entityLogin(amyAt, "amy"), b.entityLogin(bobAt, "bob")
	amyToken, bobToken := b.mustApply(amy).Token.Hash, b.mustApply(bob).Token.Hash
	b.issueLease(b.enableLeaseMount("db/"), amyToken, "creds/a/1", "")
	b.wantRefused(core.TooMany, "for the entity "+amy.Claim.Entity.String(), b.createCommand(amyToken, nil))
	b.mustApply(&entity.MergeEntities{Caller: b.as(b.root), Merge: identity.Merge{To: amy.Claim.Entity, From: []identity.ID{bob.Claim.Entity}}})
	b.wantRefused(core.TooMany, quotaExceeded, b.createCommand(bobToken, nil))
	b.createToken(b.root, nil) // without an entity
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: amyToken}})
	b.createToken(bobToken, nil)
	b.wantRefused(core.TooMany, quotaExceeded, b.entityLogin(amyAt, "amy"))
}

func TestLeaseQuotaWrites(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.wantRefused(core.Invalid, "cluster version 6", b.leaseQuota("q", quota.Scope{}, 1, 0))
	b.upgradeCluster()
	mt := b.enableLeaseMount("db/")
	b.wantRefused(core.Invalid, "invalid", b.leaseQuota("q", quota.Scope{}, 0, 0))
	b.wantRefused(core.Invalid, "invalid", b.leaseQuota("q", quota.Scope{Mount: "none/"}, 1, 0))
	b.mustApply(b.leaseQuota("q", quota.Scope{Mount: mt.Path}, 1, 0))
	update := &leases.PutLeaseQuota{Caller: b.as(b.root), Name: "q", Max: new(5), Update: true}
	b.mustApply(update)
	b.mustApply(&core.MoveMount{Caller: b.as(b.root), From: mt.Path, To: "moved/"})
	if q, _ := leases.QuotasOf(b.m).Get("q"); q.Scope.Mount != "moved/" || q.Max != 5 {
		t.Errorf("got %+v, want 5 at moved/", q)
	}
	b.mustApply(&core.DisableMount{Caller: b.as(b.root), Path: "moved/"})
	b.wantStale(update) // it would create a global quota
	if qs := leases.QuotasOf(b.m); qs.Enforced() || len(qs.All()) > 0 || b.m.MemoryByArea()["lease_quotas"] > 0 {
		t.Errorf("quotas %+v remain after their mount", qs.All())
	}
}

func TestRestoreBringsBackLeaseQuotas(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.upgradeCluster()
	mt := b.enableLeaseMount("db/")
	b.mustApply(b.leaseQuota("q", quota.Scope{}, 3, 0))
	b.createToken(b.root, nil)
	backup := b.clone()
	b.issueLease(mt, b.root, "creds/a/1", "")
	b.mustApply(&leases.DeleteLeaseQuota{Caller: b.as(b.root), Name: "q"})
	backup.MergeClusterState(b.m)
	b.m = backup
	b.check()
	b.wantCounter("q", 1)
}

// A replica that replays the log and replicas that restore a snapshot count in different orders,
// while tokens and leases come and go.
func TestRecountTakesTheSameStepsOnEveryReplica(t *testing.T) {
	t.Parallel()
	const tokens, leases = 2*quotacount.TokenStep + 100, quotacount.LeaseStep + 10
	b := newFixture(t)
	b.upgradeCluster()
	mt := b.enableLeaseMount("db/")
	b.mustApply(b.leaseQuota("old", quota.Scope{Mount: "sys/"}, 1, 0))
	b.createToken(b.root, func(r *token.Record) { r.Path = "sys/wrapping/wrap" })
	for i := range tokens {
		rec := token.Record{Hash: nthHash(i), Accessor: token.Accessor(fmt.Sprint("n", i)), Type: token.Service, Path: "auth/token/create"}
		if _, r := b.m.InsertToken(&rec, 0, 0); r.Code != 0 {
			t.Fatal(r.Refusal)
		}
	}
	ids := b.issueLeases(mt, b.root, numbered("creds/a/", leases)...)
	slices.Sort(ids)
	b.applyEntry(b.leaseQuota("new", quota.Scope{}, 1, 0))
	replica := *b
	replica.m = b.clone()

	step, d := b.draft(mt, b.root, "creds/z/1", "")
	changes := []core.Command{
		b.createCommand(b.root, func(r *token.Record) { r.Path = "sys/wrapping/wrap" }), // the old quota still holds
		&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: nthHash(0)}},
		&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: nthHash(tokens - 1)}},
		&leases.RevokeLease{Caller: b.as(b.root), ID: ids[0]},
		b.createCommand(b.root, nil), &leases.IssueLease{Step: step, Draft: d},
	}
	for _, node := range []*fixture{b, &replica} {
		for i, r := range node.applyEntry(changes...) {
			if (r.Code == core.TooMany) != (i == 0) {
				t.Errorf("command %d during the recount: %+v", i, r)
			}
		}
		if q, _ := leases.QuotasOf(node.m).Get("new"); !q.Counting || !node.m.ReclaimPending() {
			t.Errorf("got %+v after two steps, want a pending recount", q)
		}
		node.wantRefused(core.TooMany, `"new"`, node.createCommand(node.root, func(r *token.Record) { r.Hash = nthHash(-1) }))
		node.wantCounter("new", tokens+leases-1)
	}
}
