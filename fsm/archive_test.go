package fsm

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

var folderArchive = ArchiveConfig{
	Location: ArchiveLocation{PathPrefix: "/archive"}, Retention: time.Hour, BaseInterval: time.Minute,
}

// takeRole enables the archive, or changes the role.
func (b *fixture) takeRole(role ArchiveRole) {
	b.Helper()
	c := folderArchive
	c.Revision, c.Role = b.m.maintenance.archive.Revision, role
	b.mustApply(&PutArchive{Config: c})
}

func TestPutArchive(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	for text, change := range map[string]func(*ArchiveConfig){
		"must be at least 1s": func(c *ArchiveConfig) { c.Retention = 0 },
		"needs has_standby":   func(c *ArchiveConfig) { c.StopAfter = time.Minute },
		"at least 10s":        func(c *ArchiveConfig) { c.HasStandby, c.StopAfter = true, time.Second },
		"folder or a bucket":  func(c *ArchiveConfig) { c.Location.S3 = &S3Target{} },
		"needs a folder":      func(c *ArchiveConfig) { c.Role = 9 },
	} {
		c := folderArchive
		change(&c)
		b.wantRefused(Invalid, text, &PutArchive{Config: c})
	}
	past := b.clone()
	b.takeRole(RolePrimary)
	b.wantStale(&PutArchive{Config: folderArchive})
	b.snapshotAndRestore()
	past.MergeClusterState(b.m)
	if c := past.Maintenance().Archive(); !c.Enabled() || c.RoleSince != b.at {
		t.Errorf("got %+v after a restore, want the present archive", c)
	}
	b.mustApply(&PutArchive{Config: ArchiveConfig{Revision: 1}})
	if c := b.m.Maintenance().Archive(); c.Enabled() {
		t.Errorf("got %+v, want no archive", c)
	}
}

func TestOnlyAPrimaryAcceptsWrites(t *testing.T) {
	for _, role := range []ArchiveRole{RolePrimary, RoleDemoting, RoleStandby, RoleReplaced} {
		b := newFixture(t)
		b.upgradeCluster()
		b.takeRole(role)
		b.mustApply(&OpenSession{Session: SessionID{1}, Node: "n"})
		s := b.m.sessions[SessionID{1}]
		create := b.createCommand(b.root, nil)
		wrapped, err := NewForRequest("request", &RevokeToken{Caller: b.as(b.root), Target: Target{Accessor: create.Token.Accessor}})
		if err != nil {
			t.Fatal(err)
		}
		for i, c := range []Command{create, wrapped} {
			if r := s.applyDeduplicated(uint64(i), b.m, c); (r.Code == Unavailable) != (role != RolePrimary) {
				t.Errorf("%v: %T gives %v", role, c, r.Err())
			}
		}
		if r := s.applyDeduplicated(9, b.m, &PutAutopilot{Caller: b.as(b.root)}); r.Code == Unavailable {
			t.Errorf("%v: got %v, want the cluster to be operable", role, r.Err())
		}
	}
}

func TestPromotionTakesNothingFromAnEarlierTimeAsPrimary(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	b.takeRole(RolePrimary)
	kept := b.createToken(b.root, nil)
	archived := b.clone()
	lost := b.createToken(b.root, nil)
	b.mustApply(&PutLock{Caller: b.as(b.root), Lock: Lock{Name: "lifted", Filter: `path == "auth/token/create"`}})
	b.mustApply(&PutPolicy{Policy: policy.Policy{Name: "lost"}})
	b.takeRole(RoleStandby)

	archived.MergePromoted(b.m, Succession{Claimed: true})
	b.m = archived
	b.check()
	b.wantAlive(true, kept)
	b.wantAlive(false, lost)
	if n := len(b.m.tokens.locksOf(b.m.tokens.forest.Find(kept), token.Instant(0))); n != 0 {
		t.Errorf("the token has %d locks, want none", n)
	}
	if c := b.m.Maintenance().Archive(); c.Role != RolePrimary || b.m.Maintenance().LastRestore().StoreEpoch != 1 {
		t.Errorf("got %+v, want a primary in a new store epoch", c)
	}
}

func TestATenureOutlastsChangesOfTheArchive(t *testing.T) {
	b := newCurrentFixture(t)
	b.mustApply(&PutArchive{Config: folderArchive, Setup: ArchiveSetup{Tenure: ArchiveTenure{Since: 5, ClaimKey: []byte{1}}}})
	b.takeRole(RoleStandby)
	b.snapshotAndRestore()
	if got := b.m.Maintenance().Archive().Tenure; got.Since != 5 {
		t.Errorf("got %+v after a change of the role, want the tenure", got)
	}
}

