package core_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/token"
)

func TestReceiptsSurviveASnapshotAndExpire(t *testing.T) {
	b := fsmtest.NewFixture(t)
	oneUse := func(r *token.Record) { r.NumUses = 1 }
	kept, revoked := b.CreateToken(b.Root, oneUse), b.CreateToken(b.Root, oneUse)
	charge := &core.ChargeToken{Caller: b.As(kept), Key: receipt.Key{1}}
	b.WantRefused(core.Invalid, "cluster version", charge)
	b.UpgradeCluster()
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: `role == ""`}})
	b.WantStale(charge)
	b.MustApply(&core.DeleteLock{Name: "l"})
	b.MustApply(charge)
	b.MustApply(&core.ChargeToken{Caller: b.As(revoked), Key: receipt.Key{2}})
	b.MustApply(&core.RevokeToken{Target: core.Target{Token: revoked}})

	b.SnapshotAndRestore()
	b.WantRefused(core.Replayed, "", charge)
	if k, r := b.M.Tokens.UsedUp(kept, b.At), b.M.Tokens.UsedUp(revoked, b.At); k == nil || r != nil {
		t.Errorf("got the used-up tokens %v and %v, want only the first", k, r)
	}
	b.At = b.At.Add(receipt.Lifetime)
	b.WantRefused(core.Forbidden, "permission denied", charge)
	if left := slices.Collect(b.M.Tokens.Receipts.Table.Freeze()); len(left) > 0 {
		t.Errorf("%d receipts are left, want none", len(left))
	}
}

func TestReceiptsAreEvictedOldestFirst(t *testing.T) {
	var table receipt.Table
	large := strings.Repeat("x", 1<<20)
	for i := byte(1); i <= 100; i++ {
		table.Add(receipt.Key{i}, 1, &receipt.UsedUp{Record: token.Record{Hash: token.Hash{i}, Accessor: token.Accessor(rune(i)), DisplayName: large}})
	}
	for i, want := range map[byte]bool{1: false, 100: true} {
		if has, usedUp := table.Has(receipt.Key{i}, 1), table.UsedUp(token.Hash{i}) != nil; has != want || usedUp != want {
			t.Errorf("charge %d: receipt %t, token %t, want %t", i, has, usedUp, want)
		}
	}
}

func TestRevocationEndsOnlyTheRepeatsThatItSelects(t *testing.T) {
	byFilter := func(text string) core.Command { return &search.RevokeByFilter{Filter: text} }
	for _, tc := range []struct {
		name       string
		version    uint32
		revocation core.Command
		times      int
		wantRepeat bool
	}{
		{"another filter", 4, byFilter(`role == "b"`), 1, true},
		{"another path", 4, &core.RevokePrefix{Prefix: "auth/tok"}, 1, true},
		{"its filter", 4, byFilter(`role == "a"`), 1, false},
		{"its parent", 4, byFilter(`accessor == "root"`), 1, false},
		{"its path", 4, &core.RevokePrefix{Prefix: "auth/token/create"}, 1, false},
		{"too many", 4, byFilter(`role contains "b"`), core.MaxRecentSearches + 1, false},
		{"an earlier version", 3, byFilter(`role == "b"`), 1, false},
	} {
		b := fsmtest.NewFixture(t)
		b.MustApply(&core.SetClusterVersion{Version: tc.version})
		useUp := func(key byte) token.Hash {
			h := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses, r.Role = 1, "a" })
			b.MustApply(&core.ChargeToken{Caller: b.As(h), Key: receipt.Key{key}})
			return h
		}
		h := useUp(1)
		b.MustApplyAll(slices.Repeat([]core.Command{tc.revocation}, tc.times))
		b.SnapshotAndRestore()
		if got := b.M.Tokens.UsedUp(h, b.At) != nil; got != tc.wantRepeat {
			t.Errorf("%s: the repeat is free: %t, want %t", tc.name, got, tc.wantRepeat)
		}
		if _, alive := b.M.Lookup(b.Root, b.At); alive {
			if b.At++; b.M.Tokens.UsedUp(useUp(2), b.At) == nil {
				t.Errorf("%s: the revocation has ended the repeat of a later token", tc.name)
			}
		}
	}
}

func TestManyRevocationsOfATeamEndOnlyItsOwnRepeats(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	b.MustApply(fsmtest.NewNamespace(1))
	b.MustApply(fsmtest.NewNamespace(2))
	useUp := func(id namespace.ID) token.Hash {
		c := b.CreateCommand(b.Root, func(r *token.Record) { r.NumUses, r.Path = 1, id.Key(r.Path) })
		c.Elevated = true
		h := c.Token.Hash
		for _, command := range []core.Command{c, &core.ChargeToken{Caller: b.As(h), Key: receipt.Key(h)}} {
			if id != namespace.Root {
				command = b.InNamespace(id, command)
			}
			b.MustApply(command)
		}
		return h
	}
	busy, other := fsmtest.NamespaceID(1), fsmtest.NamespaceID(2)
	tokens := map[namespace.ID]token.Hash{namespace.Root: useUp(namespace.Root), busy: useUp(busy), other: useUp(other)}
	b.MustApply(b.InNamespace(other, &core.RevokePrefix{Prefix: "auth/unused"}))
	b.MustApply(b.InNamespace(busy, &core.RevokePrefix{Prefix: "auth/token"}))
	for range 1100 {
		b.MustApply(b.InNamespace(busy, &core.RevokePrefix{Prefix: "auth/unused"}))
	}
	b.SnapshotAndRestore()
	for id, h := range tokens {
		if got, want := b.M.Tokens.UsedUp(h, b.At) != nil, id != busy; got != want {
			t.Errorf("the token of %s may repeat its last use: got %t, want %t", id, got, want)
		}
	}
}

func TestReceiptsOfATeamDisplaceOnlyItsOwn(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	b.MustApply(fsmtest.NewNamespace(1))
	b.MustApply(fsmtest.NewNamespace(2))
	useUp := func(id namespace.ID, name string) receipt.Key {
		c := b.CreateCommand(b.Root, func(r *token.Record) { r.NumUses, r.Path, r.DisplayName = 1, id.Key(r.Path), name })
		c.Elevated = true
		key := receipt.Key(c.Token.Hash)
		b.MustApply(b.InNamespace(id, c))
		b.MustApply(b.InNamespace(id, &core.ChargeToken{Caller: b.As(c.Token.Hash), Key: key}))
		return key
	}
	busy, large := fsmtest.NamespaceID(1), strings.Repeat("x", 3<<20)
	other, first := useUp(fsmtest.NamespaceID(2), ""), useUp(busy, large)
	for range 22 {
		useUp(busy, large)
		b.MustApply(&core.Tick{})
	}
	if kept, own := b.M.Tokens.HasReceipt(other, b.At), b.M.Tokens.HasReceipt(first, b.At); !kept || own {
		t.Errorf("got the other team's receipt: %t, and the busy team's first: %t, want only the former", kept, own)
	}
}
