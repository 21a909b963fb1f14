package leases_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// original is a cluster in which the child of a token holds a lease with a TTL of one hour and a maximum of two.
type original struct {
	*fsmtest.Fixture
	db            mount.Mount
	parent, child token.Hash
	lease         string
	maximum       token.Instant
}

func newOriginal(t *testing.T, tokenTTL time.Duration) *original {
	b := &original{Fixture: fsmtest.NewCurrentFixture(t)}
	b.db = b.EnableLeaseMount("db/")
	b.parent = b.CreateToken(b.Root, func(r *token.Record) {
		r.TTL, r.Path, r.Meta = tokenTTL, "auth/ci/login", map[string]string{"team": "shop"}
	})
	b.child = b.CreateToken(b.parent, func(r *token.Record) { r.TTL = tokenTTL })
	b.lease = b.IssueLease(b.db, b.child, "creds/1", "user")
	l, _ := leases.Of(b.M).Table.Row(b.lease)
	b.maximum = l.Issued.Add(2 * time.Hour)
	return b
}

// becomeCopy restores the present state in a cluster with another ID.
func (b *original) becomeCopy() {
	b.Helper()
	snapshot := b.Clone()
	b.M.Meta.Cluster.ClusterID = "staging"
	if report := b.Restore(snapshot, 10); !report.Copy {
		b.Fatal("the report does not name a copy")
	}
}

func (b *original) pass(d time.Duration) {
	b.At = b.At.Add(d)
	b.MustApply(&core.ExpireTokens{Limit: 10})
	b.MustApply(&core.Tick{})
}

// wantHeld checks that the lease has ended, and that its revocation waits for its maximum TTL.
func (b *original) wantHeld() {
	b.Helper()
	b.SnapshotAndRestore()
	b.WantLeasesAlive(false, b.lease)
	r, ok := leases.Of(b.M).Revocation(b.lease)
	if !ok || !r.IsHeld() || r.Revocation.Next != b.maximum {
		b.Errorf("got the revocation %+v, want one that is held until %d", r.Revocation, b.maximum)
	}
}

func TestCopyHoldsLeasesThatNobodyHasRevoked(t *testing.T) {
	for name, c := range map[string]struct {
		tokenTTL time.Duration
		end      func(*original)
	}{
		"the lease expires":     {3 * time.Hour, func(b *original) { b.pass(61 * time.Minute) }},
		"its token expires":     {time.Minute, func(b *original) { b.pass(2 * time.Minute) }},
		"its mount is disabled": {time.Hour, func(b *original) { b.MustApply(&core.DisableMount{Path: "db/"}) }},
	} {
		t.Run(name, func(t *testing.T) {
			b := newOriginal(t, c.tokenTTL)
			b.becomeCopy()
			c.end(b)
			b.pass(time.Second)
			b.wantHeld()
			b.WantDue()
			b.MustApply(&leases.TakeOver{})
			b.WantDue(b.lease)
			b.Check()
		})
	}
}

func TestCopyHoldsTheLeasesOfADeletedNamespace(t *testing.T) {
	b := newOriginal(t, time.Hour)
	team := fsmtest.NamespaceID(1)
	b.MustApply(fsmtest.NewNamespace(1))
	db := mount.Mount{Path: "db/", Type: "webhook", Accessor: "webhook_team", UUID: "uuid-team"}
	b.MustApply(b.InNamespace(team, &core.EnableMount{Caller: b.As(b.Root), Mount: db}))
	step, draft := b.Draft(db, b.Root, "creds/1", "user")
	b.MustApply(b.InNamespace(team, &leases.IssueLease{Step: step, Draft: draft}))
	b.lease = team.Prefix() + draft.ID
	l, _ := leases.Of(b.M).Table.Row(b.lease)
	b.maximum = l.Issued.Add(draft.MaxTTL)
	b.becomeCopy()

	b.MustApply(&core.DeleteNamespace{ID: team})
	b.pass(time.Second)
	b.wantHeld()
	b.WantDue()
	b.MustApply(&leases.TakeOver{})
	b.WantDue(b.lease)
	b.Check()
}

