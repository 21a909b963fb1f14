package incident_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

type fixture struct{ *fsmtest.Fixture }

func asOrphan(rec *token.Record) { rec.Parent = token.Hash{} }

func (b fixture) ids(hs ...token.Hash) (ids []token.StepID) {
	for _, h := range hs {
		ids = append(ids, token.StepIDOf(fsmtest.MustLookup(b.Fixture, h).Accessor))
	}
	return ids
}

func (b fixture) find(s token.Source) *incident.Descendants {
	return incident.FindDescendants(b.M.Freeze(), incident.Query{Source: s})
}

func (b fixture) plan() []*incident.EndCredentials {
	return incident.PlanEnding(b.M.Freeze(), "i", storage.Layouts{})
}

// end applies one step of each plan, and restarts from a snapshot after it.
func (b fixture) end(s token.Source) {
	b.MustApply(&incident.PutIncident{Name: "i", Source: s, End: true})
	for steps := b.plan(); len(steps) > 0; steps = b.plan() {
		if b.MustApply(steps[0]); b.M.Observer == nil {
			b.SnapshotAndRestore()
		}
	}
}

func (b fixture) wantContained(want bool, h token.Hash) {
	b.Helper()
	if got := new(b.M.Tokens.Status(h, b.At)).Contained(); got != want {
		b.Errorf("contained: got %v, want %v", got, want)
	}
}

func TestEndingGoesOnInBoundedSteps(t *testing.T) {
	b := fixture{fsmtest.NewCurrentFixture(t)}
	thief, other := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil)
	var orphans []core.Command
	for i := range 600 {
		c := b.CreateCommand(thief, asOrphan)
		c.Token.Hash, c.Token.Accessor = fsmtest.NthHash(i), token.Accessor(fmt.Sprint("orphan-", i))
		orphans = append(orphans, c)
	}
	b.MustApplyAll(orphans)
	db, ca := b.EnableLeaseMount("db/"), fsmtest.NewAuthority(b.Fixture)
	stolenLease, otherLease := b.IssueLease(db, thief, "a", ""), b.IssueLease(db, other, "b", "")
	b.MustApply(ca.Issue(thief, "stolen"))
	b.MustApply(ca.Issue(other, "other"))

	b.end(token.Source{Tokens: b.ids(thief)})
	want := incident.CredentialCounts{Tokens: 601, Leases: 1, Certificates: 1}
	if in, _ := incident.Of(b.M).Get("i"); in.State() != incident.Ended || in.Ended != want || b.M.Tokens.Count(b.At) != 2 {
		t.Errorf("got %+v and %d tokens, want %+v ended and 2 tokens", in, b.M.Tokens.Count(b.At), want)
	}
	b.WantDue(stolenLease)
	b.WantLeasesAlive(true, otherLease)
	ca.WantListed("stolen")
}

func TestDeepChainsKeepTheirOriginsAndLeakNothing(t *testing.T) {
	for name, change := range map[string]func(*token.Record){"children": nil, "orphans": asOrphan} {
		b := fixture{fsmtest.NewCurrentFixture(t)}
		before, chain := b.M.Tokens.Forest.Footprint(), []token.Hash{b.Root}
		for i := range 70 {
			chain = append(chain, b.CreateToken(chain[i], change))
		}
		for i, h := range chain {
			var undecided uint64 // descendants of a token whose ID a long origin may omit
			got := incident.FindDescendants(b.M.Freeze(), incident.Query{
				Source: token.Source{Tokens: b.ids(h)},
				VisitUndecided: func(c *incident.Credential) {
					if i >= 32 && slices.Contains(b.ids(chain[min(i+25, len(chain)):]...), c.Trail.Last().ID) {
						undecided++
					}
				},
			})
			if want := uint64(len(chain)-i) - undecided; got.Total() != want || got.WithoutOrigin.Total() != 0 {
				t.Errorf("%s of token %d: got %+v, want %d", name, i, got, want)
			}
		}
		if b.end(token.Source{Tokens: b.ids(chain[1])}); b.M.Tokens.Forest.Footprint() != before {
			t.Errorf("%s: got %d bytes after the ending, want %d", name, b.M.Tokens.Forest.Footprint(), before)
		}
	}
}

