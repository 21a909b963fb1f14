package undo_test

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/internal/feature/undo"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

// site is a cluster of one machine, with the log since its first destructive request.
type site struct {
	*fsmtest.Fixture
	base       *core.Frozen
	log        [][]byte
	history    *core.Machine
	broken     error  // returned by CatchUp
	beforeStep func() // may be nil
}

var session = core.SessionID{1}

func newSite(t *testing.T) *site {
	s := &site{Fixture: fsmtest.NewCurrentFixture(t)}
	s.MustApply(&core.OpenSession{Session: session, Node: "node"})
	return s
}

// send applies the command of a request. From then on, all commands must pass the site.
func (s *site) send(id string, c core.Command) core.Result {
	s.Helper()
	if s.base == nil {
		s.base = s.M.Freeze()
	}
	r, err := s.Propose(s.ForRequest(id, c))
	if err = cmp.Or(err, r.Err()); err != nil {
		s.Fatalf("%T: %v", c, err)
	}
	return r
}

func (s *site) Propose(c core.Command) (core.Result, error) {
	if _, isStep := c.(*undo.ReturnTokens); isStep && s.beforeStep != nil {
		s.beforeStep()
	}
	kind, body, err := fsmtest.Registry.EncodeCommand(c)
	s.Index++
	group := core.Group{Session: session, Low: s.Index, Items: []core.Item{{Seq: s.Index, Kind: kind, Body: body}}}
	s.log = append(s.log, core.AppendEntry(nil, core.Entry{At: s.At, Groups: []core.Group{group}}))
	results, applyErr := s.M.Apply(s.Index, s.log[len(s.log)-1])
	if err := cmp.Or(err, applyErr); err != nil {
		s.Fatal(err)
	}
	return results[0], s.M.Check()
}

func (s *site) CatchUp() error {
	for _, entry := range s.log[s.history.Index()-s.base.Index():] {
		if _, err := s.history.Apply(s.history.Index()+1, entry); err != nil {
			return err
		}
	}
	return s.broken
}

func (*site) Pause() error { return nil }

// wantUndo undoes a request, after a dry run that must report the same.
func (s *site) wantUndo(id string, want ...string) (r restore.UndoReport) {
	s.Helper()
	for _, dry := range []bool{true, false} {
		s.history = fsmtest.RestoreFrozen(s.T, s.base)
		u, _ := undo.New(s.history, undo.Request{ID: id, Run: fmt.Sprint(s.Index), DryRun: dry, Now: s.At}, *undo.Undone(s.M))
		var err error
		r, err = u.Run(s)
		var got []string
		for i, list := range [][]restore.UndoGroup{r.Returned, r.AlreadyBack, r.StaysAway, r.Outside, r.StillDetached} {
			for _, g := range list {
				got = append(got, fmt.Sprint(g.Count, " ", g.Kind, " ", []string{"returned", "back", string(g.Reason), "outside", "detached"}[i]))
			}
		}
		if err != nil || !slices.Equal(got, want) {
			s.Fatalf("undo of %s, dry run %v: got %q, %v; want %q\n%+v", id, dry, got, err, want, r)
		}
	}
	return r
}

func revoke(h token.Hash) core.Command { return &core.RevokeToken{Target: core.Target{Token: h}} }

func TestRevocationSentTwiceNeedsBothUndone(t *testing.T) {
	s := newSite(t)
	s.CreateToken(s.Root, fsmtest.WithMeta("team", "a"))
	s.send("first", s.RevokeByFilter(`meta.team == "a"`))
	s.send("second", s.RevokeByFilter(`meta.team == "a"`))
	s.wantUndo("first", "1 token ended")
	s.wantUndo("second")
	s.wantUndo("first", "1 token returned")
	s.wantUndo("first", "1 token back")
}

func TestChildWaitsForTheUndoOfItsParent(t *testing.T) {
	s := newSite(t)
	parent := s.CreateToken(s.Root, nil)
	child := s.CreateToken(parent, nil)
	s.send("child", revoke(child))
	s.send("parent", revoke(parent))
	s.wantUndo("child", "1 token ended")
	s.wantUndo("parent", "1 token returned")
	s.wantUndo("child", "1 token returned")
	s.send("again", revoke(child))
	s.wantUndo("child", "1 token ended")
	s.wantUndo("again", "1 token returned")
}

