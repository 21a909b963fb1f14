package hosting_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/hosting"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// beginCalls begins requests that ask for no lease. With lost, they end without an answer.
func (f *fixture) beginCalls(name string, n int, lost bool) {
	var commands []core.Command
	for i := range n {
		c := f.beginAs(fmt.Sprint("ldap/", name, "/", i), name)
		c.MayLend = false
		if commands = append(commands, c); lost {
			commands = append(commands, end(c.Call.ID, hosting.CallLost))
		}
	}
	f.MustApplyAll(commands)
}

func (f *fixture) beginAs(id, user string) *hosting.BeginPluginCall {
	c := f.begin(id)
	c.Call.Origin = token.Trail{{f.login(1, user)}}.Pack()
	return c
}

func countUnlisted(m *core.Machine) (n uint64) {
	for _, u := range hosting.UsesOf(m).Unlisted() {
		n += u.Count
	}
	return n
}

// isToldOfUnlisted reports whether an incident of the user learns of the unlisted intents.
func isToldOfUnlisted(m *core.Machine, user string) bool {
	uses := hosting.UsesOf(m).Of(new(ofOwner(user)), token.Step{})
	return slices.ContainsFunc(uses, func(u hosting.PluginUse) bool { return u.Unlisted > 0 })
}

func TestFullListRefusesOnlyBeforeTheUpgrade(t *testing.T) {
	f := newFixtureAt(t, hosting.UsesVersion-1)
	f.beginCalls("early", hosting.MaxIntents, true)
	f.WantRefused(core.Unavailable, "dismiss them", f.begin("ldap/a/last"))
	f.UpgradeCluster()
	f.MustApply(f.begin("ldap/a/last"))
}

func TestFullListCountsFurtherIntents(t *testing.T) {
	f := newFixture(t)
	f.beginCalls("listed", hosting.MaxIntents, true)
	first := f.wait()
	f.beginCalls("amy", 2, true)
	last := f.wait()
	f.beginCalls("bob", 1, true)
	f.MustApply(end("ldap/bob/0", hosting.CallLost)) // a repeat
	f.MustApply(end("ldap/listed/0", hosting.CallLost))
	f.SnapshotAndRestore()
	read := hosting.UsesOf(f.M).Unlisted()
	want := hosting.IntentCount{Count: 3, First: first, Last: last, MountPath: ldap.Path}
	if len(read) != 1 || read[0].IntentCount != want {
		t.Fatalf("got the counts %+v, want %+v", read, want)
	}
	wantTold := func(users ...string) {
		t.Helper()
		for _, user := range []string{"listed", "amy", "bob", "carl", "dan"} {
			if got := isToldOfUnlisted(f.M, user); got != slices.Contains(users, user) {
				t.Errorf("an incident of %s learns of the count: %v, want that only for %q", user, got, users)
			}
		}
	}
	wantTold("amy", "bob")

	backup := f.Clone()
	f.wait()
	f.beginCalls("carl", 1, true)
	if r := f.MustApply(&hosting.DismissIntents{Unlisted: read}); r.Count != 3 || countUnlisted(f.M) != 1 {
		t.Errorf("dismissed %d and left %d, want the 3 that were read and the later one", r.Count, countUnlisted(f.M))
	}
	f.MustApply(&hosting.DismissIntents{Unlisted: hosting.UsesOf(f.M).Unlisted()})
	wantTold()
	if restore.Merge(backup, f.M, core.Way{}); countUnlisted(backup) != 0 {
		t.Errorf("a restore has brought back %d dismissed intents", countUnlisted(backup))
	}
	f.wait()
	f.beginCalls("dan", 5, true)
	f.MustApply(&hosting.DismissIntents{Unlisted: read}) // it was delayed
	if wantTold("dan"); countUnlisted(f.M) != 5 {
		t.Errorf("got %d unlisted intents, want the 5 that nobody has read", countUnlisted(f.M))
	}
}

func TestRunningCallKeepsItsIntentBesideAFullList(t *testing.T) {
	const id = "ldap/creds/r/1"
	f := newFixture(t)
	f.beginCalls("listed", hosting.MaxIntents, true)
	f.MustApply(f.begin(id))
	f.epoch = f.setOwner("b") // the call has not reached the former owner
	f.beginCalls("further", 10, true)
	f.MustApply(f.lend(id))
	if _, alive := leases.Of(f.M).Get(id, f.At); !alive || countUnlisted(f.M) != 10 {
		t.Errorf("got alive=%v and %d unlisted intents, want a live lease and 10", alive, countUnlisted(f.M))
	}
}

func TestLateAnswerOfAnUnlistedIntentIsRevoked(t *testing.T) {
	const id = "ldap/creds/r/1"
	f := newFixture(t)
	f.beginCalls("listed", hosting.MaxIntents, true)
	f.MustApply(f.begin(id))
	f.MustApply(end(id, hosting.CallLost))
	f.MustApply(f.lend(id))
	if l, ok := leases.Of(f.M).Table.Row(id); !ok || l.State != lease.Revoking || string(l.Data) != "sealed" {
		t.Errorf("got the row %+v, want a revocation with the data of the lease", l)
	}
}

func TestIntentsThatNobodyEndsAreBounded(t *testing.T) {
	const n = hosting.MaxIntents + 50
	f := newFixture(t)
	f.beginCalls("orphaned", n, false)
	f.At = f.At.Add(lease.IntentLife)
	f.beginCalls("running", 100, false)
	listed := slices.Collect(hosting.IntentsOf(f.M).Unanswered(*hosting.OwnersOf(f.M), f.At))
	if len(listed) != hosting.MaxIntents || countUnlisted(f.M) != 50 || !isToldOfUnlisted(f.M, "orphaned") {
		t.Errorf("got %d listed and %d unlisted intents, want %d and 50", len(listed), countUnlisted(f.M), hosting.MaxIntents)
	}
}
