package site_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// takeRole enables the archive, or changes the role.
func takeRole(b *fsmtest.Fixture, role site.ArchiveRole) {
	b.Helper()
	c := fsmtest.FolderArchive
	c.Revision, c.Role = site.Of(b.M).Archive().Revision, role
	b.MustApply(&site.PutArchive{Config: c})
}

func TestPutArchive(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	for text, change := range map[string]func(*site.ArchiveConfig){
		"must be at least 1s": func(c *site.ArchiveConfig) { c.Retention = 0 },
		"needs has_standby":   func(c *site.ArchiveConfig) { c.StopAfter = time.Minute },
		"at least 10s":        func(c *site.ArchiveConfig) { c.HasStandby, c.StopAfter = true, time.Second },
		"folder or a bucket":  func(c *site.ArchiveConfig) { c.Location.S3 = &site.S3Target{} },
		"needs a folder":      func(c *site.ArchiveConfig) { c.Role = 9 },
	} {
		c := fsmtest.FolderArchive
		change(&c)
		b.WantRefused(core.Invalid, text, &site.PutArchive{Config: c})
	}
	past := b.Clone()
	takeRole(b, site.RolePrimary)
	b.WantStale(&site.PutArchive{Config: fsmtest.FolderArchive})
	b.SnapshotAndRestore()
	restore.Merge(past, b.M, core.Way{})
	if c := site.Of(past).Archive(); !c.Enabled() || c.RoleSince != b.At {
		t.Errorf("got %+v after a restore, want the present archive", c)
	}
	b.MustApply(&site.PutArchive{Config: site.ArchiveConfig{Revision: 1}})
	if c := site.Of(b.M).Archive(); c.Enabled() {
		t.Errorf("got %+v, want no archive", c)
	}
}

// propose applies a command in a session, because only such commands are checked against the role.
func propose(b *fsmtest.Fixture, c core.Command) core.Result {
	b.Helper()
	session := core.SessionID{1}
	b.MustApply(&core.OpenSession{Session: session, Node: "n"})
	kind, body, err := fsmtest.Registry.EncodeCommand(c)
	if err != nil {
		b.Fatal(err)
	}
	b.Index++
	g := core.Group{Session: session, Items: []core.Item{{Seq: b.Index, Kind: kind, Body: body}}}
	rs, err := b.M.Apply(b.Index, core.AppendEntry(nil, core.Entry{At: b.At, Groups: []core.Group{g}}))
	if err != nil {
		b.Fatal(err)
	}
	return rs[0]
}

func TestOnlyAPrimaryAcceptsWrites(t *testing.T) {
	for _, role := range []site.ArchiveRole{site.RolePrimary, site.RoleDemoting, site.RoleStandby, site.RoleReplaced} {
		b := fsmtest.NewFixture(t)
		b.UpgradeCluster()
		takeRole(b, role)
		create := b.CreateCommand(b.Root, nil)
		wrapped, err := core.NewForRequest("request", &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Accessor: create.Token.Accessor}})
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []core.Command{create, wrapped} {
			if r := propose(b, c); (r.Code == core.Unavailable) != (role != site.RolePrimary) {
				t.Errorf("%v: %T gives %v", role, c, r.Err())
			}
		}
		if r := propose(b, &members.PutAutopilot{Caller: b.As(b.Root)}); r.Code == core.Unavailable {
			t.Errorf("%v: got %v, want the cluster to be operable", role, r.Err())
		}
	}
}

func TestPromotionTakesNothingFromAnEarlierTimeAsPrimary(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	takeRole(b, site.RolePrimary)
	kept := b.CreateToken(b.Root, nil)
	archived := b.Clone()
	lost := b.CreateToken(b.Root, nil)
	b.MustApply(&core.PutLock{Caller: b.As(b.Root), Lock: core.Lock{Name: "lifted", Filter: `path == "auth/token/create"`}})
	b.MustApply(&core.PutPolicy{Policy: policy.Policy{Name: "lost"}})
	takeRole(b, site.RoleStandby)

	site.MergePromoted(archived, b.M, site.Succession{Claimed: true})
	b.M = archived
	b.Check()
	b.WantAlive(true, kept)
	b.WantAlive(false, lost)
	if n := len(b.M.Tokens.LocksOf(b.M.Tokens.Forest.Find(kept), token.Instant(0))); n != 0 {
		t.Errorf("the token has %d locks, want none", n)
	}
	if c := site.Of(b.M).Archive(); c.Role != site.RolePrimary || site.Of(b.M).LastRestore().StoreEpoch != 1 {
		t.Errorf("got %+v, want a primary in a new store epoch", c)
	}
}

