package restore_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// The mistake kills the victim. Each later revocation finds it dead, and must still end it.
func TestRewindKeepsRevocationsOfTokensThatTheMistakeHasKilled(t *testing.T) {
	type tokens struct{ parent, victim, key token.Hash }
	byHash := func(b *fsmtest.Fixture, h token.Hash) core.Command {
		return &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}}
	}
	mistakes := map[string]func(*fsmtest.Fixture) core.Command{
		"filter": func(b *fsmtest.Fixture) core.Command { return b.RevokeByFilter(`meta.team == "a"`) },
		"prefix": func(b *fsmtest.Fixture) core.Command {
			return &core.RevokePrefix{Caller: b.As(b.Root), Prefix: "auth/ci"}
		},
	}
	for name, revoke := range map[string]func(*fsmtest.Fixture, tokens, token.Record) core.Command{
		"token":    func(b *fsmtest.Fixture, ts tokens, _ token.Record) core.Command { return byHash(b, ts.victim) },
		"its key":  func(b *fsmtest.Fixture, ts tokens, _ token.Record) core.Command { return byHash(b, ts.key) },
		"ancestor": func(b *fsmtest.Fixture, ts tokens, _ token.Record) core.Command { return byHash(b, ts.parent) },
		"accessor": func(b *fsmtest.Fixture, _ tokens, rec token.Record) core.Command {
			return &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Accessor: rec.Accessor}}
		},
		"orphaning": func(b *fsmtest.Fixture, ts tokens, _ token.Record) core.Command {
			return &core.RevokeOrphan{Caller: b.As(b.Root), Target: core.Target{Token: ts.victim}}
		},
		"prefix": func(b *fsmtest.Fixture, _ tokens, rec token.Record) core.Command {
			return &core.RevokePrefix{Caller: b.As(b.Root), Prefix: rec.Path}
		},
		"filter": func(b *fsmtest.Fixture, _ tokens, _ token.Record) core.Command {
			return b.RevokeByFilter(`meta.job == "x"`)
		},
		"lease": func(b *fsmtest.Fixture, _ tokens, rec token.Record) core.Command {
			return &leases.RevokeLease{Caller: b.As(b.Root), ID: core.LeaseID(rec.Path, rec.Hash)}
		},
		"leak report": func(_ *fsmtest.Fixture, ts tokens, _ token.Record) core.Command {
			return &core.RevokeKey{Key: ts.key, Leaked: true}
		},
		"itself": func(_ *fsmtest.Fixture, ts tokens, _ token.Record) core.Command {
			return &core.RecordSelfRevocation{Key: ts.key}
		},
		"holder": func(b *fsmtest.Fixture, ts tokens, _ token.Record) core.Command {
			return &holder.RevokeOwn{Caller: b.As(ts.parent), Selection: &holder.OwnSelection{Filter: `meta.team == "a"`}}
		},
	} {
		for mistakeName, mistake := range mistakes {
			t.Run(name+" after "+mistakeName, func(t *testing.T) {
				b := fsmtest.NewCurrentFixture(t)
				ts := tokens{parent: b.CreateToken(b.Root, nil), key: token.Hash{0xee}}
				ts.victim = b.CreateToken(ts.parent, func(r *token.Record) {
					fsmtest.WithMeta("team", "a", "job", "x")(r)
					r.Path = "auth/ci/login/x"
				})
				other := b.CreateToken(b.Root, func(r *token.Record) { fsmtest.WithMeta("team", "a")(r); r.Path = "auth/ci/login/y" })
				rotation := b.Rotation(ts.victim, ts.key)
				rotation.Hint = "acme_…abcd"
				b.MustApply(rotation)
				rec := fsmtest.MustLookup(b, ts.victim)

				rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
				b.MustApply(b.ForRequest("mistake", mistake(b)))
				b.MustApply(&core.Tick{})
				b.WantAlive(false, ts.victim, other)
				b.Apply(revoke(b, ts, rec))
				report := b.Rewind(rw)
				b.WantAlive(false, ts.victim)
				b.WantAlive(true, other)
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
			b := fsmtest.NewCurrentFixture(t)
			victim := b.CreateToken(b.Root, nil)
			rotate := func(key token.Hash) core.Command {
				c := b.Rotation(victim, key)
				c.OverlapEnd = 0
				return c
			}
			b.MustApply(rotate(first))
			b.MustApply(rotate(second))
			rw := b.MarkMoment(restore.RewindConfig{Undo: []string{"mistake"}})
			b.MustApply(b.ForRequest("mistake", rotate(third)))
			b.MustApply(b.ForRequest("mistake", &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: victim}}))
			b.MustApply(&core.RecordSelfRevocation{Key: tc.key})
			b.Rewind(rw)
			b.WantAlive(!tc.ends, victim)
			if r := b.Apply(&core.RecordSelfRevocation{Key: tc.key}); !r.Stale {
				t.Errorf("got %+v for a request that the restore has overtaken, want that it is stale", r)
			}
		})
	}
}

