package fsm

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

func newCurrentFixture(t *testing.T) *fixture {
	b := newFixture(t)
	b.upgradeCluster()
	return b
}

// markMoment makes the present state, or that before cfg.Before, the moment of a later rewind.
func (b *fixture) markMoment(cfg restore.RewindConfig) *restore.Rewind {
	b.Helper()
	b.m.SetLayouts(sampleLayouts())
	rw, err := restore.NewRewind(b.m, cfg)
	if err != nil {
		b.Fatal(err)
	}
	return rw
}

// rewind restores the fixture to the moment.
func (b *fixture) rewind(rw *restore.Rewind) restore.RestoreReport {
	b.Helper()
	m, report, present, err := rw.Merge()
	if err != nil {
		b.Fatal(err)
	}
	restore.DescribeRestore(m, &report, present, b.at, 10)
	b.m = m
	b.check()
	b.snapshotAndRestore()
	return report
}

func wantLater(t *testing.T, report restore.RestoreReport, want ...string) {
	t.Helper()
	var got []string
	for _, c := range report.Later.Listed {
		got = append(got, fmt.Sprintf("%s of %s: %d tokens, undone %v", c.Kind, c.Target, c.Tokens, c.Undone))
	}
	if !slices.Equal(got, want) {
		t.Errorf("later changes:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (b *fixture) revokeByFilter(text string) *search.RevokeByFilter {
	return &search.RevokeByFilter{Caller: b.as(b.root), Filter: text, Dialect: b.m.FilterDialect()}
}

func withMeta(pairs ...string) func(*token.Record) {
	return func(r *token.Record) {
		r.Meta = map[string]string{}
		for pair := range slices.Chunk(pairs, 2) {
			r.Meta[pair[0]] = pair[1]
		}
	}
}

// The mistake kills the victim. Each later revocation finds it dead, and must still end it.
func TestRewindKeepsRevocationsOfTokensThatTheMistakeHasKilled(t *testing.T) {
	type tokens struct{ parent, victim, key token.Hash }
	byHash := func(b *fixture, h token.Hash) core.Command {
		return &core.RevokeToken{b.as(b.root), core.Target{Token: h}}
	}
	mistakes := map[string]func(*fixture) core.Command{
		"filter": func(b *fixture) core.Command { return b.revokeByFilter(`meta.team == "a"`) },
		"prefix": func(b *fixture) core.Command { return &core.RevokePrefix{b.as(b.root), "auth/ci"} },
	}
	for name, revoke := range map[string]func(*fixture, tokens, token.Record) core.Command{
		"token":    func(b *fixture, ts tokens, _ token.Record) core.Command { return byHash(b, ts.victim) },
		"its key":  func(b *fixture, ts tokens, _ token.Record) core.Command { return byHash(b, ts.key) },
		"ancestor": func(b *fixture, ts tokens, _ token.Record) core.Command { return byHash(b, ts.parent) },
		"accessor": func(b *fixture, _ tokens, rec token.Record) core.Command {
			return &core.RevokeToken{b.as(b.root), core.Target{Accessor: rec.Accessor}}
		},
		"orphaning": func(b *fixture, ts tokens, _ token.Record) core.Command {
			return &core.RevokeOrphan{b.as(b.root), core.Target{Token: ts.victim}}
		},
		"prefix": func(b *fixture, _ tokens, rec token.Record) core.Command {
			return &core.RevokePrefix{b.as(b.root), rec.Path}
		},
		"filter": func(b *fixture, _ tokens, _ token.Record) core.Command { return b.revokeByFilter(`meta.job == "x"`) },
		"lease": func(b *fixture, _ tokens, rec token.Record) core.Command {
			return &leases.RevokeLease{b.as(b.root), core.LeaseID(rec.Path, rec.Hash)}
		},
		"leak report": func(_ *fixture, ts tokens, _ token.Record) core.Command {
			return &core.RevokeKey{Key: ts.key, Leaked: true}
		},
		"itself": func(_ *fixture, ts tokens, _ token.Record) core.Command {
			return &core.RecordSelfRevocation{Key: ts.key}
		},
		"holder": func(b *fixture, ts tokens, _ token.Record) core.Command {
			return &holder.RevokeOwn{Caller: b.as(ts.parent), Selection: &holder.OwnSelection{Filter: `meta.team == "a"`}}
		},
	} {
		for mistakeName, mistake := range mistakes {
			t.Run(name+" after "+mistakeName, func(t *testing.T) {
				b := newCurrentFixture(t)
				ts := tokens{parent: b.createToken(b.root, nil), key: token.Hash{0xee}}
				ts.victim = b.createToken(ts.parent, func(r *token.Record) {
					withMeta("team", "a", "job", "x")(r)
					r.Path = "auth/ci/login/x"
				})
				other := b.createToken(b.root, func(r *token.Record) { withMeta("team", "a")(r); r.Path = "auth/ci/login/y" })
				rotation := b.rotation(ts.victim, ts.key)
				rotation.Hint = "acme_…abcd"
				b.mustApply(rotation)
				rec := mustLookup(b, ts.victim)

				rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
				b.mustApply(b.forRequest("mistake", mistake(b)))
				b.mustApply(&core.Tick{})
				b.wantAlive(false, ts.victim, other)
				b.apply(revoke(b, ts, rec))
				report := b.rewind(rw)
				b.wantAlive(false, ts.victim)
				b.wantAlive(true, other)
				if l := report.Later; l.Undone != 1 || l.Kept != 1 || l.Listed[0].Tokens != 2 || report.Returned != 1 {
					t.Errorf("got %+v and %d returned tokens, want one undone and one kept revocation", l, report.Returned)
				}
			})
		}
	}
}

func TestRewindKeepsTheSelfRevocationOfAKeyThatWouldWork(t *testing.T) {
	first, second, third := token.Hash{0xe1}, token.Hash{0xe2}, token.Hash{0xe3}
	for name, tc := range map[string]struct {
		key  token.Hash
		ends bool
	}{
		"a key that had ended at the moment": {first, false},
		"the key of the moment":              {second, true},
		"the key of an undone rotation":      {third, true},
		"an unknown key":                     {token.Hash{0xe4}, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := newCurrentFixture(t)
			victim := b.createToken(b.root, nil)
			rotate := func(key token.Hash) core.Command {
				c := b.rotation(victim, key)
				c.OverlapEnd = 0
				return c
			}
			b.mustApply(rotate(first))
			b.mustApply(rotate(second))
			rw := b.markMoment(restore.RewindConfig{Undo: []string{"mistake"}})
			b.mustApply(b.forRequest("mistake", rotate(third)))
			b.mustApply(b.forRequest("mistake", &core.RevokeToken{b.as(b.root), core.Target{Token: victim}}))
			b.mustApply(&core.RecordSelfRevocation{Key: tc.key})
			b.rewind(rw)
			b.wantAlive(!tc.ends, victim)
			if r := b.apply(&core.RecordSelfRevocation{Key: tc.key}); !r.Stale {
				t.Errorf("got %+v for a request that the restore has overtaken, want that it is stale", r)
			}
		})
	}
}

func TestRewindEndsOnlyTheOverlapOfAPreviousKeyThatHasRevokedItself(t *testing.T) {
	for name, mistake := range map[string]func(caller core.Caller, first token.Hash) core.Command{
		"the end of the token": func(c core.Caller, first token.Hash) core.Command {
			return &core.RevokeToken{c, core.Target{Token: first}}
		},
		"the end of the overlap": func(c core.Caller, first token.Hash) core.Command { return &core.RevokeKey{Caller: c, Key: first} },
	} {
		t.Run(name, func(t *testing.T) {
			b := newCurrentFixture(t)
			previous, current := b.createToken(b.root, nil), token.Hash{0xee}
			b.mustApply(b.rotation(previous, current))
			rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
			b.mustApply(b.forRequest("mistake", mistake(b.as(b.root), previous)))
			b.mustApply(&core.RecordSelfRevocation{Key: previous})
			b.rewind(rw)
			b.wantAlive(true, previous)
			for key, works := range map[token.Hash]bool{previous: false, current: true} {
				if h, _ := b.m.Rotations().Resolve(key, b.at); (h == previous) != works {
					t.Errorf("key %s works: %v, want %v", key, !works, works)
				}
			}
		})
	}
}

func TestRewindKeepsTheRevocationOfAPreviousKeyThatTheMistakeHasEnded(t *testing.T) {
	second, third, fourth := token.Hash{0xe2}, token.Hash{0xe3}, token.Hash{0xe4}
	for _, keys := range [][]token.Hash{{second}, {second, third}} {
		for _, rotates := range []bool{false, true} {
			b := newCurrentFixture(t)
			first := b.createToken(b.root, nil)
			previous, current := first, first
			for _, key := range keys {
				b.at = b.at.Add(time.Minute) // the earlier overlap ends
				b.mustApply(b.rotation(first, key))
				previous, current = current, key
			}
			var mistake core.Command = &core.RevokeKey{Caller: b.as(b.root), Key: previous}
			if rotates {
				c := b.rotation(first, fourth)
				c.OverlapEnd, mistake = 0, c
			}
			rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
			b.mustApply(b.forRequest("mistake", mistake))
			named, _ := b.m.TokenOfRevokedKey(previous, b.at)
			b.mustApply(&core.RevokeToken{b.as(b.root), core.Target{Token: named}})
			b.rewind(rw)
			b.wantAlive(true, first)
			for key, works := range map[token.Hash]bool{previous: false, current: true} {
				if h, _ := b.m.Rotations().Resolve(key, b.at); (h == first) != works {
					t.Errorf("after %d rotations and a %T: key %s works: %v, want %v", len(keys), mistake, key, !works, works)
				}
			}
		}
	}
}

func TestRewindEndsOnlyTheOverlapOfAPreviousKeyThatItsHolderNames(t *testing.T) {
	b := newCurrentFixture(t)
	holder, current := b.createToken(b.root, nil), token.Hash{0xee}
	first := b.createToken(holder, nil)
	b.mustApply(b.rotation(first, current))
	rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
	b.mustApply(b.forRequest("mistake", &core.RevokeToken{b.as(b.root), core.Target{Token: first}}))
	named := core.Target{Token: first, Lineage: token.LineageOf(first)}
	b.mustApply(&holder.RevokeOwn{Caller: b.as(holder), Selection: &holder.OwnSelection{Target: named}})
	b.rewind(rw)
	b.wantAlive(true, first)
	if h, _ := b.m.Rotations().Resolve(first, b.at); h == first {
		t.Error("the previous key works, want that its overlap has ended")
	}
}

func TestRewindKeepsNoKeyOfAnUndoneRotation(t *testing.T) {
	rightful, stolen := token.Hash{0xe1}, token.Hash{0xe2}
	for name, tc := range map[string]struct {
		bySelf bool
		later  func(b *fixture, rw *restore.Rewind, first token.Hash)
	}{
		"the end of the overlap": {false, func(b *fixture, _ *restore.Rewind, first token.Hash) {
			b.mustApply(&core.RevokeKey{Caller: b.as(b.root), Key: first})
		}},
		"a gap in the archive":    {false, func(b *fixture, rw *restore.Rewind, _ token.Hash) { b.m = copyOf(t, b.m); rw.Continue(b.m) }},
		"a rotation by its token": {true, func(*fixture, *restore.Rewind, token.Hash) {}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newCurrentFixture(t)
			first := b.createToken(b.root, nil)
			b.mustApply(b.rotation(first, rightful))
			theft, undo := b.rotation(first, stolen), "theft"
			if theft.Reissue = !tc.bySelf; tc.bySelf {
				theft.Caller, theft.OverlapEnd, undo = b.as(first), 0, string(mustLookup(b, first).Accessor)
			}
			rw := b.markMoment(restore.RewindConfig{Undo: []string{undo}})
			b.mustApply(b.forRequest("theft", theft))
			tc.later(b, rw, first)
			b.rewind(rw)
			for key, works := range map[token.Hash]bool{rightful: true, stolen: false} {
				if h, _ := b.m.Rotations().Resolve(key, b.at); (h == first) != works {
					t.Errorf("key %s works: %v, want %v", key, !works, works)
				}
			}
		})
	}
}