func TestDrillsOutlastAChangeOfTheArchive(t *testing.T) {
	b := newCurrentFixture(t)
	schedule := &ScheduleDrills{Caller: b.as(b.root), Interval: 24 * time.Hour}
	b.wantRefused(Invalid, "has no archive", schedule)
	config := ArchiveConfig{Location: ArchiveLocation{PathPrefix: "/a"}, Retention: time.Hour, BaseInterval: time.Hour}
	b.mustApply(&PutArchive{Config: config})
	b.mustApply(schedule)
	good, failed := DrillRun{Start: b.at, End: b.at}, DrillRun{Start: b.at, End: b.at + 1, Error: "damaged"}
	b.mustApplyAll([]Command{&RecordDrill{good}, &RecordDrill{failed}})
	config.Revision = 1
	b.mustApply(&PutArchive{Config: config})
	b.snapshotAndRestore()
	want := Drills{Interval: 24 * time.Hour, Last: failed, Good: good, Failures: 1}
	if got := b.m.Maintenance().Archive().Drills; got != want || got.Next() != failed.End.Add(drillRetry) {
		t.Errorf("got %+v, due at %d, want %+v with an early retry", got, got.Next(), want)
	}
}

func TestAnEmergencyRootSurvivesNoPromotionAndNoRestore(t *testing.T) {
	for name, merge := range map[string]func(m, present *Machine){
		"promotion": func(m, present *Machine) { m.MergePromoted(present, Succession{Claimed: true}) },
		"restore":   func(m, present *Machine) { m.MergeClusterState(present) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newCurrentFixture(t)
			b.takeRole(RolePrimary)
			emergency := b.generateRoot(EmergencyRootPath)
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
	c.Caller, c.Elevated = Caller{}, true
	c.Token.Parent, c.Token.Path, c.Token.Policies = token.Hash{}, path, []string{policy.Root}
	b.mustApply(c)
	return c.Token.Hash
}

func TestASiteThatDoesNotServeRevokesOnlyItsOwnRootTokens(t *testing.T) {
	const ordinary = "sys/generate-root/update"
	for _, tc := range []struct {
		name       string
		wasPrimary bool
		role       ArchiveRole
		newPath    string // of a token that is generated in the role; "" selects the first root token
		want       bool
	}{
		{"the first token of a new standby", false, RoleStandby, "", false},
		{"a new token of a new standby", false, RoleStandby, ordinary, true},
		{"an old token of a former primary", true, RoleStandby, "", false},
		{"a new token of a former primary", true, RoleReplaced, ordinary, true},
		{"a token that a demotion may ship", true, RoleDemoting, ordinary, false},
		{"an emergency token during a demotion", true, RoleDemoting, EmergencyRootPath, true},
	} {
		b := newCurrentFixture(t)
		if tc.wasPrimary {
			b.mustApply(&PutArchive{Config: folderArchive, Setup: ArchiveSetup{Tenure: ArchiveTenure{Since: 5, ClaimKey: []byte{1}}}})
		}
		b.takeRole(tc.role)
		b.at++
		target := b.root
		if tc.newPath != "" {
			target = b.generateRoot(tc.newPath)
		}
		if r := b.m.applyInRole(&RevokeToken{Target: Target{Token: target}}); (r.Count == 1) != tc.want {
			t.Errorf("%s: got %v, want revoked: %v", tc.name, r.Err(), tc.want)
		}
	}
}

func TestTheSnapshotOfAStandbyBringsOnlyItsSharedRootTokensToAnotherCluster(t *testing.T) {
	b := newCurrentFixture(t)
	b.mustApply(&PutArchive{Config: folderArchive, Setup: ArchiveSetup{Tenure: ArchiveTenure{Since: 5, ClaimKey: []byte{1}}}})
	b.takeRole(RoleStandby)
	b.at++
	generated := b.generateRoot("sys/generate-root")
	m := restoreAt(t, newClusterNamed(t, "other", ClusterVersion), b.m, b.at)
	_, hasShared := m.Lookup(b.root, b.at)
	if _, hasGenerated := m.Lookup(generated, b.at); hasGenerated || !hasShared {
		t.Errorf("got the generated token: %v, and the shared one: %v; want only the shared one", hasGenerated, hasShared)
	}
}

func TestTheRootTokensOfAStandbyEndWhenItServes(t *testing.T) {
	for name, serve := range map[string]func(*fixture){
		"without the archive": func(b *fixture) {
			b.mustApply(&PutArchive{Config: ArchiveConfig{Revision: b.m.maintenance.archive.Revision}})
		},
		"as the primary":            func(b *fixture) { b.takeRole(RolePrimary) },
		"from its earlier snapshot": func(b *fixture) { b.m = restoreAt(t, b.m, b.m, b.at) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newCurrentFixture(t)
			b.takeRole(RoleStandby)
			b.at++
			generated := b.generateRoot("sys/generate-root")
			b.takeRole(RoleStandby)
			b.wantAlive(true, generated)
			serve(b)
			b.wantAlive(false, generated)
			b.wantAlive(true, b.root)
		})
	}
}
