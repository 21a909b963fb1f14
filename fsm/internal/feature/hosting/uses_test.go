package hosting_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/hosting"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

var aws = mount.Mount{Path: "aws/", Type: mount.PluginType, UUID: "uuid-aws", Accessor: "aws_1"}

// login returns the step of a token that a user gets now.
func (f *fixture) login(id token.StepID, user string) token.Step {
	return token.Step{Kind: token.LoginStep, ID: id, At: f.At, Path: "auth/staff/login/" + user, Owner: user, Mount: "uuid-staff"}
}

// request returns the commands of an answered request by the caller with that line.
func (f *fixture) request(mt mount.Mount, caller ...token.Step) []core.Command {
	call := hosting.PluginCall{ID: mt.Path + "static/1", Origin: token.Trail{caller}.Pack()}
	return []core.Command{
		&hosting.BeginPluginCall{Caller: f.As(f.Root), Mount: mt.Path, UUID: mt.UUID, Call: call},
		&hosting.EndPluginCall{Mount: mt.UUID, ID: call.ID, Outcome: hosting.CallAnswered},
	}
}

func (f *fixture) wait() token.Instant {
	f.At = f.At.Add(time.Second)
	return f.At
}

func ofToken(id token.StepID) token.Source { return token.Source{Tokens: []token.StepID{id}} }
func ofOwner(name string) token.Source     { return token.Source{Owners: []string{name}} }

// wantUses compares the paths of the mounts that a source has used. "maybe " precedes an uncertain one.
func wantUses(t *testing.T, m *core.Machine, s token.Source, own token.Step, want ...string) {
	t.Helper()
	var got []string
	s.CoversUse = true
	for _, u := range hosting.KnownUses(m, m.Meta.At).Of(&s, own) {
		if !u.Certain {
			u.Path = "maybe " + u.Path
		}
		got = append(got, u.Path)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the source %+v has used %q, want %q", s, got, want)
	}
}

func TestSourceFindsOnlyTheMountsThatItHasUsed(t *testing.T) {
	f := newFixture(t)
	f.MustApply(&core.EnableMount{Mount: aws})
	amy, bob := f.login(1, "amy"), f.login(2, "bob")
	child := token.Step{Kind: token.BatchStep, ID: 3, At: f.wait(), Path: "auth/token/create", Owner: "amy"}
	f.MustApplyAll(f.request(ldap, amy, child))
	between := f.wait()
	f.wait()
	f.MustApplyAll(f.request(ldap, amy, child))
	after := f.wait()
	f.MustApplyAll(f.request(aws, bob, token.Step{Kind: token.GapStep}, token.Step{Kind: token.TokenStep, ID: 9}))
	f.MustApplyAll(f.request(aws, bob))
	f.SnapshotAndRestore()
	for name, c := range map[string]struct {
		source token.Source
		want   []string
	}{
		"method":                  {token.Source{Method: "auth/staff"}, []string{"aws/", "ldap/"}},
		"other method":            {token.Source{Method: "auth/other"}, nil},
		"login path":              {token.Source{Path: "auth/staff/login/amy"}, []string{"ldap/"}},
		"owner":                   {ofOwner("bob"), []string{"aws/"}},
		"token, or a long origin": {ofToken(child.ID), []string{"maybe aws/", "ldap/"}},
		"the mount":               {token.Source{Path: "aws"}, []string{"aws/"}},
		"a path in the mount":     {token.Source{Path: "aws/static/r"}, []string{"maybe aws/"}},
		"use since the theft":     {token.Source{Owners: []string{"amy"}, Since: between}, []string{"ldap/"}},
		"use before the theft":    {token.Source{Method: "auth/staff", Since: after}, []string{"aws/"}},
		"spared branch":           {token.Source{Owners: []string{"amy"}, Spared: []token.StepID{child.ID}}, nil},
	} {
		t.Run(name, func(t *testing.T) { wantUses(t, f.M, c.source, token.Step{}, c.want...) })
	}
}

func TestUseOutlastsItsMountAndEveryRestore(t *testing.T) {
	f := newFixture(t)
	before := f.Clone()
	f.MustApply(&core.EnableMount{Mount: aws})
	f.MustApplyAll(f.request(aws, f.login(1, "amy")))
	f.MustApply(&core.MoveMount{From: aws.Path, To: "cloud/"})
	f.MustApply(&core.DisableMount{Path: "cloud/"})
	atNewCluster := f.Clone()
	restore.Merge(atNewCluster, newFixture(t).M, core.Way{})
	restore.Merge(before, f.M, core.Way{})
	for _, m := range []*core.Machine{f.M, before, atNewCluster} {
		wantUses(t, m, ofOwner("amy"), token.Step{}, "cloud/")
		wantUses(t, m, ofOwner("bob"), token.Step{})
	}
}