func TestRewindGivesTheKeyOfAnUndoneRotationNoOverlap(t *testing.T) {
	b := newCurrentFixture(t)
	first, stolen, later := b.createToken(b.root, nil), token.Hash{0xe1}, token.Hash{0xe2}
	rw := b.markMoment(restore.RewindConfig{Before: "theft"})
	theft := b.rotation(first, stolen)
	theft.OverlapEnd = 0
	b.mustApply(b.forRequest("theft", theft))
	b.mustApply(b.rotation(first, later))
	b.rewind(rw)
	for key, works := range map[token.Hash]bool{first: false, stolen: false, later: true} {
		if h, _ := b.m.Rotations().Resolve(key, b.at); (h == first) != works {
			t.Errorf("key %s works: %v, want %v", key, !works, works)
		}
	}
}

func TestRewindUndoesARotationOfATokenWithTheEndOfItsOverlap(t *testing.T) {
	b := newCurrentFixture(t)
	first := b.createToken(b.root, nil)
	rw := b.markMoment(restore.RewindConfig{Undo: []string{string(mustLookup(b, first).Accessor)}})
	rotation := b.rotation(first, token.Hash{0xe1})
	rotation.Caller = b.as(first)
	b.mustApply(rotation)
	b.mustApply(&core.RevokeKey{Caller: b.as(first), Key: first})
	b.rewind(rw)
	b.wantAlive(true, first)
}