func TestCopyRevokesOnRequest(t *testing.T) {
	for name, request := range map[string]func(*original) core.Command{
		"lease":           func(b *original) core.Command { return &leases.RevokeLease{ID: b.lease} },
		"prefix of lease": func(b *original) core.Command { return &core.RevokePrefix{Prefix: "db/creds"} },
		"force":           func(b *original) core.Command { return &core.RevokeForce{Prefix: "db"} },
		"force of token":  func(b *original) core.Command { return &core.RevokeForce{Prefix: "auth/ci"} },
		"parent":          func(b *original) core.Command { return &core.RevokeToken{Target: core.Target{Token: b.parent}} },
		"orphaning":       func(b *original) core.Command { return &core.RevokeOrphan{Target: core.Target{Token: b.child}} },
		"prefix of token": func(b *original) core.Command { return &core.RevokePrefix{Prefix: "auth/ci"} },
		"filter":          func(b *original) core.Command { return b.RevokeByFilter(`meta.team == "shop"`) },
	} {
		for state, age := range map[string]time.Duration{"live": time.Minute, "expired": 61 * time.Minute} {
			t.Run(name+"/"+state, func(t *testing.T) {
				b := newOriginal(t, 3*time.Hour)
				bystander := b.IssueLease(b.EnableLeaseMount("hook/"), b.Root, "leases/1", "")
				b.becomeCopy()
				b.pass(age)
				b.MustApply(request(b))
				b.pass(time.Second)
				b.WantDue(b.lease)
				if l, _ := leases.Of(b.M).Table.Row(bystander); !l.Inherited {
					t.Error("the request has released another lease")
				}
				b.Check()
			})
		}
	}
}

func (b *original) endIncident(s token.Source) {
	b.MustApply(&incident.PutIncident{Name: "i", Source: s, End: true})
	plan := func() []*incident.EndCredentials { return incident.PlanEnding(b.M.Freeze(), "i", storage.Layouts{}) }
	for steps := plan(); len(steps) > 0; steps = plan() {
		b.MustApply(steps[0])
	}
}

func TestCopyRevokesTheLeasesOfEndedTokensOnRequest(t *testing.T) {
	for name, request := range map[string]func(*original, identity.ID){
		"offboarding":         func(b *original, id identity.ID) { b.MustApply(&entity.Offboard{Entity: id}) },
		"incident of owner":   func(b *original, id identity.ID) { b.endIncident(token.Source{Owners: []string{id.String()}}) },
		"incident of a path":  func(b *original, _ identity.ID) { b.endIncident(token.Source{Path: "db/creds"}) },
		"token":               func(b *original, _ identity.ID) { b.MustApply(&core.RevokeToken{Target: core.Target{Token: b.child}}) },
		"prefix of the token": func(b *original, _ identity.ID) { b.MustApply(&core.RevokePrefix{Prefix: "auth/token/create/job"}) },
	} {
		for state, age := range map[string]struct{ before, after time.Duration }{
			"live": {}, "expired in the copy": {after: 2 * time.Minute}, "expired before the restore": {before: 2 * time.Minute},
		} {
			t.Run(name+"/"+state, func(t *testing.T) {
				b := &original{Fixture: fsmtest.NewCurrentFixture(t)}
				method, db, hook := b.EnableAuthMount("up"), b.EnableLeaseMount("db/"), b.EnableLeaseMount("hook/")
				login, amy := b.LogIn(method, "amy")
				other, _ := b.LogIn(method, "bob")
				b.child = b.CreateToken(login, func(r *token.Record) { r.TTL, r.Path = time.Minute, "auth/token/create/job" })
				b.lease = b.IssueLease(db, b.child, "creds/1", "")
				bystander := b.IssueLease(hook, b.CreateToken(other, func(r *token.Record) { r.TTL = time.Minute }), "leases/1", "")
				snapshot := b.Clone()
				b.pass(age.before)
				b.M.Meta.Cluster.ClusterID = "staging"
				b.Restore(snapshot, 10)
				b.pass(age.after)
				b.SnapshotAndRestore()
				b.WantDue()

				request(b, amy)
				b.pass(time.Second)
				b.WantDue(b.lease)
				if l, _ := leases.Of(b.M).Table.Row(bystander); !l.Inherited {
					t.Error("the request has released another lease")
				}
				b.Check()
			})
		}
	}
}