func TestLoginReturnsWithItsCollectedTokenAndWithoutItsTickets(t *testing.T) {
	s := newSite(t)
	auth := s.EnableAuthMount("up")
	s.MustApply(&ticket.PutOffer{Offer: fsmtest.ProdOffer})
	amy, bob := s.MustApply(s.PersonLogin(auth, "amy")).Token.Hash, s.MustApply(s.PersonLogin(auth, "bob")).Token.Hash
	approved := func() *ticket.CollectAccess {
		request := s.MustApply(s.RequestAccess(amy, fsmtest.ProdOffer)).Token.Accessor
		return s.CollectAccess(amy, request, s.MustApply(s.ApproveAccess(bob, request)).Token.Accessor)
	}
	collected, pending := s.MustApply(approved()).Token, approved()
	s.send("mistake", revoke(amy))
	s.wantUndo("mistake", "2 token returned", "2 token ended")
	if got := fsmtest.MustLookup(s.Fixture, collected.Hash); !reflect.DeepEqual(got, *collected) {
		t.Errorf("got %+v, want %+v", got, collected)
	}
	s.WantRefused(core.NotFound, "no such access request", pending)
}

func TestReturnedLoginRevivesNoTicket(t *testing.T) {
	const gone, unapproved = "no such access request", "and has 0"
	for name, tc := range map[string]struct {
		end        func(token.Hash) core.Command
		ofApprover bool
		code       core.Code
		text       string
	}{
		"the approver":        {revoke, true, core.Forbidden, unapproved},
		"the approver alone":  {revokeAlone, true, core.Forbidden, unapproved},
		"the requester alone": {revokeAlone, false, core.NotFound, gone},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			auth := s.EnableAuthMount("up")
			s.MustApply(&ticket.PutOffer{Offer: fsmtest.ProdOffer})
			amy, bob := s.MustApply(s.PersonLogin(auth, "amy")).Token.Hash, s.MustApply(s.PersonLogin(auth, "bob")).Token.Hash
			approved := func() (request, approval token.Accessor) {
				request = s.MustApply(s.RequestAccess(amy, fsmtest.ProdOffer)).Token.Accessor
				return request, s.MustApply(s.ApproveAccess(bob, request)).Token.Accessor
			}
			request, approval := approved()
			login, want := amy, []string{"1 token returned", "1 child_token ended"}
			if tc.ofApprover {
				login, want = bob, want[:1]
			}
			s.send("mistake", tc.end(login))
			s.wantUndo("mistake", want...)
			s.SnapshotAndRestore()
			s.WantRefused(tc.code, tc.text, s.CollectAccess(amy, request, approval))

			request, approval = approved()
			s.MustApply(s.CollectAccess(amy, request, approval))
		})
	}
}

func TestOffersReturnWithTheirNamespace(t *testing.T) {
	s, team := newSite(t), fsmtest.NamespaceID(1)
	s.MustApply(fsmtest.NewNamespace(1))
	s.MustApply(s.InNamespace(team, &ticket.PutOffer{Offer: fsmtest.ProdOffer}))
	s.send("mistake", &core.DeleteNamespace{ID: team})
	for s.M.ReclaimPending() {
		s.Propose(&core.Tick{})
	}
	s.wantUndo("mistake", "1 namespace returned", "1 batch_tokens outside")
	if got, _ := ticket.OffersOf(s.M).Get(team.Key("prod")); got.Version() != fsmtest.ProdOffer.Version() {
		t.Errorf("got the offer %+v, want %+v", got, fsmtest.ProdOffer)
	}
}