func TestAnybodyMayHaveUsedAMountBeforeTheUpgrade(t *testing.T) {
	f := newFixtureAt(t, hosting.UsesVersion-1)
	f.MustApplyAll(f.request(ldap, f.login(1, "amy")))
	wantUses(t, f.M, ofOwner("bob"), token.Step{}, "maybe ldap/")
	backup := f.Clone()
	f.UpgradeCluster()
	f.MustApply(&core.EnableMount{Mount: aws})
	restore.Merge(backup, fixtureWithoutMounts(t), core.Way{})
	f.wait()
	later := f.login(2, "bob")
	for _, m := range []*core.Machine{f.M, backup} {
		wantUses(t, m, ofOwner("bob"), token.Step{}, "maybe ldap/")
		wantUses(t, m, token.Source{Owners: []string{"bob"}, Since: f.At}, token.Step{})
		wantUses(t, m, ofToken(later.ID), later)
	}
}

func fixtureWithoutMounts(t *testing.T) *core.Machine {
	f := fsmtest.NewFixture(t)
	f.UpgradeCluster()
	return f.M
}

func TestBusyMountMergesItsOldestCallers(t *testing.T) {
	f := newFixture(t)
	f.MustApply(&core.EnableMount{Mount: aws})
	quiet, first := f.login(1, "quiet"), f.login(2, "amy")
	f.MustApplyAll(slices.Concat(f.request(aws, quiet), f.request(ldap, first)))
	const bytesOfCaller = 16 << 10 // few such callers fill the table
	flood := func(user func(i int) string) {
		f.wait()
		for i := range hosting.MaxUseBytes / bytesOfCaller {
			caller := f.login(token.StepID(f.At)+token.StepID(i), user(i))
			caller.Mount = strings.Repeat("m", bytesOfCaller)
			f.ApplyEntry(f.request(ldap, caller)...)
		}
		f.SnapshotAndRestore()
	}

	flood(func(int) string { return "job" })
	wantUses(t, f.M, ofOwner("amy"), token.Step{}, "maybe ldap/")
	wantUses(t, f.M, ofToken(first.ID), first, "maybe ldap/")
	wantUses(t, f.M, ofToken(first.ID), token.Step{}, "maybe ldap/")
	wantUses(t, f.M, ofOwner("job"), token.Step{}, "ldap/")
	wantUses(t, f.M, ofOwner("quiet"), token.Step{}, "aws/")
	wantUses(t, f.M, ofToken(quiet.ID), token.Step{}, "aws/")

	flood(func(i int) string { return fmt.Sprint("user-", i) })
	wantUses(t, f.M, ofOwner("amy"), token.Step{}, "maybe ldap/")
	wantUses(t, f.M, ofOwner("quiet"), token.Step{}, "aws/", "maybe ldap/")
	wantUses(t, f.M, token.Source{Owners: []string{"amy"}, Since: f.wait()}, token.Step{})
}

func TestOldestFormerMountsOfTheBusiestTeamLoseTheirNames(t *testing.T) {
	f := newFixture(t)
	f.MustApplyAll(f.request(ldap, f.login(1, "amy")))
	f.MustApply(&core.DisableMount{Path: ldap.Path})
	team := fsmtest.NamespaceID(1)
	f.MustApply(fsmtest.NewNamespace(1))
	for i := range hosting.MaxFormerMounts + 10 {
		f.wait()
		mt := mount.Mount{Path: team.Key("p/"), Type: mount.PluginType, UUID: fmt.Sprint("uuid-", i), Accessor: "p"}
		f.M.Mounts.Enabled = ordered.Put(f.M.Mounts.Enabled, mt.Path, mt, 0)
		f.ApplyEntry(f.request(mt, f.login(2, fmt.Sprint("user-", i)))...)
	}
	wantUses(t, f.M, ofOwner("amy"), token.Step{}, "maybe ", "ldap/")
	wantUses(t, f.M, ofOwner("user-0"), token.Step{}, "maybe ")
	wantUses(t, f.M, ofOwner("user-100"), token.Step{}, "maybe ", team.Key("p/"))
}