func TestRewindEndsOnlyTheOverlapOfAPreviousKeyThatHasRevokedItself(t *testing.T) {
	for name, mistake := range map[string]func(caller core.Caller, first token.Hash) core.Command{
		"the end of the token": func(c core.Caller, first token.Hash) core.Command {
			return &core.RevokeToken{Caller: c, Target: core.Target{Token: first}}
		},
		"the end of the overlap": func(c core.Caller, first token.Hash) core.Command { return &core.RevokeKey{Caller: c, Key: first} },
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			previous, current := b.CreateToken(b.Root, nil), token.Hash{0xee}
			b.MustApply(b.Rotation(previous, current))
			rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
			b.MustApply(b.ForRequest("mistake", mistake(b.As(b.Root), previous)))
			b.MustApply(&core.RecordSelfRevocation{Key: previous})
			b.Rewind(rw)
			b.WantAlive(true, previous)
			for key, works := range map[token.Hash]bool{previous: false, current: true} {
				if h, _ := b.M.Rotations().Resolve(key, b.At); (h == previous) != works {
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
			b := fsmtest.NewCurrentFixture(t)
			first := b.CreateToken(b.Root, nil)
			previous, current := first, first
			for _, key := range keys {
				b.At = b.At.Add(time.Minute) // the earlier overlap ends
				b.MustApply(b.Rotation(first, key))
				previous, current = current, key
			}
			var mistake core.Command = &core.RevokeKey{Caller: b.As(b.Root), Key: previous}
			if rotates {
				c := b.Rotation(first, fourth)
				c.OverlapEnd, mistake = 0, c
			}
			rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
			b.MustApply(b.ForRequest("mistake", mistake))
			named, _ := b.M.TokenOfRevokedKey(previous, b.At)
			b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: named}})
			b.Rewind(rw)
			b.WantAlive(true, first)
			for key, works := range map[token.Hash]bool{previous: false, current: true} {
				if h, _ := b.M.Rotations().Resolve(key, b.At); (h == first) != works {
					t.Errorf("after %d rotations and a %T: key %s works: %v, want %v", len(keys), mistake, key, !works, works)
				}
			}
		}
	}
}

func TestRewindEndsOnlyTheOverlapOfAPreviousKeyThatItsHolderNames(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	caller, current := b.CreateToken(b.Root, nil), token.Hash{0xee}
	first := b.CreateToken(caller, nil)
	b.MustApply(b.Rotation(first, current))
	rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
	b.MustApply(b.ForRequest("mistake", &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: first}}))
	named := core.Target{Token: first, Lineage: token.LineageOf(first)}
	b.MustApply(&holder.RevokeOwn{Caller: b.As(caller), Selection: &holder.OwnSelection{Target: named}})
	b.Rewind(rw)
	b.WantAlive(true, first)
	if h, _ := b.M.Rotations().Resolve(first, b.At); h == first {
		t.Error("the previous key works, want that its overlap has ended")
	}
}