func TestRewindKeepsTheUseOfARotationThatItsOwnAccessorUndoes(t *testing.T) {
	for _, uses := range []uint32{1, 2} {
		b := newCurrentFixture(t)
		limited := b.createToken(b.root, func(r *token.Record) { r.NumUses = uses })
		rw := b.markMoment(restore.RewindConfig{Undo: []string{string(mustLookup(b, limited).Accessor)}})
		rotation := b.rotation(limited, token.Hash{0xe1})
		rotation.Caller = b.as(limited)
		b.apply(rotation)
		b.rewind(rw)
		if rec, alive := b.m.Lookup(limited, b.at); alive != (uses == 2) || alive && rec.UsesLeft != 1 {
			t.Errorf("with %d uses: got alive %v and %d uses left, want that one is spent", uses, alive, rec.UsesLeft)
		}
	}
}

func TestRewindKeepsTheLockAndTheSpendingOfARevivedToken(t *testing.T) {
	for name, end := range map[string]func(b *fixture, rw *restore.Rewind, h token.Hash, earlier *core.Machine){
		"a rotation and a revocation": func(b *fixture, _ *restore.Rewind, h token.Hash, _ *core.Machine) {
			b.mustApply(b.forRequest("mistake", b.rotation(h, token.Hash{0xee})))
			b.mustApply(b.forRequest("mistake", &core.RevokeToken{b.as(b.root), core.Target{Token: h}}))
			b.mustApply(&core.PurgeDead{})
		},
		"the restore of an earlier snapshot": func(b *fixture, rw *restore.Rewind, _ token.Hash, earlier *core.Machine) {
			b.mustApply(b.forRequest("mistake", &core.Tick{}))
			b.m = restoreAt(t, b.m, earlier, b.at)
			rw.Continue(b.m)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newCurrentFixture(t)
			holder := b.createToken(b.root, nil)
			earlier := copyOf(t, b.m)
			b.at++
			rec := b.createWithBudget(holder, budget.Limits{Requests: 5})
			rw := b.markMoment(restore.RewindConfig{Undo: []string{"mistake"}})
			b.mustApply(&core.SpendBudget{Caller: b.as(rec.Hash), Cost: 2})
			b.mustApply(&holder.LockOwn{Caller: b.as(holder), Name: "leak", Targets: []token.Accessor{rec.Accessor}})
			end(b, rw, rec.Hash, earlier)
			b.rewind(rw)
			b.wantAlive(true, rec.Hash)
			spent := b.m.Tokens.Budgets.Table.AppendChain(nil, rec.Budget, b.at)[0].Spent
			if locks := b.m.Tokens.Status(rec.Hash, b.at).Locks; len(locks) != 1 || spent != 2 {
				t.Errorf("got the locks %v and %d spent requests, want one lock and 2", locks, spent)
			}
		})
	}
}

