package recovery_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
)

// company has the user amy with a passcode. She is in the external group devs and in team, which is in all.
// Each group grants the policy of its name.
type company struct {
	*fsmtest.Fixture
	method     mount.Mount
	login      token.Hash
	amy, alias identity.ID
}

var team, all, devs = fsmtest.IDOf("team"), fsmtest.IDOf("all"), fsmtest.IDOf("devs")

func putGroup(c identity.GroupChange) core.Command { return &entity.PutGroup{Change: c} }

func newCompany(t *testing.T) *company {
	c := new(company)
	c.Fixture, c.method = fsmtest.NewIdentityFixture(t)
	c.MustApply(c.ExternalGroup(1, c.method, "devs"))
	c.MustApply(putGroup(identity.GroupChange{ID: devs, Name: new("devs"), Policies: &[]string{"devs"}}))
	c.login, c.amy = c.LogIn(c.method, "amy", "devs")
	c.MustApply(&entity.PutEntity{Change: identity.EntityChange{ID: c.amy, Name: new("amy")}})
	c.MustApply(putGroup(identity.GroupChange{ID: team, Create: true, Name: new("team"), Policies: &[]string{"team"}, Members: &[]identity.ID{c.amy}}))
	c.MustApply(putGroup(identity.GroupChange{ID: all, Create: true, Name: new("all"), Policies: &[]string{"all"}, Subgroups: &[]identity.ID{team}}))
	c.MustApply(c.PutMFAMethod("m"))
	c.MustApply(c.AddMFASecret(c.amy.String(), "s"))
	e, _ := c.M.Identities().Entity(c.amy)
	a, _ := e.Aliases.On(c.method.Accessor)
	c.alias = a.ID
	return c
}

func miss(accessor, path string) func(*company) {
	return func(c *company) {
		c.MustApply(&recovery.RecordMiss{Target: recovery.MissedIdentity, Accessor: accessor, Path: path})
	}
}

func TestUndoOfAGroup(t *testing.T) {
	other := fsmtest.NthID(2)
	empty := []string{"amy in team: unknown", "team: returns", "team: unknown"}
	for name, row := range map[string]struct {
		group    identity.ID
		later    func(*company)
		report   []string
		policies []string
	}{
		"with members and parent": {team, func(c *company) { c.LogIn(c.method, "amy", "devs") }, []string{"team: returns"}, []string{"all", "devs", "team"}},
		"with subgroups":          {all, func(*company) {}, []string{"all: returns"}, []string{"all", "devs", "team"}},
		"external":                {devs, func(*company) {}, []string{"devs: returns"}, []string{"all", "devs", "team"}},
		"external after a login": {devs, func(c *company) { c.LogIn(c.method, "amy") },
			[]string{"amy in devs: unknown", "devs: returns"}, []string{"all", "team"}},
		"alias deleted": {devs, func(c *company) { c.MustApply(&entity.DeleteGroupAlias{ID: fsmtest.NthID(1)}) },
			[]string{"devs: ended", "devs: returns"}, []string{"all", "team"}},
		"parent written": {team, func(c *company) { c.MustApply(putGroup(identity.GroupChange{ID: all, Subgroups: &[]identity.ID{}})) },
			[]string{"team: returns", "team: unknown"}, []string{"devs"}},
		"parent deleted": {team, func(c *company) { c.MustApply(&entity.DeleteGroup{ID: all}) },
			[]string{"team: returns", "team: unknown"}, []string{"devs"}},
		"name free again": {team, func(c *company) {
			c.MustApply(putGroup(identity.GroupChange{ID: other, Create: true, Name: new("Team")}))
			c.MustApply(&entity.DeleteGroup{ID: other})
		}, empty, []string{"devs"}},
		"change of a parent missed":          {all, miss("", "all"), []string{"all: returns", "all: unknown", "team in all: unknown"}, []string{"devs", "team"}},
		"change of an external group missed": {devs, miss("", "devs"), []string{"devs: returns", "devs: unknown", "devs: unknown"}, []string{"all", "team"}},
		"change missed":                      {team, miss("", "Team"), empty, []string{"devs"}},
		"another change missed":              {team, miss("", "x"), []string{"team: returns"}, []string{"all", "devs", "team"}},
		"deleted again by name":              {team, func(c *company) { c.MustApply(&entity.DeleteGroup{Name: "TEAM"}) }, []string{"team: ended"}, []string{"devs"}},
		"name taken": {team, func(c *company) {
			c.MustApply(putGroup(identity.GroupChange{ID: other, Create: true, Name: new("team")}))
		},
			[]string{"team: name_taken"}, []string{"devs"}},
		"missed by a revocation": {team, func(c *company) { c.MustApply(c.RevokeByFilter(`group == "all"`)) }, empty, []string{"devs"}},
		"another revocation":     {team, func(c *company) { c.MustApply(c.RevokeByFilter(`group == "x"`)) }, []string{"team: returns"}, []string{"all", "devs", "team"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCompany(t)
			l := afterMistake(c.Fixture, &entity.DeleteGroup{ID: row.group})
			row.later(c)
			l.wantUndo(row.report...)
			c.WantIdentityPolicies(c.amy, row.policies...)
		})
	}
}