func TestRewindKeepsNoKeyOfAnUndoneRotation(t *testing.T) {
	rightful, stolen := token.Hash{0xe1}, token.Hash{0xe2}
	for name, tc := range map[string]struct {
		bySelf bool
		later  func(b *fsmtest.Fixture, rw *restore.Rewind, first token.Hash)
	}{
		"the end of the overlap": {false, func(b *fsmtest.Fixture, _ *restore.Rewind, first token.Hash) {
			b.MustApply(&core.RevokeKey{Caller: b.As(b.Root), Key: first})
		}},
		"a gap in the archive": {false, func(b *fsmtest.Fixture, rw *restore.Rewind, _ token.Hash) {
			b.M = fsmtest.CopyOf(t, b.M)
			rw.Continue(b.M, false)
		}},
		"a rotation by its token": {true, func(*fsmtest.Fixture, *restore.Rewind, token.Hash) {}},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			first := b.CreateToken(b.Root, nil)
			b.MustApply(b.Rotation(first, rightful))
			theft, undo := b.Rotation(first, stolen), "theft"
			if theft.Reissue = !tc.bySelf; tc.bySelf {
				theft.Caller, theft.OverlapEnd, undo = b.As(first), 0, string(fsmtest.MustLookup(b, first).Accessor)
			}
			rw := b.MarkMoment(restore.RewindConfig{Undo: []string{undo}})
			b.MustApply(b.ForRequest("theft", theft))
			tc.later(b, rw, first)
			b.Rewind(rw)
			for key, works := range map[token.Hash]bool{rightful: true, stolen: false} {
				if h, _ := b.M.Rotations().Resolve(key, b.At); (h == first) != works {
					t.Errorf("key %s works: %v, want %v", key, !works, works)
				}
			}
		})
	}
}

func TestRewindGivesTheKeyOfAnUndoneRotationNoOverlap(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	first, stolen, later := b.CreateToken(b.Root, nil), token.Hash{0xe1}, token.Hash{0xe2}
	rw := b.MarkMoment(restore.RewindConfig{Before: "theft"})
	theft := b.Rotation(first, stolen)
	theft.OverlapEnd = 0
	b.MustApply(b.ForRequest("theft", theft))
	b.MustApply(b.Rotation(first, later))
	b.Rewind(rw)
	for key, works := range map[token.Hash]bool{first: false, stolen: false, later: true} {
		if h, _ := b.M.Rotations().Resolve(key, b.At); (h == first) != works {
			t.Errorf("key %s works: %v, want %v", key, !works, works)
		}
	}
}

func TestRewindUndoesARotationOfATokenWithTheEndOfItsOverlap(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	first := b.CreateToken(b.Root, nil)
	rw := b.MarkMoment(restore.RewindConfig{Undo: []string{string(fsmtest.MustLookup(b, first).Accessor)}})
	rotation := b.Rotation(first, token.Hash{0xe1})
	rotation.Caller = b.As(first)
	b.MustApply(rotation)
	b.MustApply(&core.RevokeKey{Caller: b.As(first), Key: first})
	b.Rewind(rw)
	b.WantAlive(true, first)
}

func TestRewindKeepsTheUseOfARotationThatItsOwnAccessorUndoes(t *testing.T) {
	for _, uses := range []uint32{1, 2} {
		b := fsmtest.NewCurrentFixture(t)
		limited := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = uses })
		rw := b.MarkMoment(restore.RewindConfig{Undo: []string{string(fsmtest.MustLookup(b, limited).Accessor)}})
		rotation := b.Rotation(limited, token.Hash{0xe1})
		rotation.Caller = b.As(limited)
		b.Apply(rotation)
		b.Rewind(rw)
		if rec, alive := b.M.Lookup(limited, b.At); alive != (uses == 2) || alive && rec.UsesLeft != 1 {
			t.Errorf("with %d uses: got alive %v and %d uses left, want that one is spent", uses, alive, rec.UsesLeft)
		}
	}
}

