package fsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/quotacount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/token"
)

const quotaExceeded = "lease count quota exceeded"

func (b *fixture) leaseQuota(name string, scope quota.Scope, most, perEntity int) *PutLeaseQuota {
	_, exists := b.m.LeaseQuotas().Get(name)
	return &PutLeaseQuota{Caller: b.as(b.root), Name: name, Scope: &scope, Max: &most, MaxPerEntity: &perEntity, Update: exists}
}

func (b *fixture) wantCounter(name string, want int) {
	b.Helper()
	if q, ok := b.m.LeaseQuotas().Get(name); !ok || q.Counter != want || q.Counting {
		b.Errorf("quota %s: %+v, want the counter %d", name, q, want)
	}
}

func TestLeaseQuotaFreesEveryEndedToken(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		end  func(b *fixture, parent token.Hash) Command
		left int
	}{
		"revoked": {func(b *fixture, h token.Hash) Command {
			return &RevokeToken{Caller: b.as(b.root), Target: Target{Token: h}}
		}, 0},
		"revoked alone": {func(b *fixture, h token.Hash) Command {
			return &RevokeOrphan{Caller: b.as(b.root), Target: Target{Token: h}}
		}, 1},
		"revoked by prefix": {func(b *fixture, _ token.Hash) Command {
			return &RevokePrefix{Caller: b.as(b.root), Prefix: "auth/token/create"}
		}, 0},
		"expired": {func(b *fixture, _ token.Hash) Command {
			b.at = b.at.Add(2 * time.Hour)
			return &ExpireTokens{Limit: 10}
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			b.upgradeCluster()
			parent := b.createToken(b.root, nil)
			b.issueLease(b.enableLeaseMount("db/"), parent, "creds/a/1", "")
			b.mustApply(b.leaseQuota("q", quota.Scope{}, 3, 0))
			b.createToken(parent, nil)
			b.wantRefused(TooMany, quotaExceeded, b.createCommand(parent, nil))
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
	b.mustApply(&RevokeToken{Caller: b.as(b.root), Target: Target{Token: parent}})
	b.wantCounter("q", 1)
	d, _ := b.deaths(10)
	b.mustApply(&PurgeDead{After: d.After, Steps: d.Steps})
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
	b.wantRefused(TooMany, quotaExceeded, &BeginLease{Step: step, Draft: d})
	b.wantRefused(TooMany, quotaExceeded, &IssueLease{Step: step, Draft: d})
	if e := b.m.Events(); len(e) != 1 || e[0].Type != EventQuotaExceeded || e[0].Detail.Quota != "lease-count/q" {
		t.Errorf("events %+v, want one that names the quota", e)
	}
	b.mustApply(&CommitLease{Caller: b.as(b.root), ID: committed})
	b.wantCounter("q", 2)
	b.mustApply(&AbandonLease{ID: abandoned})
	b.wantCounter("q", 1)
	b.at = b.at.Add(time.Hour)
	b.mustApply(&Tick{})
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
	b.wantRefused(Invalid, `"exact"`, b.leaseQuota("twin", quota.Scope{Mount: mt.Path, Suffix: "creds/app"}, 1, 0))
	b.mustApply(&DeleteLeaseQuota{Caller: b.as(b.root), Name: "exact"})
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
	b.wantRefused(TooMany, "for the entity "+amy.Claim.Entity.String(), b.createCommand(amyToken, nil))
	b.mustApply(&MergeEntities{Caller: b.as(b.root), Merge: identity.Merge{To: amy.Claim.Entity, From: []identity.ID{bob.Claim.Entity}}})
	b.wantRefused(TooMany, quotaExceeded, b.createCommand(bobToken, nil))
	b.createToken(b.root, nil) // without an entity
	b.mustApply(&RevokeToken{Caller: b.as(b.root), Target: Target{Token: amyToken}})
	b.createToken(bobToken, nil)
	b.wantRefused(TooMany, quotaExceeded, b.entityLogin(amyAt, "amy"))
}

func TestLeaseQuotaWrites(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.wantRefused(Invalid, "cluster version 6", b.leaseQuota("q", quota.Scope{}, 1, 0))
	b.upgradeCluster()
	mt := b.enableLeaseMount("db/")
	b.wantRefused(Invalid, "invalid", b.leaseQuota("q", quota.Scope{}, 0, 0))
	b.wantRefused(Invalid, "invalid", b.leaseQuota("q", quota.Scope{Mount: "none/"}, 1, 0))
	b.mustApply(b.leaseQuota("q", quota.Scope{Mount: mt.Path}, 1, 0))
	update := &PutLeaseQuota{Caller: b.as(b.root), Name: "q", Max: new(5), Update: true}
	b.mustApply(update)
	b.mustApply(&MoveMount{Caller: b.as(b.root), From: mt.Path, To: "moved/"})
	if q, _ := b.m.LeaseQuotas().Get("q"); q.Scope.Mount != "moved/" || q.Max != 5 {
		t.Errorf("got %+v, want 5 at moved/", q)
	}
	b.mustApply(&DisableMount{Caller: b.as(b.root), Path: "moved/"})
	b.wantStale(update) // it would create a global quota
	if qs := b.m.LeaseQuotas(); qs.Enforced() || len(qs.All()) > 0 || b.m.MemoryByArea()["lease_quotas"] > 0 {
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
	b.mustApply(&DeleteLeaseQuota{Caller: b.as(b.root), Name: "q"})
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
		if _, r := b.m.insertToken(&rec, 0, 0); r.Code != 0 {
			t.Fatal(r.Refusal)
		}
	}
	ids := b.issueLeases(mt, b.root, numbered("creds/a/", leases)...)
	slices.Sort(ids)
	b.applyEntry(b.leaseQuota("new", quota.Scope{}, 1, 0))
	replica := *b
	replica.m = b.clone()

	step, d := b.draft(mt, b.root, "creds/z/1", "")
	changes := []Command{
		b.createCommand(b.root, func(r *token.Record) { r.Path = "sys/wrapping/wrap" }), // the old quota still holds
		&RevokeToken{Caller: b.as(b.root), Target: Target{Token: nthHash(0)}},
		&RevokeToken{Caller: b.as(b.root), Target: Target{Token: nthHash(tokens - 1)}},
		&RevokeLease{Caller: b.as(b.root), ID: ids[0]},
		b.createCommand(b.root, nil), &IssueLease{Step: step, Draft: d},
	}
	for _, node := range []*fixture{b, &replica} {
		for i, r := range node.applyEntry(changes...) {
			if (r.Code == TooMany) != (i == 0) {
				t.Errorf("command %d during the recount: %+v", i, r)
			}
		}
		if q, _ := node.m.LeaseQuotas().Get("new"); !q.Counting || !node.m.ReclaimPending() {
			t.Errorf("got %+v after two steps, want a pending recount", q)
		}
		node.wantRefused(TooMany, `"new"`, node.createCommand(node.root, func(r *token.Record) { r.Hash = nthHash(-1) }))
		node.wantCounter("new", tokens+leases-1)
	}
}