func TestGroupInDoubtIsEmptyAndReportedUntilItsPoliciesAreWritten(t *testing.T) {
	c := newCompany(t)
	l := afterMistake(c.Fixture, &entity.DeleteGroup{ID: team})
	miss("", "team")(c)
	l.wantUndo("amy in team: unknown", "team: returns", "team: unknown")
	if s := c.M.Identities(); s.MemberCount(s.Group(team)) != 0 {
		t.Errorf("got the members %v, want none", s.Members(s.Group(team)))
	}
	c.MustApply(putGroup(identity.GroupChange{ID: all, Subgroups: &[]identity.ID{team}}))
	l.wantUndo("amy in team: unknown", "team: already_back", "team: unknown")
	c.MustApply(putGroup(identity.GroupChange{ID: team, Policies: &[]string{}}))
	l.wantUndo("team: already_back")
}

func TestGroupIsInDoubtIfItsParentHasReturnedWithoutIt(t *testing.T) {
	c := newCompany(t)
	parent := afterMistake(c.Fixture, &entity.DeleteGroup{ID: all})
	c.MustApply(&entity.DeleteGroup{ID: team})
	steps := parent.steps()

	c = newCompany(t)
	c.MustApply(&entity.DeleteGroup{ID: all})
	l := afterMistake(c.Fixture, &entity.DeleteGroup{ID: team})
	c.MustApply(steps[0])
	l.wantUndo("team: returns", "team: unknown")
	c.WantIdentityPolicies(c.amy, "devs")
}

func TestUndoOfAnEntity(t *testing.T) {
	remove := func(c *company, id identity.ID) { c.MustApply(&entity.DeleteEntities{IDs: []identity.ID{id}}) }
	logInAndLeave := func(groups ...string) func(*company) {
		return func(c *company) {
			_, id := c.LogIn(c.method, "amy", groups...)
			remove(c, id)
		}
	}
	write := func(group identity.ID) func(*company) {
		return func(c *company) { c.MustApply(putGroup(identity.GroupChange{ID: group, Members: &[]identity.ID{}})) }
	}
	revoke := func(filter string) func(*company) { return func(c *company) { c.MustApply(c.RevokeByFilter(filter)) } }
	everything, works, disabled := []string{"all", "devs", "team"}, []string{"amy: returns"}, []string{"amy: returns", "amy: unknown"}
	for name, row := range map[string]struct {
		later    func(*company)
		report   []string
		standing identity.Standing
		policies []string
	}{
		"whole":                 {func(*company) {}, works, identity.Active, everything},
		"another login":         {func(c *company) { c.LogIn(c.method, "bob") }, works, identity.Active, everything},
		"another group written": {write(all), works, identity.Active, everything},
		"another change missed": {miss("", "bob"), works, identity.Active, everything},
		"another revocation":    {revoke(`owner == "bob"`), works, identity.Active, everything},
		"alias deleted": {func(c *company) { c.MustApply(&entity.DeleteEntityAlias{ID: c.alias}) },
			[]string{"amy: ended", "amy: returns"}, identity.Active, []string{"all", "team"}},

		"deleted again":         {func(c *company) { remove(c, c.amy) }, []string{"amy: ended"}, identity.Deleted, nil},
		"deleted again by name": {func(c *company) { c.MustApply(&entity.DeleteEntities{Name: "Amy"}) }, []string{"amy: ended"}, identity.Deleted, nil},
		"account taken":         {func(c *company) { c.LogIn(c.method, "amy") }, []string{"amy: name_taken"}, identity.Deleted, nil},

		"account free again":  {logInAndLeave("devs"), disabled, identity.Disabled, everything},
		"external group left": {logInAndLeave(), disabled, identity.Disabled, []string{"all", "team"}},
		"name free again": {func(c *company) {
			c.MustApply(&entity.PutEntity{Change: identity.EntityChange{ID: fsmtest.NthID(2), Create: true, Name: new("Amy")}})
			remove(c, fsmtest.NthID(2))
		}, disabled, identity.Disabled, everything},
		"members written":  {write(team), append([]string{"amy in team: ended"}, disabled...), identity.Disabled, []string{"devs"}},
		"group deleted":    {func(c *company) { c.MustApply(&entity.DeleteGroup{ID: team}) }, disabled, identity.Disabled, []string{"devs"}},
		"missed by ID":     {func(c *company) { miss("", team.String()+" "+c.amy.String())(c) }, disabled, identity.Disabled, everything},
		"missed by name":   {miss("", "Amy"), disabled, identity.Disabled, everything},
		"missed by alias":  {func(c *company) { miss(c.method.Accessor, "amy")(c) }, disabled, identity.Disabled, everything},
		"revoked by name":  {revoke(`owner == "amy"`), disabled, identity.Disabled, everything},
		"revoked by group": {revoke(`group == "all"`), disabled, identity.Disabled, everything},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCompany(t)
			l := afterMistake(c.Fixture, &entity.DeleteEntities{IDs: []identity.ID{c.amy}})
			row.later(c)
			l.wantUndo(row.report...)
			c.WantIdentityPolicies(c.amy, row.policies...)
			_, hasSecret := loginmfa.Of(c.M).Secret("m", c.amy.String())
			if got := c.M.Tokens.Status(c.login, c.At).Entity; got != row.standing || hasSecret == (got == identity.Deleted) {
				t.Errorf("got the standing %v and a passcode: %v; want %v, and a passcode unless it is deleted", got, hasSecret, row.standing)
			}
			if row.standing == identity.Disabled {
				l.wantUndo("amy: already_back", "amy: unknown")
				c.SetDisabled(c.amy, false)
				l.wantUndo("amy: already_back")
			}
		})
	}
}