func TestRewindRevivesATokenThatAnUndoneRenewalHasLetExpire(t *testing.T) {
	for _, removed := range []bool{false, true} {
		b := newCurrentFixture(t)
		short := b.createToken(b.root, nil)
		child, revoked := b.createToken(short, nil), b.createToken(short, nil)
		rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
		b.mustApply(b.forRequest("mistake",
			&core.RenewToken{Caller: b.as(b.root), Target: core.Target{Token: short}, Increment: time.Second, MaxTTL: time.Hour}))
		b.at = b.at.Add(time.Minute)
		if removed {
			b.mustApply(&core.ExpireTokens{Limit: 10})
		}
		b.mustApply(&core.RevokeToken{b.as(b.root), core.Target{Token: revoked}})
		b.rewind(rw)
		b.wantAlive(true, short, child)
		b.wantAlive(false, revoked)
	}
}

func TestRewindKeepsAUseButNotTheUndoneDeadlineOfItsToken(t *testing.T) {
	b := newCurrentFixture(t)
	limited := b.createToken(b.root, func(r *token.Record) { r.NumUses = 3 })
	deadline := mustLookup(b, limited).Deadline
	rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
	b.mustApply(b.forRequest("mistake",
		&core.RenewToken{Caller: b.as(b.root), Target: core.Target{Token: limited}, Increment: time.Second, MaxTTL: time.Hour}))
	b.mustApply(&core.UseToken{Caller: b.as(limited)})
	b.rewind(rw)
	if got := mustLookup(b, limited); got.Deadline != deadline || got.UsesLeft != 2 {
		t.Errorf("got the deadline %d and %d uses, want %d and 2", got.Deadline, got.UsesLeft, deadline)
	}
}

func TestRewindAppliesTheFilterOfAHolderToItsOwnTokens(t *testing.T) {
	type tokens struct{ holder, child, grandchild, sibling, foreign token.Hash }
	for name, tc := range map[string]struct {
		selection func(child token.Accessor) holder.OwnSelection
		ended     func(tokens) []token.Hash
	}{
		"metadata": {
			func(token.Accessor) holder.OwnSelection { return holder.OwnSelection{Filter: `meta.team == "a"`} },
			func(ts tokens) []token.Hash { return []token.Hash{ts.child, ts.grandchild, ts.sibling} },
		},
		"one tree": {
			func(a token.Accessor) holder.OwnSelection {
				return holder.OwnSelection{Filter: `meta.team == "a"`, Below: a}
			},
			func(ts tokens) []token.Hash { return []token.Hash{ts.child, ts.grandchild} },
		},
		"an ancestor": {
			func(a token.Accessor) holder.OwnSelection {
				return holder.OwnSelection{Filter: fmt.Sprintf("ancestor == %q", a)}
			},
			func(ts tokens) []token.Hash { return []token.Hash{ts.grandchild} },
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, team := newCurrentFixture(t), withMeta("team", "a")
			ts := tokens{holder: b.createToken(b.root, nil), foreign: b.createToken(b.root, team)}
			ts.child, ts.sibling = b.createToken(ts.holder, team), b.createToken(ts.holder, team)
			ts.grandchild = b.createToken(ts.child, team)
			selection := tc.selection(mustLookup(b, ts.child).Accessor)
			rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
			b.mustApply(b.forRequest("mistake", b.revokeByFilter(`meta.team == "a"`)))
			b.mustApply(&holder.RevokeOwn{Caller: b.as(ts.holder), Selection: &selection})
			b.rewind(rw)
			for _, h := range []token.Hash{ts.holder, ts.child, ts.grandchild, ts.sibling, ts.foreign} {
				b.wantAlive(!slices.Contains(tc.ended(ts), h), h)
			}
		})
	}
}

func TestRewindAppliesTheFilterOfAHolderWithMoreTokensThanAWalkReads(t *testing.T) {
	b, team := newCurrentFixture(t), withMeta("team", "a")
	holder, foreign := b.createToken(b.root, nil), b.createToken(b.root, team)
	own := b.createToken(holder, team)
	for i := range core.MaxOwnTokens {
		rec := token.Record{Hash: nthHash(i), Accessor: token.Accessor(fmt.Sprint("n", i)), Type: token.Service,
			Path: "auth/token/create", Created: b.at, Parent: holder}
		if _, err := b.m.Tokens.Forest.Insert(&rec, b.m.Tokens.Forest.Find(holder)); err != nil {
			t.Fatal(err)
		}
	}
	rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
	b.mustApply(b.forRequest("mistake", b.revokeByFilter(`meta.team == "a"`)))
	b.mustApply(&holder.RevokeOwn{Caller: b.as(holder), Selection: &holder.OwnSelection{Filter: `meta.team == "a"`}})
	b.rewind(rw)
	b.wantAlive(false, own)
	b.wantAlive(true, holder, foreign)
}