func TestCopyCountsTheInheritedLeasesThatARequestEnds(t *testing.T) {
	for name, c := range map[string]struct{ tokenTTL, age time.Duration }{
		"live":          {3 * time.Hour, time.Minute},
		"expired lease": {3 * time.Hour, 61 * time.Minute},
		"expired token": {time.Minute, 2 * time.Minute},
	} {
		for rehearsal, want := range map[bool]uint64{false: 1, true: 0} {
			t.Run(fmt.Sprint(name, "/rehearsal=", rehearsal), func(t *testing.T) {
				b := &original{Fixture: fsmtest.NewCurrentFixture(t)}
				claim := b.EntityLogin(b.EnableAuthMount("up"), "amy")
				claim.Transact.Login.Token.TTL = 3 * time.Hour
				login, amy := b.MustApply(claim).Token.Hash, claim.Claim.Entity
				b.child = b.CreateToken(login, func(r *token.Record) { r.TTL, r.Path = c.tokenTTL, "auth/token/create/job" })
				b.IssueLease(b.EnableLeaseMount("db/"), b.child, "creds/1", "")
				b.becomeCopy()
				b.M.Restores.Last.Rehearsal = rehearsal
				b.pass(c.age)
				if name == "live" {
					want = 1
				}

				for _, targets := range []search.RevocationTargets{
					{Prefixes: []string{"db"}}, {Prefixes: []string{"auth/token/create"}},
					{Filter: fsmtest.MustParseFilter(t, entity.OwnerFilter(amy)), Entities: []string{amy.String()}},
				} {
					if got, err := search.New(b.M.Freeze(), b.At).Preview(targets, b.Root); err != nil || got.Leases["db/"] != want {
						t.Errorf("the dry run of %+v: got the leases %v and %v, want %d", targets, got.Leases, err, want)
					}
				}
				before := b.Clone()
				if got, err := new(b.MustApply(&entity.Offboard{Entity: amy})).RevocationReport(); err != nil || got.Leases["db/"] != want {
					t.Errorf("the offboarding: got the leases %v and %v, want %d", got.Leases, err, want)
				}
				b.M = before
				b.endIncident(token.Source{Owners: []string{amy.String()}})
				if in, _ := incident.Of(b.M).Get("i"); in.Ended.Leases != want {
					t.Errorf("the incident has ended %d leases, want %d", in.Ended.Leases, want)
				}
			})
		}
	}
}

func TestCopyReleasesALargePrefixInSteps(t *testing.T) {
	b := newOriginal(t, 3*time.Hour)
	b.IssueLeases(b.db, b.child, fsmtest.Numbered("creds/many/", 3*leases.LeaseStep)...)
	b.becomeCopy()
	countInherited := func() (n int) {
		leases.Of(b.M).Table.WalkInherited(func(*lease.Lease) bool { n++; return true })
		return n
	}
	b.MustApply(&core.RevokePrefix{Prefix: "db/creds/many"})
	if got, want := countInherited(), 2*leases.LeaseStep; got < want {
		t.Errorf("one entry leaves %d inherited leases, want at least %d", got, want)
	}
	b.SnapshotAndRestore()
	for leases.Of(b.M).ReclaimPending() {
		b.MustApply(&core.Tick{})
	}
	if got, held := countInherited(), leases.Of(b.M).Table.RevocationCounts().Held; got != 1 || held != 0 {
		t.Errorf("got %d inherited leases and %d held revocations, want only the lease outside of the prefix", got, held)
	}
}

func TestCopyFinishesTheRevocationsOfItsOriginal(t *testing.T) {
	b := newOriginal(t, 3*time.Hour)
	b.MustApply(&leases.RevokeLease{ID: b.lease})
	b.pass(time.Second)
	b.becomeCopy()
	b.WantDue(b.lease)
	b.Check()
}

func TestRestoreOfACopysOwnBackupKeepsTheTimeOfItsInheritance(t *testing.T) {
	b := newOriginal(t, 3*time.Hour)
	b.becomeCopy()
	want := b.M.Restores.Last.Restored
	b.pass(time.Minute)
	b.Restore(b.Clone(), 10)
	if got := b.M.Restores.Last; got.Inherited != want || got.Restored == want {
		t.Errorf("got %+v, want a later restore that has inherited at %d", got, want)
	}
}

func TestCopyRevokesItsOwnLeasesOnTime(t *testing.T) {
	b := newOriginal(t, 3*time.Hour)
	b.becomeCopy()
	own := b.IssueLease(b.db, b.Root, "creds/2", "user") // the held one of that resource does not delay it
	b.pass(61 * time.Minute)
	b.wantHeld()
	b.WantDue(own)
}

func TestCopyRevokesAtOnceAfterTheMaximumTTL(t *testing.T) {
	b := newOriginal(t, 3*time.Hour)
	b.becomeCopy()
	b.pass(121 * time.Minute)
	b.WantDue(b.lease)
}

