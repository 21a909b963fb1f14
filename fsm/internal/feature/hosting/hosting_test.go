package hosting_test

import (
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/hosting"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/token"
)

var ldap = mount.Mount{Path: "ldap/", Type: mount.PluginType, UUID: "uuid-ldap", Accessor: "ldap_1"}

// fixture has the mount ldap with an owner, and a token.
type fixture struct {
	*fsmtest.Fixture
	epoch  uint64
	caller token.Hash
}

func newFixture(t *testing.T) *fixture { return newFixtureAt(t, core.ClusterVersion) }

func newFixtureAt(t *testing.T, version uint32) *fixture {
	f := &fixture{Fixture: fsmtest.NewFixture(t)}
	f.MustApply(&core.SetClusterVersion{Version: version})
	f.MustApply(&core.EnableMount{Mount: ldap})
	f.epoch, f.caller = f.setOwner("a"), f.CreateToken(f.Root, nil)
	return f
}

func (f *fixture) setOwner(node string) (epoch uint64) {
	present := hosting.OwnersOf(f.M).Of(ldap.UUID).Epoch
	return f.MustApply(&hosting.SetPluginOwner{Mount: ldap.UUID, Replaces: present, Node: node}).Index
}

func put(epoch uint64, value string) *hosting.WritePluginStorage {
	w := core.Write{Kind: core.WritePut, Key: "data/config", Value: []byte(value)}
	return &hosting.WritePluginStorage{Mount: ldap.UUID, Epoch: epoch, Write: w}
}

func stored(m *core.Machine) string {
	return string(m.Mounts.Storage(ldap.UUID).Find("data/config").Value)
}

func (f *fixture) begin(id string) *hosting.BeginPluginCall {
	return &hosting.BeginPluginCall{
		Caller: f.As(f.caller), Mount: ldap.Path, UUID: ldap.UUID, Call: hosting.PluginCall{ID: id}, MayLend: true,
	}
}

func (f *fixture) lend(id string) *hosting.EndPluginCall {
	return &hosting.EndPluginCall{
		Mount: ldap.UUID, ID: id, Outcome: hosting.CallAnswered, Epoch: f.epoch,
		Lease: &leases.LeaseDraft{TTL: time.Hour, MaxTTL: time.Hour, Data: []byte("sealed")},
	}
}

func end(id string, outcome hosting.CallOutcome) *hosting.EndPluginCall {
	return &hosting.EndPluginCall{Mount: ldap.UUID, ID: id, Outcome: outcome}
}

func (f *fixture) wantUnanswered(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for in := range hosting.IntentsOf(f.M).Unanswered(*hosting.OwnersOf(f.M), f.M.Meta.At) {
		got = append(got, in.ID)
	}
	if !slices.Equal(got, want) {
		t.Errorf("unanswered intents: got %q, want %q", got, want)
	}
}

func TestOnlyThePresentEpochWrites(t *testing.T) {
	for name, change := range map[string]func(*fixture){
		"another owner":         func(f *fixture) { f.setOwner("b") },
		"a restart of the node": func(f *fixture) { f.setOwner("a") },
		"a release":             func(f *fixture) { f.setOwner("") },
		"a disabled mount that has drained": func(f *fixture) {
			f.MustApply(&core.DisableMount{Path: ldap.Path})
			f.setOwner("")
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.MustApply(put(f.epoch, "first"))
			change(f)
			f.WantRefused(core.Conflict, "no longer serves", put(f.epoch, "late"))
			f.WantRefused(core.Conflict, "no longer serves", &hosting.DescribePlugin{Mount: ldap.UUID, Epoch: f.epoch})
		})
	}
}

func TestOneOfTwoClaimsWins(t *testing.T) {
	f := newFixture(t)
	free := f.setOwner("")
	results := f.ApplyEntry(&hosting.SetPluginOwner{Mount: ldap.UUID, Replaces: free, Node: "b"},
		&hosting.SetPluginOwner{Mount: ldap.UUID, Replaces: free, Node: "c"})
	if got := hosting.OwnersOf(f.M).Of(ldap.UUID).Node; got != "b" || !results[1].Stale {
		t.Errorf("got the owner %q and the second result %+v, want b and a stale one", got, results[1])
	}
}

func TestLeaseOfACall(t *testing.T) {
	const id = "ldap/creds/r/1"
	for _, c := range []struct {
		name      string
		meanwhile func(*fixture)
		want      lease.State
	}{
		{"nothing happens", func(*fixture) {}, lease.Active},
		{"a snapshot is installed", (*fixture).SnapshotAndRestore, lease.Active},
		{"the token ends", func(f *fixture) { f.MustApply(&core.RevokeToken{Target: core.Target{Token: f.caller}}) }, lease.Revoking},
		{"the path is revoked", func(f *fixture) { f.MustApply(&core.RevokePrefix{Prefix: "ldap/creds"}) }, lease.Revoking},
		{"the mount is disabled", func(f *fixture) { f.MustApply(&core.DisableMount{Path: ldap.Path}) }, lease.Revoking},
		{"the mount moves", func(f *fixture) { f.MustApply(&core.MoveMount{From: ldap.Path, To: "x/"}) }, lease.Revoking},
		{"the owner is deposed", func(f *fixture) { f.setOwner("b") }, lease.Revoking},
		{"the client gets an error", func(f *fixture) { f.MustApply(end(id, hosting.CallLost)) }, lease.Revoking},
		{"the place expires", func(f *fixture) {
			f.At = f.At.Add(lease.IntentLife)
			f.MustApply(&core.Tick{})
		}, lease.Revoking},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			f.MustApply(f.begin(id))
			c.meanwhile(f)
			for range 2 { // the owner repeats a command whose outcome it does not know
				r := f.MustApply(f.lend(id))
				l, ok := leases.Of(f.M).Table.Row(id)
				if !ok || l.State != c.want || string(l.Data) != "sealed" || (r.Count == 1) != (c.want == lease.Active) {
					t.Fatalf("got the lease %+v and the count %d, want its data in state %d", l, r.Count, c.want)
				}
			}
			f.wantUnanswered(t)
		})
	}
}