// Evaluating the filter for all tokens would let any holder stall the restore.
func TestRewindReadsNoForeignTokenForTheFilterOfAHolder(t *testing.T) {
	allocated := func(foreign int) uint64 {
		b := newCurrentFixture(t)
		holder := b.createToken(b.root, nil)
		for i := range foreign {
			rec := token.Record{Hash: nthHash(i), Accessor: token.Accessor(fmt.Sprint("n", i)), Type: token.Service,
				Path: "auth/ci/login", Created: b.at}
			if _, err := b.m.Tokens.Forest.Insert(&rec, 0); err != nil {
				t.Fatal(err)
			}
		}
		rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
		b.mustApply(b.forRequest("mistake", &core.RevokePrefix{b.as(b.root), "auth/ci"}))
		c := &holder.RevokeOwn{Caller: b.as(holder), Selection: &holder.OwnSelection{Filter: `path == "auth/ci/login"`}}
		return uint64(testing.AllocsPerRun(5, func() { rw.revokeRevivedOwn(c) }))
	}
	if few, many := allocated(10), allocated(1000); many > few {
		t.Errorf("got %d allocations beside 1,000 foreign tokens, want the %d of 10", many, few)
	}
}

func TestRewindFindsTheCommandInsideOfAnEntry(t *testing.T) {
	b := newCurrentFixture(t)
	first, second, third := b.createToken(b.root, nil), b.createToken(b.root, nil), b.createToken(b.root, nil)
	rw := b.markMoment(restore.RewindConfig{Before: "second"})
	revoke := func(id string, h token.Hash) core.Command {
		return b.forRequest(id, &core.RevokeToken{b.as(b.root), core.Target{Token: h}})
	}
	earlier, later := b.createCommand(b.root, nil), b.createCommand(b.root, nil)
	b.mustApplyAll([]core.Command{earlier, revoke("first", first), revoke("second", second), later, revoke("third", third)})
	report := b.rewind(rw)
	b.wantAlive(true, earlier.Token.Hash, second)
	b.wantAlive(false, first, later.Token.Hash, third)
	want := []restore.LaterChange{
		{fmt.Sprintf("0.%d.3", b.index), b.at, restore.LaterRevocation, "token C", 1, "second", "root", true},
		{fmt.Sprintf("0.%d.5", b.index), b.at, restore.LaterRevocation, "token D", 1, "third", "root", false},
	}
	if !slices.Equal(report.Later.Listed, want) {
		t.Errorf("got %+v, want %+v", report.Later.Listed, want)
	}
}

func TestRewindUndoesOnlyWhatIsNamed(t *testing.T) {
	for _, c := range []struct {
		undo          string
		first, second bool
	}{{"", false, false}, {"0.6.1", true, false}, {"request", false, true}, {"B", true, true}} {
		t.Run(c.undo, func(t *testing.T) {
			b := newCurrentFixture(t)
			thief, first, second := b.createToken(b.root, nil), b.createToken(b.root, nil), b.createToken(b.root, nil)
			rw := b.markMoment(restore.RewindConfig{Undo: strings.Fields(c.undo)})
			b.mustApply(&core.RevokeToken{b.as(thief), core.Target{Token: first}})
			b.mustApply(b.forRequest("request", &core.RevokeToken{b.as(thief), core.Target{Token: second}}))
			b.mustApply(&core.RevokeToken{b.as(thief), core.Target{Token: thief}})
			b.rewind(rw)
			b.wantAlive(c.first, first)
			b.wantAlive(c.second, second)
			b.wantAlive(false, thief)
		})
	}
}

func TestRewindRefusesUnknownNames(t *testing.T) {
	b := newCurrentFixture(t)
	for _, cfg := range []restore.RewindConfig{{Undo: []string{"typo"}}, {Before: "typo"}} {
		rw := b.markMoment(cfg)
		b.mustApply(&core.Tick{})
		if _, _, _, err := rw.Merge(); err == nil || !strings.Contains(err.Error(), "typo") {
			t.Errorf("%+v: got %v, want an error that names it", cfg, err)
		}
	}
}

