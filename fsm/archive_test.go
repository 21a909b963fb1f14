package fsm

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

var folderArchive = site.ArchiveConfig{
	Location: site.ArchiveLocation{PathPrefix: "/archive"}, Retention: time.Hour, BaseInterval: time.Minute,
}

// takeRole enables the archive, or changes the role.
func (b *fixture) takeRole(role site.ArchiveRole) {
	b.Helper()
	c := folderArchive
	c.Revision, c.Role = site.Of(b.m).archive.Revision, role
	b.mustApply(&site.PutArchive{Config: c})
}

func TestPutArchive(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	for text, change := range map[string]func(*site.ArchiveConfig){
		"must be at least 1s": func(c *site.ArchiveConfig) { c.Retention = 0 },
		"needs has_standby":   func(c *site.ArchiveConfig) { c.StopAfter = time.Minute },
		"at least 10s":        func(c *site.ArchiveConfig) { c.HasStandby, c.StopAfter = true, time.Second },
		"folder or a bucket":  func(c *site.ArchiveConfig) { c.Location.S3 = &site.S3Target{} },
		"needs a folder":      func(c *site.ArchiveConfig) { c.Role = 9 },
	} {
		c := folderArchive
		change(&c)
		b.wantRefused(core.Invalid, text, &site.PutArchive{Config: c})
	}
	past := b.clone()
	b.takeRole(site.RolePrimary)
	b.wantStale(&site.PutArchive{Config: folderArchive})
	b.snapshotAndRestore()
	past.MergeClusterState(b.m)
	if c := site.Of(past).Archive(); !c.Enabled() || c.RoleSince != b.at {
		t.Errorf("got %+v after a restore, want the present archive", c)
	}
	b.mustApply(&site.PutArchive{Config: site.ArchiveConfig{Revision: 1}})
	if c := site.Of(b.m).Archive(); c.Enabled() {
		t.Errorf("got %+v, want no archive", c)
	}
}

func TestOnlyAPrimaryAcceptsWrites(t *testing.T) {
	for _, role := range []site.ArchiveRole{site.RolePrimary, site.RoleDemoting, site.RoleStandby, site.RoleReplaced} {
		b := newFixture(t)
		b.upgradeCluster()
		b.takeRole(role)
		b.mustApply(&core.OpenSession{Session: core.SessionID{1}, Node: "n"})
		s := b.m.sessions[core.SessionID{1}]
		create := b.createCommand(b.root, nil)
		wrapped, err := core.NewForRequest("request", &core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Accessor: create.Token.Accessor}})
		if err != nil {
			t.Fatal(err)
		}
		for i, c := range []core.Command{create, wrapped} {
			if r := s.applyDeduplicated(uint64(i), b.m, c); (r.Code == core.Unavailable) != (role != site.RolePrimary) {
				t.Errorf("%v: %T gives %v", role, c, r.Err())
			}
		}
		if r := s.applyDeduplicated(9, b.m, &members.PutAutopilot{Caller: b.as(b.root)}); r.Code == core.Unavailable {
			t.Errorf("%v: got %v, want the cluster to be operable", role, r.Err())
		}
	}
}

func TestPromotionTakesNothingFromAnEarlierTimeAsPrimary(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	b.takeRole(site.RolePrimary)
	kept := b.createToken(b.root, nil)
	archived := b.clone()
	lost := b.createToken(b.root, nil)
	b.mustApply(&core.PutLock{Caller: b.as(b.root), Lock: core.Lock{Name: "lifted", Filter: `path == "auth/token/create"`}})
	b.mustApply(&core.PutPolicy{Policy: policy.Policy{Name: "lost"}})
	b.takeRole(site.RoleStandby)

	site.MergePromoted(archived, b.m, site.Succession{Claimed: true})
	b.m = archived
	b.check()
	b.wantAlive(true, kept)
	b.wantAlive(false, lost)
	if n := len(b.m.Tokens.LocksOf(b.m.Tokens.Forest.Find(kept), token.Instant(0))); n != 0 {
		t.Errorf("the token has %d locks, want none", n)
	}
	if c := site.Of(b.m).Archive(); c.Role != site.RolePrimary || site.Of(b.m).LastRestore().StoreEpoch != 1 {
		t.Errorf("got %+v, want a primary in a new store epoch", c)
	}
}

func TestATenureOutlastsChangesOfTheArchive(t *testing.T) {
	b := newCurrentFixture(t)
	b.mustApply(&site.PutArchive{Config: folderArchive, Setup: site.ArchiveSetup{Tenure: site.ArchiveTenure{Since: 5, ClaimKey: []byte{1}}}})
	b.takeRole(site.RoleStandby)
	b.snapshotAndRestore()
	if got := site.Of(b.m).Archive().Tenure; got.Since != 5 {
		t.Errorf("got %+v after a change of the role, want the tenure", got)
	}
}