func TestCallWithALateDeadlineKeepsThePlaceOfItsLease(t *testing.T) {
	const id = "ldap/creds/r/1"
	f := newFixture(t)
	begin := f.begin(id)
	begin.Life = 2 * lease.IntentLife
	f.MustApply(begin)
	f.At = f.At.Add(lease.IntentLife + time.Minute)
	f.MustApply(&core.Tick{})
	f.SnapshotAndRestore()
	f.wantUnanswered(t)
	if r := f.MustApply(f.lend(id)); r.Count != 1 {
		t.Errorf("got %+v, want an active lease", r)
	}
}

func TestLeaseWhoseAnswerIsLostIsRevoked(t *testing.T) {
	const id = "ldap/creds/r/1"
	f := newFixture(t)
	f.MustApply(f.begin(id))
	f.MustApply(f.lend(id))
	f.MustApply(end(id, hosting.CallLost))
	f.WantDue(id)
	f.wantUnanswered(t)
}

func TestAnswerWithoutALeaseLeavesNothing(t *testing.T) {
	f := newFixture(t)
	before := f.M.MemoryUsed()
	f.MustApply(f.begin("ldap/config/1"))
	f.MustApply(end("ldap/config/1", hosting.CallAnswered))
	if got := f.M.MemoryUsed(); got != before || !leases.Of(f.M).Empty() {
		t.Errorf("the state has %d bytes and %d leases, want %d and none", got, leases.Of(f.M).Table.Len(), before)
	}
}

func TestUnansweredIntentsStayUntilTheyAreDismissed(t *testing.T) {
	f := newFixture(t)
	dismiss := func(id string) uint64 {
		return f.MustApply(&hosting.DismissIntents{Intents: []hosting.IntentName{{Mount: ldap.UUID, ID: id}}}).Count
	}
	f.MustApply(f.begin("ldap/a/1"))
	f.MustApply(f.begin("ldap/b/1"))
	f.MustApply(end("ldap/a/1", hosting.CallLost))
	f.wantUnanswered(t, "ldap/a/1")
	if n := dismiss("ldap/b/1"); n != 0 {
		t.Errorf("dismissed %d running calls, want none", n)
	}
	f.setOwner("b")
	f.MustApply(&core.DisableMount{Path: ldap.Path})
	f.SnapshotAndRestore()
	f.wantUnanswered(t, "ldap/a/1", "ldap/b/1")
	dismiss("ldap/b/1")
	f.wantUnanswered(t, "ldap/a/1")
}

func TestFullQuotaRefusesOnlyThePathsThatLend(t *testing.T) {
	f := newFixture(t)
	f.MustApply(f.LeaseQuota("q", quota.Selector{Mount: ldap.Path}, 1, 0))
	f.caller = f.Root
	f.MustApply(f.begin("ldap/creds/r/1"))
	f.MustApply(f.lend("ldap/creds/r/1"))
	f.WantRefused(core.TooMany, "quota", f.begin("ldap/creds/r/2"))
	for _, id := range []string{"ldap/config/1", "ldap/creds/1", "ldap/creds/other/1"} {
		if r := f.MustApply(f.begin(id)); r.Count != 0 {
			t.Errorf("%s has a place in a full quota", id)
		}
	}
	f.MustApply(f.lend("ldap/creds/other/1"))
	f.WantDue("ldap/creds/other/1")
}

func TestRestoreKeepsTheStorageUnlessTheMountIsNamed(t *testing.T) {
	for want, named := range map[string][]string{"rotated": nil, "first": {"ldap"}} {
		f := newFixture(t)
		f.MustApply(put(f.epoch, "first"))
		snapshot, history := f.Clone(), f.Clone()
		rw, err := restore.NewRewind(history, restore.RewindConfig{RevertPlugins: named})
		if err != nil {
			t.Fatal(err)
		}
		history.Meta.Index++
		history.Observer(put(f.epoch, "rotated"))
		moment, _, _, err := rw.Merge()
		if err != nil {
			t.Fatal(err)
		}
		f.MustApply(put(f.epoch, "rotated"))
		if err := snapshot.RevertPlugins(named); err != nil {
			t.Fatal(err)
		}
		restore.Merge(snapshot, f.M, core.Way{})
		for way, m := range map[string]*core.Machine{"snapshot": snapshot, "moment": moment} {
			if got := stored(m); got != want || hosting.Holds(m, ldap.UUID, f.epoch) {
				t.Errorf("%s with %q: got %q, want %q and a fenced process", way, named, got, want)
			}
		}
	}
	if err := newFixture(t).M.RevertPlugins([]string{"ldpa/"}); err == nil {
		t.Error("a misspelled path was accepted")
	}
}

func TestRestoreRevokesTheLeaseOfACallThatWasRunning(t *testing.T) {
	const id = "ldap/creds/r/1"
	f := newFixture(t)
	f.MustApply(f.begin(id))
	snapshot := f.Clone()
	f.MustApply(f.lend(id))
	restore.Merge(snapshot, f.M, core.Way{})
	if l, ok := leases.Of(snapshot).Table.Row(id); !ok || l.State != lease.Revoking || string(l.Data) != "sealed" {
		t.Errorf("got the row %+v, want a revocation with the data of the lease", l)
	}
	if err := snapshot.Check(); err != nil {
		t.Error(err)
	}
}