func TestRewindKeepsTheLockAndTheSpendingOfARevivedToken(t *testing.T) {
	for name, end := range map[string]func(b *fsmtest.Fixture, rw *restore.Rewind, h token.Hash, earlier *core.Machine){
		"a rotation and a revocation": func(b *fsmtest.Fixture, _ *restore.Rewind, h token.Hash, _ *core.Machine) {
			b.MustApply(b.ForRequest("mistake", b.Rotation(h, token.Hash{0xee})))
			b.MustApply(b.ForRequest("mistake", &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}}))
			b.MustApply(&core.PurgeDead{})
		},
		"the restore of an earlier snapshot": func(b *fsmtest.Fixture, rw *restore.Rewind, _ token.Hash, earlier *core.Machine) {
			b.MustApply(b.ForRequest("mistake", &core.Tick{}))
			b.M = fsmtest.RestoreAt(t, b.M, earlier, b.At)
			rw.Continue(b.M, false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			caller := b.CreateToken(b.Root, nil)
			earlier := fsmtest.CopyOf(t, b.M)
			b.At++
			rec := b.CreateWithBudget(caller, budget.Limits{Requests: 5})
			rw := b.MarkMoment(restore.RewindConfig{Undo: []string{"mistake"}})
			b.MustApply(&core.SpendBudget{Caller: b.As(rec.Hash), Cost: 2})
			b.MustApply(&holder.LockOwn{Caller: b.As(caller), Name: "leak", Targets: []token.Accessor{rec.Accessor}})
			end(b, rw, rec.Hash, earlier)
			b.Rewind(rw)
			b.WantAlive(true, rec.Hash)
			spent := b.M.Tokens.Budgets.Table.AppendChain(nil, rec.Budget, b.At)[0].Spent
			if locks := b.M.Tokens.Status(rec.Hash, b.At).Locks; len(locks) != 1 || spent != 2 {
				t.Errorf("got the locks %v and %d spent requests, want one lock and 2", locks, spent)
			}
		})
	}
}

func TestRewindRevivesATokenThatAnUndoneRenewalHasLetExpire(t *testing.T) {
	for _, removed := range []bool{false, true} {
		b := fsmtest.NewCurrentFixture(t)
		short := b.CreateToken(b.Root, nil)
		child, revoked := b.CreateToken(short, nil), b.CreateToken(short, nil)
		rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
		b.MustApply(b.ForRequest("mistake",
			&core.RenewToken{Caller: b.As(b.Root), Target: core.Target{Token: short}, Increment: time.Second, MaxTTL: time.Hour}))
		b.At = b.At.Add(time.Minute)
		if removed {
			b.MustApply(&core.ExpireTokens{Limit: 10})
		}
		b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: revoked}})
		b.Rewind(rw)
		b.WantAlive(true, short, child)
		b.WantAlive(false, revoked)
	}
}

func TestRewindKeepsAUseButNotTheUndoneDeadlineOfItsToken(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	limited := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 3 })
	deadline := fsmtest.MustLookup(b, limited).Deadline
	rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
	b.MustApply(b.ForRequest("mistake",
		&core.RenewToken{Caller: b.As(b.Root), Target: core.Target{Token: limited}, Increment: time.Second, MaxTTL: time.Hour}))
	b.MustApply(&core.UseToken{Caller: b.As(limited)})
	b.Rewind(rw)
	if got := fsmtest.MustLookup(b, limited); got.Deadline != deadline || got.UsesLeft != 2 {
		t.Errorf("got the deadline %d and %d uses, want %d and 2", got.Deadline, got.UsesLeft, deadline)
	}
}

