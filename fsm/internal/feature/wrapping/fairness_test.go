package wrapping_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/cubbyhole"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// fillCubbyholes adds tokens with the largest allowed entries until almost no room is left. The
// values share their memory.
func fillCubbyholes(b *fsmtest.Fixture, most int) (tokens int) {
	b.Helper()
	value := make([]byte, wrapping.MaxCubbyholeBytes-100)
	for ; len(value) > 1000; tokens++ {
		h := token.Hash{0xee, byte(tokens), byte(tokens >> 8)}
		if _, err := b.M.Tokens.Forest.Insert(&token.Record{Hash: h, Accessor: token.Accessor(fmt.Sprint("filler", tokens)), Type: token.Service, Path: "x", Created: b.At}, 0); err != nil {
			b.Fatal(err)
		}
		for len(value) > 1000 {
			table, e := wrapping.Of(b.M).Table(), storage.Entry{Value: value, Version: b.M.Meta.Index}
			if after, err := table.With(h, "k", e, cubbyhole.PresentBounds(most)); err == nil {
				table.Set(h, after)
				break
			}
			value = value[:len(value)/2]
		}
	}
	return tokens
}

// TestFullCubbyholesLeaveRoomForWrapping checks that full cubbyholes block neither response
// wrapping nor small entries of other tokens.
func TestFullCubbyholesLeaveRoomForWrapping(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	n := fillCubbyholes(b, wrapping.MaxOwnCubbyholes)
	if r := b.Apply(b.Wrap(nil)); r.Code != 0 {
		t.Errorf("%d tokens have filled their cubbyholes; wrapping an answer for another: code %d %s", n, r.Code, r.Message)
	}
	b.WriteCubbyhole(b.Root, "small", "entry")
	b.WantRefused(core.Unavailable, "little room", &wrapping.WriteCubbyhole{Caller: b.As(b.Root), Path: "p", Value: make([]byte, 1<<20)})
}

// TestWrappedResponsesAreBoundedPerCreator checks that the wrapped responses of one token are
// limited to a share, that unwrapping frees it, and that the shares survive a restore.
func TestWrappedResponsesAreBoundedPerCreator(t *testing.T) {
	fsmtest.LargeTest(t)
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	creator, other := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, func(r *token.Record) { r.Accessor = "other" })
	var made []token.Hash
	wrap := func(by token.Hash) core.Result {
		n := len(made)
		w := &wrapping.Wrap{Hash: token.Hash{0xdd, byte(n), byte(n >> 8)}, Accessor: token.Accessor(fmt.Sprint("wrapped", n)), Path: "sys/wrapping/wrap", TTL: time.Hour, Content: make([]byte, 1<<20), Creator: by}
		made = append(made, w.Hash)
		return b.Apply(w)
	}
	r := wrap(creator)
	for ; r.Code == 0 && len(made) < 2*wrapping.MaxCubbyholes>>20; r = wrap(creator) {
	}
	if r.Code != core.Unavailable || !strings.Contains(r.Message, "that this token has made") || wrapping.Of(b.M).Table().Size() > wrapping.MaxCubbyholes/7 {
		t.Errorf("after %d answers of 1 MiB: code %d %q, all take %d MiB", len(made), r.Code, r.Message, wrapping.Of(b.M).Table().Size()>>20)
	}
	if r := wrap(other); r.Code != 0 {
		t.Errorf("wrapping an answer for another: code %d %s", r.Code, r.Message)
	}
	b.MustApply(&wrapping.Unwrap{Caller: b.As(b.Root), Token: made[0]})
	if r := wrap(creator); r.Code != 0 {
		t.Errorf("after one was taken: code %d %s", r.Code, r.Message)
	}
	b.Check()
	if again := fsmtest.RestoreFrozen(t, b.M.Freeze()); wrapping.Of(again).Table().Size() != wrapping.Of(b.M).Table().Size() {
		t.Errorf("after a restore %d bytes, want %d", wrapping.Of(again).Table().Size(), wrapping.Of(b.M).Table().Size())
	}
}

// TestUnavailableCommandTakesNoUse checks that an unavailable command is not charged, with or
// without an idempotency key.
func TestUnavailableCommandTakesNoUse(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	limited := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 1 })
	fillCubbyholes(b, 0)
	for range 3 {
		write := &wrapping.WriteCubbyhole{Caller: b.As(limited), Path: "p", Value: make([]byte, 1<<20)}
		for what, c := range map[string]core.Command{"plain": write, "under a key": b.Once(1, write)} {
			if r := b.Apply(c); r.Code != core.Unavailable || r.Caller != nil {
				t.Fatalf("%s: code %d, charged %v, want Unavailable and nothing charged", what, r.Code, r.Caller != nil)
			}
		}
	}
	if rec, ok := b.M.Lookup(limited, b.At); !ok || rec.UsesLeft != 1 {
		t.Errorf("alive %v with %d uses, want its one use", ok, rec.UsesLeft)
	}
}