func TestEntityReturnsWithoutADestroyedPasscode(t *testing.T) {
	c := newCompany(t)
	l := afterMistake(c.Fixture, &entity.DeleteEntities{IDs: []identity.ID{c.amy}})
	c.MustApply(&loginmfa.DestroyMFASecret{Method: "m", Entity: c.amy.String()})
	l.wantUndo("amy: ended", "amy: returns")
	if _, has := loginmfa.Of(c.M).Secret("m", c.amy.String()); has {
		t.Error("the secret is back")
	}
}

func TestManyEntitiesReturnInBoundedSteps(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	var creations []core.Command
	for i := range identity.MaxBatch {
		creations = append(creations, &entity.PutEntity{Change: identity.EntityChange{ID: fsmtest.NthID(i), Create: true}})
	}
	b.MustApplyAll(creations)
	steps := afterMistake(b, &entity.DeleteEntities{IDs: fsmtest.FirstIDs(identity.MaxBatch)}).steps()
	if b.MustApplyAll(steps); len(steps) < 2 || len(steps) > 8 || b.M.Identities().Len() != identity.MaxBatch {
		t.Errorf("got %d entities in %d steps, want all in a few", b.M.Identities().Len(), len(steps))
	}
}

func TestRestoreToAMomentKeepsAnUndoneDeletionUndone(t *testing.T) {
	c := newCompany(t)
	e, _ := c.M.Identities().Entity(c.amy)
	rw := c.MarkMoment(restore.RewindConfig{})
	c.MustApply(&entity.DeleteEntities{IDs: []identity.ID{c.amy}})
	e.Leave(team)
	e.Disabled = true
	c.MustApply(&entity.ReturnEntities{Entities: []identity.EntityRow{e.Row()}})
	c.Rewind(rw)
	c.WantIdentityPolicies(c.amy, "devs")
	if e, _ := c.M.Identities().Entity(c.amy); !e.Disabled {
		t.Error("the restore has enabled an entity that the undo returned disabled")
	}
}

func TestPlanHasTheIDsOfEntitiesAndGroups(t *testing.T) {
	c := newCompany(t)
	if got := recovery.PlanUndo(afterMistake(c.Fixture, &entity.DeleteGroup{ID: team}).rw)[0].ID; got != team.String() {
		t.Errorf("got the group %q, want %v", got, team)
	}
	c = newCompany(t)
	if got := recovery.PlanUndo(afterMistake(c.Fixture, &entity.DeleteEntities{IDs: []identity.ID{c.amy}}).rw)[0].ID; got != c.amy.String() {
		t.Errorf("got the entity %q, want %v", got, c.amy)
	}
}
