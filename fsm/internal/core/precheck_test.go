package core_test

import (
	"bytes"
	"crypto/sha256"
	"reflect"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// precheckUnchanged runs a precheck, and fails if that changes the state.
func precheckUnchanged(b *fsmtest.BudgetFixture, c core.Command) (core.Result, []core.Event, bool) {
	b.Helper()
	digest := func() []byte {
		sum := sha256.New()
		err := b.M.Freeze().Encoded(func(_ core.RowKind, row []byte) error {
			_, err := sum.Write(row)
			return err
		})
		if err != nil {
			b.Fatal(err)
		}
		return sum.Sum(nil)
	}
	before := digest()
	r, events, refused := b.M.Precheck(c, b.At)
	if !bytes.Equal(before, digest()) {
		b.Fatalf("the precheck of %T has changed the state", core.Innermost(c))
	}
	return r, events, refused
}

// TestPrecheckAgreesWithApply sends commands until a limit is full, and prechecks each.
func TestPrecheckAgreesWithApply(t *testing.T) {
	type fixture = *fsmtest.BudgetFixture
	type source = func() core.Command
	team := fsmtest.NamespaceID(1)
	limitTeam := func(b fixture, l namespace.Limits) {
		b.MustApply(fsmtest.NewNamespace(1))
		b.MustApply(&core.LimitNamespace{ID: team, Limits: l})
	}
	limitLeases := func(b fixture) { b.MustApply(b.LeaseQuota("q", quota.Selector{}, 3, 0)) }
	largeWrite := func(b fixture) *core.Transact {
		return b.Transact("db/", fsmtest.Put(b.Name(), string(make([]byte, 300_000))))
	}
	cases := []struct {
		name    string
		want    refusal.Reason
		prepare func(fixture) source
	}{
		{"storage in a full budget", refusal.BudgetFull, func(b fixture) source {
			return func() core.Command { return largeWrite(b) }
		}},
		{"a limited token with idempotency keys", refusal.BudgetFull, func(b fixture) source {
			limited := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 100 })
			return func() core.Command {
				c := largeWrite(b)
				c.Caller = b.As(limited)
				return b.ForRequest("id", b.WithKey(c))
			}
		}},
		{"cubbyholes in a full budget", refusal.BudgetFull, func(b fixture) source {
			holder := b.NewCaller()
			return func() core.Command {
				return &wrapping.WriteCubbyhole{Caller: holder, Path: b.Name(), Value: make([]byte, 300_000)}
			}
		}},
		{"the tokens of a namespace", refusal.NamespaceTokensFull, func(b fixture) source {
			limitTeam(b, namespace.Limits{Tokens: 3})
			return func() core.Command {
				c := b.Child(0)
				c.Token.Parent, c.Caller = token.Hash{}, core.Caller{Epoch: b.M.Epoch()}
				c.Token.Path = team.Key(c.Token.Path)
				return b.InNamespace(team, c)
			}
		}},
		{"the mounts of a namespace", refusal.NamespaceMountsFull, func(b fixture) source {
			limitTeam(b, namespace.Limits{Mounts: 3})
			return func() core.Command {
				name := b.Name()
				return b.InNamespace(team, &core.EnableMount{Mount: mount.Mount{Path: name + "/", Type: "t", UUID: name, Accessor: name}})
			}
		}},
		{"the tokens of a token budget", refusal.BudgetTokensFull, func(b fixture) source {
			parent := b.CreateWithBudget(b.Root, budget.Limits{Tokens: 3, Requests: 100})
			return func() core.Command {
				c := b.CreateCommand(parent.Hash, nil)
				c.Budgets = []budget.Limits{{Requests: 5}}
				return c
			}
		}},
		{"logins under a quota", refusal.LeaseQuotaExceeded, func(b fixture) source {
			limitLeases(b)
			return func() core.Command { return b.Login("default") }
		}},
		{"leases under a quota", refusal.LeaseQuotaExceeded, func(b fixture) source {
			mt := b.EnableLeaseMount("leases/")
			limitLeases(b)
			return func() core.Command {
				step, draft := b.Draft(mt, b.Root, b.Name(), "")
				return &leases.IssueLease{Step: step, Draft: draft}
			}
		}},
		{"wrapped writes under a quota", refusal.LeaseQuotaExceeded, func(b fixture) source {
			limitLeases(b)
			return func() core.Command { return b.Wrap(b.Transact("db/", fsmtest.Put(b.Name(), "v"))) }
		}},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			b := fsmtest.NewBudgetFixture(t, core.MinMemoryBudget)
			next := tc.prepare(b)
			var c core.Command
			for full := false; !full; {
				c = next()
				if b.M.RefusedLately(c, b.At) {
					t.Fatal("got a recent refusal before the first one")
				}
				precheckUnchanged(b, c)
				r := b.Apply(c)
				if full = r.LacksRoom(); !full && (r.Code != 0 || r.Stale) {
					t.Fatalf("got %+v, want it applied or refused for lack of room", r)
				}
			}
			if !b.M.RefusedLately(c, b.At) || b.M.RefusedLately(c, b.At.Add(time.Hour)) {
				t.Error("want a refusal to count as recent now, and not in an hour")
			}
			got, events, refused := precheckUnchanged(b, c)
			want := b.Apply(c)
			got.Index++
			if !refused || !reflect.DeepEqual(got, want) || got.Refusal.Reason != tc.want {
				t.Errorf("got %+v, %t, want %+v with the reason %d", got, refused, want, tc.want)
			}
			if applied := b.M.Events(); len(events)+len(applied) > 0 && !reflect.DeepEqual(events, applied) {
				t.Errorf("got the events %+v, want %+v", events, applied)
			}
		})
	}
}

func TestPrecheckPassesWhatAFullBudgetAdmits(t *testing.T) {
	b := fsmtest.NewBudgetFixture(t, core.MinMemoryBudget)
	holder := b.NewCaller()
	answered := b.WithKey(b.Transact("db/", fsmtest.Put("a", "long value")))
	b.MustApply(answered)
	b.Fill(func() core.Command { return b.Child(10_000) })
	revocation := &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: holder.Token}}
	for name, c := range map[string]core.Command{ // order: the prechecks change nothing
		"a repeated request":      answered,
		"a shorter value":         b.Transact("db/", fsmtest.Put("a", "v")),
		"a revocation":            revocation,
		"a revocation with a key": b.WithKey(revocation),
		"an administrator":        b.Login("admin"),
	} {
		if r, _, refused := precheckUnchanged(b, c); refused {
			t.Errorf("%s: got %q, want it passed", name, r.Message)
		}
	}
}
