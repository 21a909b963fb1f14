package core_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/token"
)

func TestOriginOfAUsedUpTokenCountsAsMemory(t *testing.T) {
	origin := token.Trail{{{Kind: token.UnknownStep, Path: strings.Repeat("p", 2000)}}}.Pack()
	for name, useUp := range map[string]func(*fsmtest.Fixture, token.Hash) core.Command{
		"receipt": func(b *fsmtest.Fixture, h token.Hash) core.Command {
			return &core.ChargeToken{Caller: b.As(h), Key: receipt.Key{1}}
		},
		"idempotency record": func(b *fsmtest.Fixture, h token.Hash) core.Command {
			return b.Once(1, &core.UseToken{Caller: b.As(h)})
		},
	} {
		memory := func(version uint32, o token.Origin) int64 {
			b := fsmtest.NewFixture(t)
			b.MustApply(&core.SetClusterVersion{Version: version})
			rec := b.CreateCommand(token.Hash{}, nil).Token
			rec.Created, rec.NumUses, rec.UsesLeft, rec.Login.Origin = b.At, 1, 1, o
			if _, err := b.M.Tokens.Forest.Insert(&rec, 0); err != nil {
				t.Fatal(err)
			}
			b.MustApply(useUp(b, rec.Hash))
			b.SnapshotAndRestore()
			return b.M.MemoryUsed()
		}
		if got := memory(11, origin) - memory(10, origin) - (memory(11, "") - memory(10, "")); got < int64(len(origin)) {
			t.Errorf("%s: cluster version 11 counts %d more bytes for an origin, want at least %d", name, got, len(origin))
		}
	}
}