func TestRewindFindsTheCommandInsideOfAnEntry(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	first, second, third := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil)
	rw := b.MarkMoment(restore.RewindConfig{Before: "second"})
	revoke := func(id string, h token.Hash) core.Command {
		return b.ForRequest(id, &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
	}
	earlier, later := b.CreateCommand(b.Root, nil), b.CreateCommand(b.Root, nil)
	b.MustApplyAll([]core.Command{earlier, revoke("first", first), revoke("second", second), later, revoke("third", third)})
	report := b.Rewind(rw)
	b.WantAlive(true, earlier.Token.Hash, second)
	b.WantAlive(false, first, later.Token.Hash, third)
	want := []restore.LaterChange{
		{fmt.Sprintf("0.%d.3", b.Index), b.At, restore.LaterRevocation, "token C", 1, "second", "root", true},
		{fmt.Sprintf("0.%d.5", b.Index), b.At, restore.LaterRevocation, "token D", 1, "third", "root", false},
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
			b := fsmtest.NewCurrentFixture(t)
			thief, first, second := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil)
			rw := b.MarkMoment(restore.RewindConfig{Undo: strings.Fields(c.undo)})
			b.MustApply(&core.RevokeToken{Caller: b.As(thief), Target: core.Target{Token: first}})
			b.MustApply(b.ForRequest("request", &core.RevokeToken{Caller: b.As(thief), Target: core.Target{Token: second}}))
			b.MustApply(&core.RevokeToken{Caller: b.As(thief), Target: core.Target{Token: thief}})
			b.Rewind(rw)
			b.WantAlive(c.first, first)
			b.WantAlive(c.second, second)
			b.WantAlive(false, thief)
		})
	}
}

func TestRewindRefusesUnknownNames(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	for _, cfg := range []restore.RewindConfig{{Undo: []string{"typo"}}, {Before: "typo"}} {
		rw := b.MarkMoment(cfg)
		b.MustApply(&core.Tick{})
		if _, _, _, err := rw.Merge(); err == nil || !strings.Contains(err.Error(), "typo") {
			t.Errorf("%+v: got %v, want an error that names it", cfg, err)
		}
	}
}

func TestRewindKeepsSpentUsesAndKeys(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	limited := func(n uint32) func(*token.Record) { return func(r *token.Record) { r.NumUses = n } }
	used, usedUp, short := b.CreateToken(b.Root, limited(3)), b.CreateToken(b.Root, limited(1)), b.CreateToken(b.Root, nil)
	rotated, key, wrap := b.CreateToken(b.Root, nil), token.Hash{0xee}, b.Wrap(nil)
	paying := b.CreateWithBudget(b.Root, budget.Limits{Requests: 5})
	b.MustApply(wrap)

	rw := b.MarkMoment(restore.RewindConfig{Undo: []string{"mistake"}})
	b.MustApply(&core.UseToken{Caller: b.As(used)})
	b.MustApply(&core.UseToken{Caller: b.As(usedUp)})
	b.MustApply(&core.SpendBudget{Caller: b.As(paying.Hash), Cost: 2})
	b.MustApply(&wrapping.Unwrap{Token: wrap.Hash})
	b.MustApply(&core.RenewToken{Caller: b.As(short), Target: core.Target{Token: short}, Increment: time.Minute, MaxTTL: time.Hour})
	rotation := b.Rotation(rotated, key)
	rotation.OverlapEnd = 0
	b.MustApply(rotation)
	b.MustApply(b.ForRequest("mistake", &core.RevokePrefix{Caller: b.As(b.Root), Prefix: "auth/token/create"}))
	report := b.Rewind(rw)

	b.WantAlive(false, usedUp, wrap.Hash)
	if got := fsmtest.MustLookup(b, used).UsesLeft; got != 2 {
		t.Errorf("got %d uses, want 2", got)
	}
	if got := fsmtest.MustLookup(b, short).Deadline; got != b.At.Add(time.Minute) {
		t.Errorf("the token ends in %s, want a minute", got.Sub(b.At))
	}
	if got := b.M.Tokens.Budgets.Table.AppendChain(nil, paying.Budget, b.At)[0].Spent; got != 2 {
		t.Errorf("got %d spent requests, want 2", got)
	}
	for k, works := range map[token.Hash]bool{rotated: false, key: true} {
		if h, _ := b.M.Rotations().Resolve(k, b.At); (h == rotated) != works {
			t.Errorf("key %s works: %v, want %v", k, !works, works)
		}
	}
	fsmtest.WantLater(t, report,
		"rotation of token E: 0 tokens, undone false", "revocation of prefix auth/token/create: 4 tokens, undone true")
}