func TestRewindKeepsSpentUsesAndKeys(t *testing.T) {
	b := newCurrentFixture(t)
	limited := func(n uint32) func(*token.Record) { return func(r *token.Record) { r.NumUses = n } }
	used, usedUp, short := b.createToken(b.root, limited(3)), b.createToken(b.root, limited(1)), b.createToken(b.root, nil)
	rotated, key, wrap := b.createToken(b.root, nil), token.Hash{0xee}, b.wrap(nil)
	paying := b.createWithBudget(b.root, budget.Limits{Requests: 5})
	b.mustApply(wrap)

	rw := b.markMoment(restore.RewindConfig{Undo: []string{"mistake"}})
	b.mustApply(&core.UseToken{Caller: b.as(used)})
	b.mustApply(&core.UseToken{Caller: b.as(usedUp)})
	b.mustApply(&core.SpendBudget{Caller: b.as(paying.Hash), Cost: 2})
	b.mustApply(&wrapping.Unwrap{Token: wrap.Hash})
	b.mustApply(&core.RenewToken{Caller: b.as(short), Target: core.Target{Token: short}, Increment: time.Minute, MaxTTL: time.Hour})
	rotation := b.rotation(rotated, key)
	rotation.OverlapEnd = 0
	b.mustApply(rotation)
	b.mustApply(b.forRequest("mistake", &core.RevokePrefix{b.as(b.root), "auth/token/create"}))
	report := b.rewind(rw)

	b.wantAlive(false, usedUp, wrap.Hash)
	if got := mustLookup(b, used).UsesLeft; got != 2 {
		t.Errorf("got %d uses, want 2", got)
	}
	if got := mustLookup(b, short).Deadline; got != b.at.Add(time.Minute) {
		t.Errorf("the token ends in %s, want a minute", got.Sub(b.at))
	}
	if got := b.m.Tokens.Budgets.Table.AppendChain(nil, paying.Budget, b.at)[0].Spent; got != 2 {
		t.Errorf("got %d spent requests, want 2", got)
	}
	for k, works := range map[token.Hash]bool{rotated: false, key: true} {
		if h, _ := b.m.Rotations().Resolve(k, b.at); (h == rotated) != works {
			t.Errorf("key %s works: %v, want %v", k, !works, works)
		}
	}
	wantLater(t, report,
		"rotation of token E: 0 tokens, undone false", "revocation of prefix auth/token/create: 4 tokens, undone true")
}

func TestRewindKeepsCredentialsOfEngines(t *testing.T) {
	b := newCurrentFixture(t)
	auth, other := b.enableAuthMount("people"), b.enableLeaseMount("other/")
	b.mustApply(b.transaction(auth, put("user/a", "old"), put("user/b", "old"), put("user/c", "old"), put("id", "2")))
	b.mustApply(b.transaction(other, put("role/a", "old"), put("kept/a", "old")))

	rw := b.markMoment(restore.RewindConfig{Undo: []string{"mistake"}})
	b.mustApply(b.transaction(auth, put("user/a", "new")))
	b.mustApply(b.transaction(auth, core.Write{Kind: core.WriteDelete, Key: "user/b"}))
	b.mustApply(b.forRequest("mistake", b.transaction(auth, core.Write{Kind: core.WriteDelete, Key: "user/c"})))
	b.mustApply(b.transaction(auth, put("user/later", "new")))
	login := b.login(auth, "a")
	login.Writes = []core.Write{put("id", "1")}
	b.mustApply(login)
	b.mustApply(b.transaction(other, put("role/a", "new")))
	b.mustApply(b.transaction(other, core.Write{Kind: core.WriteDelete, Key: "kept/a"}))
	report := b.rewind(rw)

	b.wantStorage(auth, "id=1", "user/a=new", "user/c=old")
	b.wantStorage(other, "role/a=old")
	wantLater(t, report,
		"change of auth/people/user/a: 0 tokens, undone false", "deletion of auth/people/user/b: 0 tokens, undone false",
		"deletion of auth/people/user/c: 0 tokens, undone true", "deletion of other/kept/a: 0 tokens, undone false")
}

func TestRewindKeepsDestructionsAndUndoesErasures(t *testing.T) {
	b := newFixture(t).mountKV()
	b.mustApplyAll([]core.Command{b.writeSecret("a/leaked"), b.writeSecret("a/erased")})
	rw := b.markMoment(restore.RewindConfig{})
	b.mustApply(&kvstore.ChangeSecretVersions{b.as(b.root), secretAt("a/leaked"), kv.Destroy, []uint64{1}})
	b.mustApply(b.deleteSecrets("a/"))
	report := b.rewind(rw)
	for name, want := range map[string]bool{"a/leaked": false, "a/erased": true} {
		if v, _ := kvstore.Of(b.m).Table("kv").Version(name, 1); v.Readable(b.at) != want {
			t.Errorf("%s is readable: %v, want %v", name, !want, want)
		}
	}
	wantLater(t, report, "destruction of secret/a/leaked, versions [1]: 0 tokens, undone false")
}

func TestRewindOfEntitiesAndMounts(t *testing.T) {
	for name, change := range map[string]func(*fixture, identity.ID) core.Command{
		"disabled": func(b *fixture, id identity.ID) core.Command {
			return &entity.PutEntity{b.as(b.root), identity.EntityChange{ID: id, Disabled: new(true)}}
		},
		"deleted":    func(b *fixture, id identity.ID) core.Command { return &entity.DeleteEntities{IDs: []identity.ID{id}} },
		"offboarded": func(b *fixture, id identity.ID) core.Command { return &entity.Offboard{b.as(b.root), id, true, nil} },
		"unmounted":  func(b *fixture, _ identity.ID) core.Command { return &core.DisableMount{b.as(b.root), "auth/people/"} },
	} {
		for _, undo := range [][]string{nil, {"request"}} {
			t.Run(fmt.Sprint(name, undo), func(t *testing.T) {
				b := newCurrentFixture(t)
				mt := b.enableAuthMount("people")
				h, id := b.logIn(mt, "amy")
				batch := &core.BatchToken{
					Path: "auth/people/login", Created: b.at, TTL: time.Hour, Issued: b.m.StateVersion(),
					Login: token.Login{Entity: id.String()},
				}
				b.mustApply(&core.Tick{})
				rw := b.markMoment(restore.RewindConfig{Undo: undo})
				b.mustApply(b.forRequest("request", change(b, id)))
				report := b.rewind(rw)
				_, alive := b.m.Lookup(h, b.at)
				active := b.m.Identities().Standing(id.String()) == identity.Active
				if want := undo != nil; (alive && active) != want || (b.m.BatchAlive(batch, b.at) && active) != want {
					t.Errorf("token alive %v, batch token %v, entity active %v; want them to work: %v",
						alive, b.m.BatchAlive(batch, b.at), active, want)
				}
				if len(report.Later.Listed) != 1 {
					t.Errorf("got the later changes %+v, want one", report.Later.Listed)
				}
			})
		}
	}
}