func TestTokensReturnWithTheirConstraints(t *testing.T) {
	s := newSite(t)
	want := token.Constraints{Binding: token.NewBinding(nil, nil), Audience: []string{"a"}, Actors: []string{"x"}}.Pack()
	parent := s.CreateToken(s.Root, func(r *token.Record) { r.Constraints = want })
	child := s.CreateToken(parent, nil)
	s.send("mistake", revoke(parent))
	s.wantUndo("mistake", "2 token returned")
	s.SnapshotAndRestore()
	if got := fsmtest.MustLookup(s.Fixture, child).Constraints; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestUsesOfTheMistakeStaySpent(t *testing.T) {
	s := newSite(t)
	h := s.CreateToken(s.Root, func(r *token.Record) { r.NumUses = 2 })
	s.send("first", &core.RevokeToken{Caller: s.As(h), Target: core.Target{Token: h}})
	s.wantUndo("first", "1 token returned")
	s.send("last", &core.RevokeToken{Caller: s.As(h), Target: core.Target{Token: h}})
	s.wantUndo("last")
	s.WantAlive(false, h)
}

func TestReasonsToStayAway(t *testing.T) {
	for reason, since := range map[string]func(s *site, h token.Hash){
		"expired": func(s *site, _ token.Hash) { s.At = s.At.Add(time.Hour) },
		"unknown": func(s *site, _ token.Hash) { s.broken = undo.BrokenLog("a gap") },
		"ended":   func(s *site, h token.Hash) { s.send("later", &core.RecordSelfRevocation{Key: h}) },
		"name_taken": func(s *site, h token.Hash) {
			s.send("later", s.CreateCommand(s.Root, func(r *token.Record) { r.Hash = h }))
		},
	} {
		t.Run(reason, func(t *testing.T) {
			s := newSite(t)
			h := s.CreateToken(s.Root, nil)
			s.send("mistake", revoke(h))
			since(s, h)
			s.wantUndo("mistake", "1 token "+reason)
		})
	}
}

func TestFullBudgetRefusesUntilItHasRoom(t *testing.T) {
	s := newSite(t)
	create := s.CreateCommand(s.Root, nil)
	create.Budgets = []budget.Limits{{Tokens: 2}}
	parent := s.MustApply(create).Token.Hash
	s.send("mistake", revoke(s.CreateToken(parent, nil)))
	successor := s.send("create", s.CreateCommand(parent, nil)).Token.Hash
	s.wantUndo("mistake", "1 token refused")
	s.send("room", revoke(successor))
	s.wantUndo("mistake", "1 token returned")
}

func TestCustomerReturnsWithItsUsageBeforeItsKeys(t *testing.T) {
	s := newSite(t)
	key := s.CreateToken(s.Root, nil)
	s.MustApply(&customer.PutPlan{Name: "pro", Requests: new(uint64(9))})
	s.MustApply(&customer.JoinCustomer{Key: fsmtest.MustLookup(s.Fixture, key).Accessor, ID: 7, Name: "acme", Plan: "pro"})
	s.MustApply(&core.SpendBudget{Caller: s.As(key), Cost: 4})
	s.send("keys", revoke(key))
	s.send("customer", &customer.DeleteCustomer{ID: 7, Name: "acme", EraseUsage: true})
	s.wantUndo("keys", "1 token refused")
	s.wantUndo("customer", "1 customer returned")
	s.wantUndo("keys", "1 token returned")
	if a, _ := s.M.TokenBudgets().Account(7, s.At); a.Budget.Spent != 4 {
		t.Errorf("got %d spent requests, want 4", a.Budget.Spent)
	}
}

func revokeAlone(h token.Hash) core.Command { return &core.RevokeOrphan{Target: core.Target{Token: h}} }

func TestOrphansEndWithTheirReturnedParent(t *testing.T) {
	for _, restored := range []bool{false, true} {
		s := newSite(t)
		parent := s.CreateToken(s.Root, nil)
		child := s.CreateToken(parent, nil)
		rw := s.MarkMoment(restore.RewindConfig{})
		s.send("mistake", revokeAlone(parent))
		young := s.send("create", s.CreateCommand(child, nil)).Token.Hash
		s.wantUndo("mistake", "1 token returned", "1 child_token returned")
		s.wantUndo("mistake", "1 token back", "1 child_token back")
		if restored {
			s.Rewind(rw)
		}
		s.WantAlive(true, parent, child)
		s.MustApply(revoke(parent))
		s.WantAlive(false, child, young)
	}
}

func TestOrphansOfAParentThatStaysAway(t *testing.T) {
	for survives, later := range map[bool]func(token.Hash) core.Command{false: revoke, true: revokeAlone} {
		s := newSite(t)
		parent := s.CreateToken(s.Root, nil)
		child := s.CreateToken(parent, nil)
		s.send("mistake", revokeAlone(parent))
		if _, err := s.Propose(s.ForRequest("later", later(parent))); err != nil {
			t.Fatal(err)
		}
		r := s.wantUndo("mistake", "1 token ended", "1 child_token detached")
		s.WantAlive(true, child)
		for a := range strings.FieldsSeq(r.WouldHaveEnded) {
			s.send("advice", &core.RevokeToken{Target: core.Target{Accessor: token.Accessor(a)}})
			s.wantUndo("mistake", "1 token ended", "1 child_token ended")
		}
		s.WantAlive(survives, child)
	}
}

func TestLargeTreeStaysAnOrphanUntilItShrinks(t *testing.T) {
	s := newSite(t)
	parent := s.CreateToken(s.Root, nil)
	child, f := s.CreateToken(parent, nil), s.M.Tokens.Forest
	s.CreateToken(parent, nil)
	leaf := fsmtest.MustLookup(s.Fixture, child)
	for i, name := range fsmtest.Numbered("leaf", undo.MaxMovedTokens) {
		leaf.Hash, leaf.Accessor = fsmtest.NthHash(fsmtest.Million+i), token.Accessor(name)
		if _, err := f.Insert(&leaf, f.Find(child)); err != nil {
			t.Fatal(err)
		}
	}
	s.send("mistake", revokeAlone(parent))
	s.wantUndo("mistake", "1 token returned", "1 child_token returned", "1 child_token detached")
	s.send("shrink", revoke(leaf.Hash))
	s.wantUndo("mistake", "1 child_token returned", "1 token back", "1 child_token back")
}

func TestOtherRevocationsDelayNoStep(t *testing.T) {
	s := newSite(t)
	s.send("mistake", revoke(s.CreateToken(s.Root, fsmtest.WithMeta("team", "a"))))
	s.beforeStep = func() {
		s.send("other", revoke(token.Hash{99}))
		s.send("other", s.RevokeByFilter(`meta.team == "b"`))
		s.send("other", &core.RevokePrefix{Prefix: "auth/other"})
	}
	s.wantUndo("mistake", "1 token returned")
}

func TestOvertakenRevocationsAreStale(t *testing.T) {
	s := newSite(t)
	h := s.CreateToken(s.Root, nil)
	s.send("mistake", revoke(h))
	underWay := []core.Command{
		&core.RecordSelfRevocation{Key: h},
		&leases.RevokeLease{Caller: s.As(s.Root), ID: core.LeaseID("auth/token/create", h)},
		&holder.RevokeOwn{Caller: s.As(s.Root), Selection: &holder.OwnSelection{Filter: `policy == "default"`}},
	}
	s.wantUndo("mistake", "1 token returned")
	for _, c := range underWay {
		if !s.send("late", c).Stale {
			t.Errorf("%T was applied without its token, want it stale", c)
		}
	}
}

func TestRestoreToAMomentKeepsAnUndo(t *testing.T) {
	s := newSite(t)
	parent := s.CreateToken(s.Root, nil)
	child := s.CreateToken(parent, nil)
	rw := s.MarkMoment(restore.RewindConfig{})
	young := s.CreateToken(parent, nil)
	s.send("mistake", revoke(parent))
	s.wantUndo("mistake", "3 token returned")
	s.send("on purpose", revoke(child))
	s.Rewind(rw)
	s.WantAlive(true, parent)
	s.WantAlive(false, child, young)
}

func TestIncidentsKeepTokensAway(t *testing.T) {
	for end, want := range map[bool][2]string{false: {"refused", "returned"}, true: {"ended", "ended"}} {
		s := newSite(t)
		thief := s.CreateToken(s.Root, nil)
		source := token.Source{Tokens: []token.StepID{token.StepIDOf(fsmtest.MustLookup(s.Fixture, thief).Accessor)}}
		s.send("mistake", revoke(s.CreateToken(thief, func(r *token.Record) { r.Parent = token.Hash{} })))
		s.send("incident", &incident.PutIncident{Name: "i", Source: source, End: end})
		s.wantUndo("mistake", "1 token "+want[0])
		s.send("release", &incident.ReleaseIncident{Name: "i"})
		s.wantUndo("mistake", "1 token "+want[1])
	}
}

func TestChildThatAnIncidentSparesOutlivesItsFormerParent(t *testing.T) {
	s := newSite(t)
	parent := s.CreateToken(s.Root, nil)
	child := s.CreateToken(parent, nil)
	stepOf := func(h token.Hash) []token.StepID {
		return []token.StepID{token.StepIDOf(fsmtest.MustLookup(s.Fixture, h).Accessor)}
	}
	source := token.Source{Tokens: stepOf(parent), Spared: stepOf(child)}
	s.send("mistake", revokeAlone(parent))
	s.send("incident", &incident.PutIncident{Name: "i", Source: source, End: true})
	s.send("later", revoke(parent))
	s.wantUndo("mistake", "1 token ended", "1 child_token detached")
	s.WantAlive(true, child)
}

func TestNestedMistakesAreUndoneInAnyOrder(t *testing.T) {
	for name, end := range map[string]func(token.Hash) core.Command{"tree": revoke, "alone": revokeAlone} {
		orders := [][]string{{"top", "middle"}, {"middle", "top"}}
		for _, sent := range orders {
			for _, undone := range orders {
				t.Run(fmt.Sprint(name, sent, undone), func(t *testing.T) {
					s := newSite(t)
					top := s.CreateToken(s.Root, nil)
					middle := s.CreateToken(top, func(r *token.Record) { r.Settled = true })
					leaf := s.CreateToken(middle, nil)
					for _, id := range sent {
						s.send(id, map[string]core.Command{"top": revokeAlone(top), "middle": end(middle)}[id])
					}
					run := func(id string) string {
						s.history = fsmtest.RestoreFrozen(t, s.base)
						u, _ := undo.New(s.history, undo.Request{ID: id, Run: fmt.Sprint(s.Index)}, *undo.Undone(s.M))
						r, err := u.Run(s)
						if err != nil {
							t.Fatal(err)
						}
						return fmt.Sprint(r.StaysAway)
					}
					if strings.Contains(run(undone[0])+run(undone[1]), "grove undo middle && grove undo top") {
						run("top")
					}
					s.WantAlive(true, top, middle, leaf)
					s.MustApply(revoke(top))
					s.WantAlive(false, middle, leaf)
				})
			}
		}
	}
}

func TestRestoreAcrossADroppedUndo(t *testing.T) {
	for alone, end := range map[bool]func(token.Hash) core.Command{false: revoke, true: revokeAlone} {
		s := newSite(t)
		parent := s.CreateToken(s.Root, nil)
		child := s.CreateToken(parent, nil)
		s.At = s.At.Add(time.Second)
		s.send("mistake", end(parent))
		first := s.MarkMoment(restore.RewindConfig{})
		s.wantUndo("mistake", map[bool][]string{false: {"2 token returned"}, true: {"1 token returned", "1 child_token returned"}}[alone]...)
		s.broken = undo.BrokenLog("a restore")
		s.wantUndo("mistake", map[bool][]string{false: {"2 token unknown"}, true: {"1 token unknown", "1 child_token unknown"}}[alone]...)
		s.history, s.broken = fsmtest.RestoreFrozen(t, s.base), nil
		second, err := restore.NewRewind(s.history, restore.RewindConfig{})
		if err = cmp.Or(err, s.CatchUp()); err != nil {
			t.Fatal(err)
		}
		s.Rewind(first)
		second.Continue(s.M, false)
		s.Rewind(second)
		s.WantAlive(false, parent)
		s.WantAlive(alone, child)
		if got := *undo.Undone(s.M); len(got) > 0 {
			t.Errorf("got the undone requests %q, want none", got)
		}
	}
}

func TestTokensReturnWithoutAPermit(t *testing.T) {
	s := newSite(t)
	revoked := s.CreateToken(s.Root, nil)
	s.send("mistake", revoke(revoked))
	s.history = fsmtest.RestoreFrozen(t, s.base)
	deny := func(kind, _, _ string) error { return fmt.Errorf("the kind %s is denied", kind) }
	u, _ := undo.New(s.history, undo.Request{ID: "mistake", Run: "run", Now: s.At, Permit: deny}, *undo.Undone(s.M))
	if _, err := u.Run(s); err != nil {
		t.Fatal(err)
	}
	s.WantAlive(true, revoked)
}

func TestReturnOfAHolderRevivesNoBatchTokenThatItRevoked(t *testing.T) {
	s := newSite(t)
	parent := s.CreateToken(s.Root, nil)
	issue := func() *core.BatchToken {
		return &core.BatchToken{
			Parent: fsmtest.MustLookup(s.Fixture, parent).Accessor, Path: "auth/token/create",
			Created: s.At, TTL: time.Hour, Issued: s.M.StateVersion(),
		}
	}
	revoked := issue()
	s.MustApply(&holder.RevokeOwn{Caller: s.As(parent), Selection: &holder.OwnSelection{Filter: `type == "batch"`}})
	later := issue()
	s.send("mistake", revoke(parent))
	s.wantUndo("mistake", "1 token returned")
	if old, young := s.M.BatchAlive(revoked, s.At), s.M.BatchAlive(later, s.At); old || !young {
		t.Errorf("the revoked batch token is alive: %v, and a later one: %v; want false and true", old, young)
	}
}