func TestRewindKeepsCredentialsOfEngines(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	auth, other := b.EnableAuthMount("people"), b.EnableLeaseMount("other/")
	b.MustApply(b.Transaction(auth, fsmtest.Put("user/a", "old"), fsmtest.Put("user/b", "old"), fsmtest.Put("user/c", "old"), fsmtest.Put("id", "2")))
	b.MustApply(b.Transaction(other, fsmtest.Put("role/a", "old"), fsmtest.Put("kept/a", "old")))

	rw := b.MarkMoment(restore.RewindConfig{Undo: []string{"mistake"}})
	b.MustApply(b.Transaction(auth, fsmtest.Put("user/a", "new")))
	b.MustApply(b.Transaction(auth, core.Write{Kind: core.WriteDelete, Key: "user/b"}))
	b.MustApply(b.ForRequest("mistake", b.Transaction(auth, core.Write{Kind: core.WriteDelete, Key: "user/c"})))
	b.MustApply(b.Transaction(auth, fsmtest.Put("user/later", "new")))
	login := b.Login(auth, "a")
	login.Writes = []core.Write{fsmtest.Put("id", "1")}
	b.MustApply(login)
	b.MustApply(b.Transaction(other, fsmtest.Put("role/a", "new")))
	b.MustApply(b.Transaction(other, core.Write{Kind: core.WriteDelete, Key: "kept/a"}))
	report := b.Rewind(rw)

	b.WantStorage(auth, "id=1", "user/a=new", "user/c=old")
	b.WantStorage(other, "role/a=old")
	fsmtest.WantLater(t, report,
		"change of auth/people/user/a: 0 tokens, undone false", "deletion of auth/people/user/b: 0 tokens, undone false",
		"deletion of auth/people/user/c: 0 tokens, undone true", "deletion of other/kept/a: 0 tokens, undone false")
}