func TestUpgradeKnowsChildrenButNotOrphans(t *testing.T) {
	b := fixture{fsmtest.NewFixture(t)}
	b.MustApply(&core.SetClusterVersion{Version: core.OriginVersion - 1})
	thief := b.CreateToken(b.Root, nil)
	b.CreateToken(thief, nil)
	b.CreateToken(b.CreateToken(thief, asOrphan), nil)
	source := token.Source{Tokens: b.ids(thief)}
	b.WantRefused(core.Invalid, "cluster version 8", &incident.PutIncident{Name: "i", Source: source})
	b.UpgradeCluster()
	if got := b.find(source); got.Total() != 2 || got.WithoutOrigin.Tokens != 2 {
		t.Errorf("got %+v, want 2 descendants and 2 tokens without an origin", got)
	}
}

func TestIncidentsHoldOnEachWayBack(t *testing.T) {
	for name, mark := range map[string]func(fixture) (goBack func()){
		"snapshot": func(b fixture) func() { past := b.Clone(); return func() { b.Restore(past, 10) } },
		"moment":   func(b fixture) func() { rw := b.MarkMoment(restore.RewindConfig{}); return func() { b.Rewind(rw) } },
	} {
		t.Run(name, func(t *testing.T) {
			b := fixture{fsmtest.NewCurrentFixture(t)}
			thief, suspect := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil)
			spared, orphan := b.CreateToken(thief, nil), b.CreateToken(thief, asOrphan)
			goBack := mark(b)
			b.end(token.Source{Tokens: b.ids(thief), Spared: b.ids(spared)})
			b.MustApply(&incident.ReleaseIncident{Name: "i"})
			b.MustApply(&incident.PutIncident{Name: "j", Source: token.Source{Tokens: b.ids(suspect)}})
			goBack()
			b.WantAlive(false, thief, orphan)
			b.WantAlive(true, spared, suspect)
			b.wantContained(true, suspect)
			b.wantContained(false, spared)
			last := b.plan()[0] // looks for secret IDs again
			b.M.Revived()
			b.WantStale(last)
		})
	}
}

func TestUndoReturnsNoTokenOfAClosedIncident(t *testing.T) {
	b := fixture{fsmtest.NewCurrentFixture(t)}
	thief := b.CreateToken(b.Root, nil)
	rec := fsmtest.MustLookup(b.Fixture, thief)
	b.end(token.Source{Tokens: b.ids(thief)})
	b.MustApply(&incident.ReleaseIncident{Name: "i"})
	if _, r := b.M.InsertToken(&rec, b.M.Tokens.Forest.Find(b.Root), 0); r.Code != core.Forbidden {
		t.Errorf("got the code %d, want a refusal", r.Code)
	}
}

func TestPromotionKeepsTheIncidentsOfThePrimary(t *testing.T) {
	b := fixture{fsmtest.NewCurrentFixture(t)}
	thief := b.CreateToken(b.Root, nil)
	b.MustApply(&incident.PutIncident{Name: "i", Source: token.Source{Tokens: b.ids(thief)}, End: true})
	restore.Merge(b.M, fsmtest.NewCurrentFixture(t).M, core.Way{Promotion: true})
	b.wantContained(true, thief)
	if got := b.plan(); len(got) != 1 || len(got[0].Tokens) != 1 {
		t.Errorf("got the steps %v, want one with the token", got)
	}
}

func TestFullTableForgetsOnlyIncidentsThatStopNothing(t *testing.T) {
	b := fixture{fsmtest.NewCurrentFixture(t)}
	b.end(token.Source{Path: "x"})
	b.MustApply(&incident.ReleaseIncident{Name: "i"})
	var all []core.Command
	for i := range 1025 {
		all = append(all, &incident.PutIncident{Name: fmt.Sprint(i), Source: token.Source{Path: "x"}})
	}
	b.MustApplyAll(all[:1007])
	b.WantRefused(core.Invalid, "release one", all[1007])
	for _, c := range all[1007:] {
		c.(*incident.PutIncident).Caller = core.Caller{Token: b.Root}
	}
	b.MustApplyAll(all[1007:1023])
	b.WantRefused(core.Invalid, "release one", all[1023])
	b.MustApply(&incident.ReleaseIncident{Name: "7"})
	b.MustApply(all[1023])
	b.WantRefused(core.NotFound, "no incident", &incident.ReleaseIncident{Name: "7"})
	b.At = b.At.Add(core.MaxBatchTTL)
	b.MustApply(all[1024])
	b.WantRefused(core.NotFound, "no incident", &incident.ReleaseIncident{Name: "i"})
}