func TestATenureOutlastsChangesOfTheArchive(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	b.MustApply(&site.PutArchive{Config: fsmtest.FolderArchive, Setup: site.ArchiveSetup{Tenure: site.ArchiveTenure{Since: 5, ClaimKey: []byte{1}}}})
	takeRole(b, site.RoleStandby)
	b.SnapshotAndRestore()
	if got := site.Of(b.M).Archive().Tenure; got.Since != 5 {
		t.Errorf("got %+v after a change of the role, want the tenure", got)
	}
}

func TestDrillsOutlastAChangeOfTheArchive(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	schedule := &site.ScheduleDrills{Caller: b.As(b.Root), Interval: 24 * time.Hour}
	b.WantRefused(core.Invalid, "has no archive", schedule)
	config := site.ArchiveConfig{Location: site.ArchiveLocation{PathPrefix: "/a"}, Retention: time.Hour, BaseInterval: time.Hour}
	b.MustApply(&site.PutArchive{Config: config})
	b.MustApply(schedule)
	good, failed := site.DrillRun{Start: b.At, End: b.At}, site.DrillRun{Start: b.At, End: b.At + 1, Error: "damaged"}
	b.MustApplyAll([]core.Command{&site.RecordDrill{good}, &site.RecordDrill{failed}})
	config.Revision = 1
	b.MustApply(&site.PutArchive{Config: config})
	b.SnapshotAndRestore()
	want := site.Drills{Interval: 24 * time.Hour, Last: failed, Good: good, Failures: 1}
	if got := site.Of(b.M).Archive().Drills; got != want || got.Next() != failed.End.Add(site.DrillRetry) {
		t.Errorf("got %+v, due at %d, want %+v with an early retry", got, got.Next(), want)
	}
}

func TestAnEmergencyRootSurvivesNoPromotionAndNoRestore(t *testing.T) {
	for name, merge := range map[string]func(m, present *core.Machine){
		"promotion": func(m, present *core.Machine) { site.MergePromoted(m, present, site.Succession{Claimed: true}) },
		"restore":   func(m, present *core.Machine) { restore.Merge(m, present, core.Way{}) },
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			takeRole(b, site.RolePrimary)
			emergency := generateRoot(b, site.EmergencyRootPath)
			child := b.CreateToken(emergency, nil)
			next := b.Clone()
			merge(next, b.M)
			b.M = next
			b.Check()
			b.WantAlive(false, emergency, child)
			b.WantAlive(true, b.Root)
		})
	}
}

// generateRoot creates a root token as generate-root does.
func generateRoot(b *fsmtest.Fixture, path string) token.Hash {
	b.Helper()
	c := b.CreateCommand(b.Root, nil)
	c.Caller, c.Elevated = core.Caller{}, true
	c.Token.Parent, c.Token.Path, c.Token.Policies = token.Hash{}, path, []string{policy.Root}
	b.MustApply(c)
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
		b := fsmtest.NewCurrentFixture(t)
		if tc.wasPrimary {
			b.MustApply(&site.PutArchive{Config: fsmtest.FolderArchive, Setup: site.ArchiveSetup{Tenure: site.ArchiveTenure{Since: 5, ClaimKey: []byte{1}}}})
		}
		takeRole(b, tc.role)
		b.At++
		target := b.Root
		if tc.newPath != "" {
			target = generateRoot(b, tc.newPath)
		}
		if r := propose(b, &core.RevokeToken{Target: core.Target{Token: target}}); (r.Count == 1) != tc.want {
			t.Errorf("%s: got %v, want revoked: %v", tc.name, r.Err(), tc.want)
		}
	}
}