func TestGoingBackIsNoTakeover(t *testing.T) {
	for name, mark := range map[string]func(*original) func(){
		"snapshot": func(b *original) func() { past := b.Clone(); return func() { b.Restore(past, 10) } },
		"moment":   func(b *original) func() { rw := b.MarkMoment(restore.RewindConfig{}); return func() { b.Rewind(rw) } },
	} {
		t.Run(name, func(t *testing.T) {
			b := newOriginal(t, 3*time.Hour)
			b.becomeCopy()
			goBack := mark(b)
			b.pass(61 * time.Minute)
			goBack()
			b.pass(time.Second)
			b.wantHeld()

			goBack = mark(b)
			b.MustApply(&leases.TakeOver{})
			goBack()
			b.pass(time.Second)
			b.WantDue(b.lease)
		})
	}
}

// The original still has a lease that only its older snapshot lacks. A newer one lacks it because it has ended.
func TestCopyRestoresAnotherSnapshotOfItsOriginal(t *testing.T) {
	b := newOriginal(t, 3*time.Hour)
	older := b.Clone()
	b.pass(time.Second)
	b.lease = b.IssueLease(b.db, b.Root, "creds/2", "")
	b.maximum = b.M.Meta.At.Add(2 * time.Hour)
	between := b.Clone()
	b.pass(time.Second)
	b.MustApply(&leases.RevokeLease{ID: b.lease})
	b.FinishRevocation(b.lease)
	newer := b.Clone()
	b.M.Meta.Cluster.ClusterID = "staging"
	b.Restore(between, 10)

	b.Restore(older, 10)
	b.wantHeld()
	b.Restore(newer, 10)
	if _, ok := leases.Of(b.M).Table.Row(b.lease); ok {
		t.Error("the copy still has the lease that its original has revoked")
	}
}

func TestOnlyAPromotionThatFencesTakesOver(t *testing.T) {
	for _, unfenced := range []bool{false, true} {
		b := newOriginal(t, 3*time.Hour)
		primary := b.Clone()
		b.M.Meta.Cluster.ClusterID = "standby"
		site.MergePromoted(primary, b.M, site.Succession{Unfenced: unfenced})
		l, _ := leases.Of(primary).Table.Row(b.lease)
		if last := primary.Restores.Last; last.Copy != unfenced || last.UntilFenced != unfenced || l.Inherited != unfenced {
			t.Errorf("unfenced=%v: got %+v, and inherited=%v", unfenced, last, l.Inherited)
		}
	}
}

func TestTakeoverReleasesLeasesInSteps(t *testing.T) {
	b := newOriginal(t, 3*time.Hour)
	b.IssueLeases(b.db, b.Root, fsmtest.Numbered("creds/n", leases.LeaseStep)...)
	b.becomeCopy()
	b.MustApply(&leases.TakeOver{})
	if !b.M.ReclaimPending() {
		t.Error("one entry has released all leases, or nothing asks for another")
	}
	b.MustApply(&core.Tick{})
	if leases.Of(b.M).Table.HasInherited() {
		t.Error("inherited leases remain")
	}
}

func TestNoCopyBelowItsClusterVersion(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.TakeoverVersion - 1})
	snapshot := b.Clone()
	b.M.Meta.Cluster.ClusterID = "staging"
	if b.Restore(snapshot, 10).Copy {
		t.Error("got a copy, which the nodes of the earlier release cannot store")
	}
	b.WantRefused(core.Invalid, "a takeover needs cluster version 11", &leases.TakeOver{})
}

func TestUpgradeMakesARehearsalACopy(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.TakeoverVersion - 1})
	db := b.EnableLeaseMount("db/")
	restored, snapshot := b.IssueLease(db, b.Root, "creds/1", ""), b.Clone()
	b.M.Meta.Cluster.ClusterID = "staging"
	b.Restore(snapshot, 10)
	b.M.Restores.Last.Rehearsal = true
	b.At = b.At.Add(time.Second)
	own := b.IssueLease(db, b.Root, "creds/2", "")
	b.UpgradeCluster()
	for id, want := range map[string]bool{restored: true, own: false} {
		if l, _ := leases.Of(b.M).Table.Row(id); l.Inherited != want || !b.M.Restores.Last.Copy {
			t.Errorf("%s: got inherited=%v in %+v, want %v in a copy", id, l.Inherited, b.M.Restores.Last, want)
		}
	}
}