func TestRewindEndsTheBatchTokensAfterItsLastEntry(t *testing.T) {
	for name, tc := range map[string]struct {
		cfg   restore.RewindConfig
		after time.Duration // RewindConfig.Time, from the last entry
		alive bool
	}{
		"before a request":      {cfg: restore.RewindConfig{Before: "mistake"}},
		"at an index":           {},
		"at an earlier time":    {after: time.Second},
		"at a later time":       {after: 3 * time.Second, alive: true},
		"at the timeline's end": {cfg: restore.RewindConfig{AtEnd: true}, alive: true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newCurrentFixture(t)
			tc.cfg.Time = b.at.Add(tc.after)
			rw := b.markMoment(tc.cfg)
			if tc.cfg.Before != "" {
				b.mustApply(b.forRequest("mistake", &core.PutPolicy{Policy: policy.Policy{Name: "shop"}}))
			}
			batch := &core.BatchToken{Path: "auth/token/create", Created: b.at.Add(2 * time.Second), TTL: time.Hour, Issued: b.m.StateVersion()}
			if b.rewind(rw); b.m.BatchAlive(batch, b.at) != tc.alive {
				t.Errorf("the token is alive: got %v, want %v", !tc.alive, tc.alive)
			}
		})
	}
}

func TestRewindListsEachKindOfChange(t *testing.T) {
	b := newCurrentFixture(t)
	revoked := b.createToken(b.root, nil)
	for i := range restore.maxLaterChanges + 1 {
		b.mustApply(&core.PutPolicy{Policy: policy.Policy{Name: fmt.Sprint(i)}})
	}
	rw := b.markMoment(restore.RewindConfig{})
	for i := range restore.maxLaterChanges + 1 {
		b.mustApply(&core.DeletePolicy{Name: fmt.Sprint(i)})
	}
	b.mustApply(&core.RevokeToken{Target: core.Target{Token: revoked}})
	if got := b.rewind(rw).Later.Listed; len(got) != restore.maxLaterChanges+1 || got[restore.maxLaterChanges].Kind != restore.LaterRevocation {
		t.Errorf("got %d changes, the last is %+v; want the revocation after the deletions", len(got), got[len(got)-1])
	}
}

func TestRewindCountsTheChangesThatHoldUnlisted(t *testing.T) {
	for _, undo := range [][]string{nil, {"flood"}} {
		b := newCurrentFixture(t)
		for i := range restore.maxLaterChanges + 1 {
			b.mustApply(&core.PutPolicy{Policy: policy.Policy{Name: fmt.Sprint(i)}})
		}
		rw := b.markMoment(restore.RewindConfig{Undo: undo})
		for i := range restore.maxLaterChanges {
			b.mustApply(b.forRequest("flood", &core.DeletePolicy{Name: fmt.Sprint(i)}))
		}
		b.mustApply(&core.DeletePolicy{Name: fmt.Sprint(restore.maxLaterChanges)})
		l := b.rewind(rw).Later
		if undo == nil && l.Unlisted != 1 {
			t.Errorf("got %d unlisted changes, want the last one", l.Unlisted)
		}
		if last := l.Listed[len(l.Listed)-1]; undo != nil && (l.Unlisted != 0 || last.Undone) {
			t.Errorf("got %d unlisted changes, and last %+v; want that the undone ones hide none", l.Unlisted, last)
		}
	}
}

func TestRewindRevivesNoLease(t *testing.T) {
	b := newCurrentFixture(t)
	mt, owner := b.enableLeaseMount("db/"), b.createToken(b.root, nil)
	dropped, queued, kept := b.issueLease(mt, owner, "a", "a"), b.issueLease(mt, owner, "b", "b"), b.issueLease(mt, b.root, "c", "c")
	rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
	b.mustApply(b.forRequest("mistake", &core.RevokeToken{b.as(b.root), core.Target{Token: owner}}))
	b.finishRevocation(dropped)
	later := b.issueLease(mt, b.root, "d", "d")
	report := b.rewind(rw)
	b.wantAlive(true, owner)
	b.wantLeasesAlive(true, kept)
	b.wantLeasesAlive(false, dropped, queued, later)
	b.wantDue(queued, later)
	wantChanges(t, report, "lease omitted "+dropped+","+queued, "lease removed "+later)
}