func TestDrillsOutlastAChangeOfTheArchive(t *testing.T) {
	b := newCurrentFixture(t)
	schedule := &site.ScheduleDrills{Caller: b.as(b.root), Interval: 24 * time.Hour}
	b.wantRefused(core.Invalid, "has no archive", schedule)
	config := site.ArchiveConfig{Location: site.ArchiveLocation{PathPrefix: "/a"}, Retention: time.Hour, BaseInterval: time.Hour}
	b.mustApply(&site.PutArchive{Config: config})
	b.mustApply(schedule)
	good, failed := site.DrillRun{Start: b.at, End: b.at}, site.DrillRun{Start: b.at, End: b.at + 1, Error: "damaged"}
	b.mustApplyAll([]core.Command{&site.RecordDrill{good}, &site.RecordDrill{failed}})
	config.Revision = 1
	b.mustApply(&site.PutArchive{Config: config})
	b.snapshotAndRestore()
	want := site.Drills{Interval: 24 * time.Hour, Last: failed, Good: good, Failures: 1}
	if got := site.Of(b.m).Archive().Drills; got != want || got.Next() != failed.End.Add(site.drillRetry) {
		t.Errorf("got %+v, due at %d, want %+v with an early retry", got, got.Next(), want)
	}
}

func TestAnEmergencyRootSurvivesNoPromotionAndNoRestore(t *testing.T) {
	for name, merge := range map[string]func(m, present *core.Machine){
		"promotion": func(m, present *core.Machine) { site.MergePromoted(m, present, site.Succession{Claimed: true}) },
		"restore":   func(m, present *core.Machine) { m.MergeClusterState(present) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newCurrentFixture(t)
			b.takeRole(site.RolePrimary)
			emergency := b.generateRoot(site.EmergencyRootPath)
			child := b.createToken(emergency, nil)
			next := b.clone()
			merge(next, b.m)
			b.m = next
			b.check()
			b.wantAlive(false, emergency, child)
			b.wantAlive(true, b.root)
		})
	}
}

// generateRoot creates a root token as generate-root does.
func (b *fixture) generateRoot(path string) token.Hash {
	b.Helper()
	c := b.createCommand(b.root, nil)
	c.Caller, c.Elevated = core.Caller{}, true
	c.Token.Parent, c.Token.Path, c.Token.Policies = token.Hash{}, path, []string{policy.Root}
	b.mustApply(c)
	return c.Token.Hash
}

func TestASiteThatDoesNotServeRevokesOnlyItsOwnRootTokens(t *testing.T) {
	const ordinary = "sys/generate-root/update"
	for _, tc := range []struct {
		name       string
		wasPrimary bool
		role       site.ArchiveRole
		newPath    string // of a token that is generated in the role; "" selects the first root token
		want       bool
	}{
		{"the first token of a new standby", false, site.RoleStandby, "", false},
		{"a new token of a new standby", false, site.RoleStandby, ordinary, true},
		{"an old token of a former primary", true, site.RoleStandby, "", false},
		{"a new token of a former primary", true, site.RoleReplaced, ordinary, true},
		{"a token that a demotion may ship", true, site.RoleDemoting, ordinary, false},
		{"an emergency token during a demotion", true, site.RoleDemoting, site.EmergencyRootPath, true},
	} {
		b := newCurrentFixture(t)
		if tc.wasPrimary {
			b.mustApply(&site.PutArchive{Config: folderArchive, Setup: site.ArchiveSetup{Tenure: site.ArchiveTenure{Since: 5, ClaimKey: []byte{1}}}})
		}
		b.takeRole(tc.role)
		b.at++
		target := b.root
		if tc.newPath != "" {
			target = b.generateRoot(tc.newPath)
		}
		if r := b.m.applyInRole(&core.RevokeToken{Target: core.Target{Token: target}}); (r.Count == 1) != tc.want {
			t.Errorf("%s: got %v, want revoked: %v", tc.name, r.Err(), tc.want)
		}
	}
}

func TestTheSnapshotOfAStandbyBringsOnlyItsSharedRootTokensToAnotherCluster(t *testing.T) {
	b := newCurrentFixture(t)
	b.mustApply(&site.PutArchive{Config: folderArchive, Setup: site.ArchiveSetup{Tenure: site.ArchiveTenure{Since: 5, ClaimKey: []byte{1}}}})
	b.takeRole(site.RoleStandby)
	b.at++
	generated := b.generateRoot("sys/generate-root")
	m := restoreAt(t, newClusterNamed(t, "other", core.ClusterVersion), b.m, b.at)
	_, hasShared := m.Lookup(b.root, b.at)
	if _, hasGenerated := m.Lookup(generated, b.at); hasGenerated || !hasShared {
		t.Errorf("got the generated token: %v, and the shared one: %v; want only the shared one", hasGenerated, hasShared)
	}
}

func TestTheRootTokensOfAStandbyEndWhenItServes(t *testing.T) {
	for name, serve := range map[string]func(*fixture){
		"without the archive": func(b *fixture) {
			b.mustApply(&site.PutArchive{Config: site.ArchiveConfig{Revision: site.Of(b.m).archive.Revision}})
		},
		"as the primary":            func(b *fixture) { b.takeRole(site.RolePrimary) },
		"from its earlier snapshot": func(b *fixture) { b.m = restoreAt(t, b.m, b.m, b.at) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newCurrentFixture(t)
			b.takeRole(site.RoleStandby)
			b.at++
			generated := b.generateRoot("sys/generate-root")
			b.takeRole(site.RoleStandby)
			b.wantAlive(true, generated)
			serve(b)
			b.wantAlive(false, generated)
			b.wantAlive(true, b.root)
		})
	}
}