func TestTheSnapshotOfAStandbyBringsOnlyItsSharedRootTokensToAnotherCluster(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	b.MustApply(&site.PutArchive{Config: fsmtest.FolderArchive, Setup: site.ArchiveSetup{Tenure: site.ArchiveTenure{Since: 5, ClaimKey: []byte{1}}}})
	takeRole(b, site.RoleStandby)
	b.At++
	generated := generateRoot(b, "sys/generate-root")
	m := fsmtest.RestoreAt(t, fsmtest.NewClusterNamed(t, "other", core.ClusterVersion), b.M, b.At)
	_, hasShared := m.Lookup(b.Root, b.At)
	if _, hasGenerated := m.Lookup(generated, b.At); hasGenerated || !hasShared {
		t.Errorf("got the generated token: %v, and the shared one: %v; want only the shared one", hasGenerated, hasShared)
	}
}

func TestTheRootTokensOfAStandbyEndWhenItServes(t *testing.T) {
	for name, serve := range map[string]func(*fsmtest.Fixture){
		"without the archive": func(b *fsmtest.Fixture) {
			b.MustApply(&site.PutArchive{Config: site.ArchiveConfig{Revision: site.Of(b.M).Archive().Revision}})
		},
		"as the primary":            func(b *fsmtest.Fixture) { takeRole(b, site.RolePrimary) },
		"from its earlier snapshot": func(b *fsmtest.Fixture) { b.M = fsmtest.RestoreAt(t, b.M, b.M, b.At) },
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			takeRole(b, site.RoleStandby)
			b.At++
			generated := generateRoot(b, "sys/generate-root")
			takeRole(b, site.RoleStandby)
			b.WantAlive(true, generated)
			serve(b)
			b.WantAlive(false, generated)
			b.WantAlive(true, b.Root)
		})
	}
}

func TestPromotionSetsTheTimeOfTheSiteBack(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	takeRole(b, site.RolePrimary)
	kept := b.CreateToken(b.Root, func(r *token.Record) { r.TTL = time.Hour })
	archived := b.Clone()
	realNow := archived.Now(0).Add(time.Minute)
	takeRole(b, site.RoleStandby)
	b.At = b.At.Add(10 * time.Hour)
	b.MustApply(&site.PutSchedule{Schedule: site.Schedule{Name: "s", Interval: time.Hour, Retain: 1, PathPrefix: "/b", FilePrefix: "s"}})
	b.MustApply(&site.RecordSnapshot{Name: "s", Run: site.SnapshotRun{Start: b.At, End: b.At, File: "f"}})
	join := &members.PutJoinToken{Caller: b.As(b.Root), Hash: members.JoinHash{1}, TTL: time.Hour}
	b.MustApply(join)

	report := site.MergePromoted(archived, b.M, site.Succession{Claimed: true, RealNow: realNow})
	b.M, b.At = archived, realNow
	b.Check()
	if got := b.M.Now(0); got != realNow || report.Aged != 0 || b.M.Restores.Last.TimeEpoch != 1 {
		t.Errorf("the time is %v ahead, the aging %v and the epoch %d, want 0, 0 and 1",
			got.Sub(realNow), report.Aged, b.M.Restores.Last.TimeEpoch)
	}
	b.WantAlive(true, kept)
	if got := site.Of(b.M).Schedules()[0].Next().Sub(realNow); got > time.Hour || got < 59*time.Minute {
		t.Errorf("the next snapshot is due in %v, want 1h", got)
	}
	b.At = realNow.Add(time.Hour)
	if r := b.Apply(&members.UseJoinToken{Hash: join.Hash, Node: members.NodeKey{1}}); r.Code != core.Forbidden {
		t.Errorf("got %v for the join token after its hour, want a refusal", r.Err())
	}
}

func TestADrillFromTheFuturePutsOffNoOther(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	takeRole(b, site.RolePrimary)
	b.MustApply(&site.ScheduleDrills{Caller: b.As(b.Root), Interval: time.Hour})
	end := b.At.Add(10 * time.Hour)
	b.MustApply(&site.RecordDrill{Run: site.DrillRun{Start: end.Add(-time.Minute), End: end}})
	drills := site.Of(b.M).Archive().Drills
	if got := drills.Next().Sub(b.M.Now(0)); got != time.Hour {
		t.Errorf("the next drill is due in %v, want 1h", got)
	}
}