// The second restore goes to the end of the timeline that the first has left.
func TestRewindToAnEarlierTimeline(t *testing.T) {
	b := newCurrentFixture(t)
	early, start := b.createToken(b.root, nil), b.clone()
	b.at = b.at.Add(time.Second)
	lost, revoked := b.createToken(b.root, nil), b.createToken(b.root, nil)
	rw := b.markMoment(restore.RewindConfig{})
	b.restore(start, 10)
	if gap, ok := rw.Continue(b.m); gap || !ok {
		t.Fatalf("got gap %v and ok %v, want the restored state to follow directly", gap, ok)
	}
	b.mustApply(&core.RevokeToken{b.as(b.root), core.Target{Token: early}})
	b.mustApply(&core.RevokeToken{b.as(b.root), core.Target{Token: revoked}})
	report := b.rewind(rw)
	b.wantAlive(true, lost)
	b.wantAlive(false, early, revoked)
	if report.StoreEpoch != 2 {
		t.Errorf("got the store epoch %d, want 2", report.StoreEpoch)
	}
}

func TestRewindAcrossLostEntries(t *testing.T) {
	b := newCurrentFixture(t)
	revoked, used := b.createToken(b.root, nil), b.createToken(b.root, func(r *token.Record) { r.NumUses = 3 })
	rw := b.markMoment(restore.RewindConfig{})
	b.snapshotAndRestore() // the Rewind does not observe the new machine
	b.mustApply(&core.RevokeToken{b.as(b.root), core.Target{Token: revoked}})
	b.mustApply(&core.UseToken{Caller: b.as(used)})
	rw.Continue(b.m)
	if got := b.rewind(rw).Later.Gaps; got != 1 {
		t.Errorf("got %d gaps, want 1", got)
	}
	b.wantAlive(false, revoked)
	if got := mustLookup(b, used).UsesLeft; got != 2 {
		t.Errorf("got %d uses, want 2", got)
	}
}

// A Rewind would miss the writes of a command that transactionOf does not know.
func TestTransactionOfKnowsAllCommands(t *testing.T) {
	for kind, fresh := range commandTypes {
		c := fresh()
		has := kind == core.KindTransact
		for f := range reflect.TypeOf(c).Elem().Fields() {
			has = has || f.Type == reflect.TypeFor[core.Transact]() || f.Type == reflect.TypeFor[*core.Transact]()
		}
		if got, _ := transactionOf(c); has && got == nil {
			t.Errorf("%T has a transaction that transactionOf does not return", c)
		}
	}
}

// recoverSecrets returns the command that takes a folder from past.
func (b *fixture) recoverSecrets(past *core.Machine, from, to string) *kvstore.RecoverSecrets {
	source := kvstore.Of(past).Table("kv")
	bindings := make([]byte, source.Summarize(kv.Selection(from)).Versions*kv.BindingBytes)
	folder := source.Only(kv.Selection(from), func(string) bool { return true })
	return &kvstore.RecoverSecrets{
		Copy: kvstore.CopySecrets{Caller: b.as(b.root), From: kvstore.SecretPath{Name: from}, To: secretAt(to), Bindings: bindings},
		Rows: kvstore.RowsOfTable(folder),
	}
}

func TestRecoverSecretsOverwritesNothing(t *testing.T) {
	b := newFixture(t).mountKV()
	b.mustApplyAll([]core.Command{b.writeSecret("a/x"), b.writeSecret("a/y"), b.writeSecret("b")})
	past := b.clone()
	b.wantRefused(core.Conflict, "secret/a/x", b.recoverSecrets(past, "a/", "a/"))
	b.mustApply(b.deleteSecrets("a/"))
	c := b.recoverSecrets(past, "a/", "a/")
	c.Writes = []kvstore.WriteSecret{*b.writeSecret("b")}
	c.Writes[0].CAS = kvstore.ExpectVersion(0)
	b.wantRefused(core.Invalid, "check-and-set", c)
	b.wantSecrets("b")
	c.Writes[0].CAS = kvstore.ExpectVersion(1)
	b.mustApply(c)
	b.wantSecrets("a/x", "a/y", "b")
	c.Rows = c.Rows[1:]
	c.Writes = nil
	b.wantRefused(core.Invalid, "invalid", c)
}

func TestRecoverPolicyOverwritesOnlyWhatItsProposerSaw(t *testing.T) {
	b := newCurrentFixture(t)
	c := &recovery.RecoverPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: "p"}}
	b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: "p", Text: "new"}})
	b.wantStale(c)
}

func TestRecoverMount(t *testing.T) {
	b := newCurrentFixture(t)
	mt := b.enableLeaseMount("db/")
	b.mustApply(b.transaction(mt, put("role/a", "old")))
	id := b.issueLease(mt, b.root, "a", "a")
	rw := b.markMoment(restore.RewindConfig{Mode: restore.RewindForRecovery})
	b.mustApply(b.transaction(mt, put("role/a", "new"), put("kept/key", "new")))
	b.mustApply(&core.DisableMount{b.as(b.root), mt.Path})
	if _, err := rw.Result(); err != nil {
		t.Fatal(err)
	}
	c, _ := recovery.MountRecovery(rw, mt)
	b.snapshotAndRestore() // the Rewind does not observe the new machine
	c.Enable.Caller = b.as(b.root)
	b.wantRefused(core.Unavailable, "still being revoked", c)
	b.finishRevocation(id)
	b.mustApply(c)
	b.wantStorage(mt, "kept/key=new", "role/a=old")
	b.wantLeasesAlive(false, id)
	b.wantRefused(core.Invalid, "already in use", c)
}