func TestRewindOfEntitiesAndMounts(t *testing.T) {
	for name, change := range map[string]func(*fsmtest.Fixture, identity.ID) core.Command{
		"disabled": func(b *fsmtest.Fixture, id identity.ID) core.Command {
			return &entity.PutEntity{Caller: b.As(b.Root), Change: identity.EntityChange{ID: id, Disabled: new(true)}}
		},
		"deleted": func(b *fsmtest.Fixture, id identity.ID) core.Command {
			return &entity.DeleteEntities{IDs: []identity.ID{id}}
		},
		"offboarded": func(b *fsmtest.Fixture, id identity.ID) core.Command {
			return &entity.Offboard{Caller: b.As(b.Root), Entity: id, Disable: true, Expect: nil}
		},
		"unmounted": func(b *fsmtest.Fixture, _ identity.ID) core.Command {
			return &core.DisableMount{Caller: b.As(b.Root), Path: "auth/people/"}
		},
	} {
		for _, undo := range [][]string{nil, {"request"}} {
			t.Run(fmt.Sprint(name, undo), func(t *testing.T) {
				b := fsmtest.NewCurrentFixture(t)
				mt := b.EnableAuthMount("people")
				h, id := b.LogIn(mt, "amy")
				batch := &core.BatchToken{
					Path: "auth/people/login", Created: b.At, TTL: time.Hour, Issued: b.M.StateVersion(),
					Login: token.Login{Entity: id.String()},
				}
				b.MustApply(&core.Tick{})
				rw := b.MarkMoment(restore.RewindConfig{Undo: undo})
				b.MustApply(b.ForRequest("request", change(b, id)))
				report := b.Rewind(rw)
				_, alive := b.M.Lookup(h, b.At)
				active := b.M.Identities().Standing(id.String()) == identity.Active
				if want := undo != nil; (alive && active) != want || (b.M.BatchAlive(batch, b.At) && active) != want {
					t.Errorf("token alive %v, batch token %v, entity active %v; want them to work: %v",
						alive, b.M.BatchAlive(batch, b.At), active, want)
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
			b := fsmtest.NewCurrentFixture(t)
			tc.cfg.Time = b.At.Add(tc.after)
			rw := b.MarkMoment(tc.cfg)
			if tc.cfg.Before != "" {
				b.MustApply(b.ForRequest("mistake", &core.PutPolicy{Policy: policy.Policy{Name: "shop"}}))
			}
			batch := &core.BatchToken{Path: "auth/token/create", Created: b.At.Add(2 * time.Second), TTL: time.Hour, Issued: b.M.StateVersion()}
			if b.Rewind(rw); b.M.BatchAlive(batch, b.At) != tc.alive {
				t.Errorf("the token is alive: got %v, want %v", !tc.alive, tc.alive)
			}
		})
	}
}

func TestRewindListsEachKindOfChange(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	revoked := b.CreateToken(b.Root, nil)
	for i := range restore.MaxLaterChanges + 1 {
		b.MustApply(&core.PutPolicy{Policy: policy.Policy{Name: fmt.Sprint(i)}})
	}
	rw := b.MarkMoment(restore.RewindConfig{})
	for i := range restore.MaxLaterChanges + 1 {
		b.MustApply(&core.DeletePolicy{Name: fmt.Sprint(i)})
	}
	b.MustApply(&core.RevokeToken{Target: core.Target{Token: revoked}})
	if got := b.Rewind(rw).Later.Listed; len(got) != restore.MaxLaterChanges+1 || got[restore.MaxLaterChanges].Kind != restore.LaterRevocation {
		t.Errorf("got %d changes, the last is %+v; want the revocation after the deletions", len(got), got[len(got)-1])
	}
}

func TestRewindCountsTheChangesThatHoldUnlisted(t *testing.T) {
	for _, undo := range [][]string{nil, {"flood"}} {
		b := fsmtest.NewCurrentFixture(t)
		for i := range restore.MaxLaterChanges + 1 {
			b.MustApply(&core.PutPolicy{Policy: policy.Policy{Name: fmt.Sprint(i)}})
		}
		rw := b.MarkMoment(restore.RewindConfig{Undo: undo})
		for i := range restore.MaxLaterChanges {
			b.MustApply(b.ForRequest("flood", &core.DeletePolicy{Name: fmt.Sprint(i)}))
		}
		b.MustApply(&core.DeletePolicy{Name: fmt.Sprint(restore.MaxLaterChanges)})
		l := b.Rewind(rw).Later
		if undo == nil && l.Unlisted != 1 {
			t.Errorf("got %d unlisted changes, want the last one", l.Unlisted)
		}
		if last := l.Listed[len(l.Listed)-1]; undo != nil && (l.Unlisted != 0 || last.Undone) {
			t.Errorf("got %d unlisted changes, and last %+v; want that the undone ones hide none", l.Unlisted, last)
		}
	}
}

// The second restore goes to the end of the timeline that the first has left.
func TestRewindToAnEarlierTimeline(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	early, start := b.CreateToken(b.Root, nil), b.Clone()
	b.At = b.At.Add(time.Second)
	lost, revoked := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil)
	rw := b.MarkMoment(restore.RewindConfig{})
	b.Restore(start, 10)
	if gap, ok := rw.Continue(b.M, false); gap || !ok {
		t.Fatalf("got gap %v and ok %v, want the restored state to follow directly", gap, ok)
	}
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: early}})
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: revoked}})
	report := b.Rewind(rw)
	b.WantAlive(true, lost)
	b.WantAlive(false, early, revoked)
	if report.StoreEpoch != 2 {
		t.Errorf("got the store epoch %d, want 2", report.StoreEpoch)
	}
}

func TestRewindAcrossLostEntries(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	revoked, used := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 3 })
	rw := b.MarkMoment(restore.RewindConfig{})
	b.SnapshotAndRestore() // the Rewind does not observe the new machine
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: revoked}})
	b.MustApply(&core.UseToken{Caller: b.As(used)})
	rw.Continue(b.M, false)
	if got := b.Rewind(rw).Later.Gaps; got != 1 {
		t.Errorf("got %d gaps, want 1", got)
	}
	b.WantAlive(false, revoked)
	if got := fsmtest.MustLookup(b, used).UsesLeft; got != 2 {
		t.Errorf("got %d uses, want 2", got)
	}
}
