package wrapping_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/cubbyhole"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

func TestCubbyholeIsPrivate(t *testing.T) {
	b := fsmtest.NewFixture(t)
	one, two := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil)
	b.WriteCubbyhole(one, "a", "1")
	b.WriteCubbyhole(one, "d/e", "2")
	b.WriteCubbyhole(one, "a", "3")
	b.WantCubbyhole(one, "a=3", "d/e=2")
	b.WantCubbyhole(two)
	b.WantCubbyhole(b.Root)
	b.MustApply(&wrapping.DeleteCubbyhole{Caller: b.As(two), Path: "a"})
	b.MustApply(&wrapping.DeleteCubbyhole{Caller: b.As(one), Path: "none"})
	b.WantCubbyhole(one, "a=3", "d/e=2")
	b.MustApply(&wrapping.DeleteCubbyhole{Caller: b.As(one), Path: "a"})
	b.WantCubbyhole(one, "d/e=2")
	b.MustApply(&wrapping.DeleteCubbyhole{Caller: b.As(one), Path: "d/e"})
	b.WantCubbyholeCount(0)
}

func TestCubbyholeRefusals(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, nil)
	for path, text := range map[string]string{"": "1 to 1024 bytes", "/a": "no empty segment", "a/": "no empty segment", "a//b": "no empty segment", strings.Repeat("a", 1025): "1 to 1024 bytes"} {
		b.WantRefused(core.Invalid, text, &wrapping.WriteCubbyhole{Caller: b.As(h), Path: path, Value: []byte("x")})
	}
	b.WantRefused(core.Invalid, "at most 4194304 bytes", &wrapping.WriteCubbyhole{Caller: b.As(h), Path: "a", Value: make([]byte, wrapping.MaxCubbyholeBytes)})
	b.WantRefused(core.Invalid, "that of a token", &wrapping.WriteCubbyhole{Path: "a", Value: []byte("x")})
	b.WantRefused(core.Forbidden, "denied", &wrapping.WriteCubbyhole{Caller: b.As(token.Hash{0x77}), Path: "a", Value: []byte("x")})
	b.WantStale(&wrapping.WriteCubbyhole{Caller: b.As(h), Path: "a", Value: []byte("x"), Replaces: true})
	b.WriteCubbyhole(h, "a", "1")
	b.WantStale(&wrapping.WriteCubbyhole{Caller: b.As(h), Path: "a", Value: []byte("x")})
	b.WantCubbyhole(h, "a=1")
}

func TestCubbyholeBounds(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, nil)
	var held storage.Store
	for i := range cubbyhole.EarlierBounds(0).Entries {
		held = held.Put(fmt.Sprint("k", i), storage.Entry{Value: []byte("v"), Version: 1})
	}
	wrapping.Of(b.M).Table().Set(h, held)
	b.WantRefused(core.Invalid, "at most 1024 entries", &wrapping.WriteCubbyhole{Caller: b.As(h), Path: "one-more", Value: []byte("x")})
	b.WriteCubbyhole(h, "k7", "replaced")
	b.MustApply(&wrapping.DeleteCubbyhole{Caller: b.As(h), Path: "k7"})
	b.MustApply(&wrapping.DeleteCubbyhole{Caller: b.As(h), Path: "k8"})
	b.WriteCubbyhole(h, "one-more", "x")

	// At the total bound, writes that do not grow a cubbyhole still succeed.
	large := bytes.Repeat([]byte("v"), wrapping.MaxCubbyholeBytes-10)
	for i := 0; !wrapping.Of(b.M).Full(); i++ {
		other := b.CreateToken(b.Root, func(r *token.Record) { r.Accessor = token.Accessor(fmt.Sprint("x", i)) })
		wrapping.Of(b.M).Table().Set(other, storage.Store{}.Put("k", storage.Entry{Value: large, Version: 1}))
	}
	r := b.Apply(&wrapping.WriteCubbyhole{Caller: b.As(h), Path: "two-more", Value: []byte("x")})
	if r.Code != core.Unavailable || !strings.Contains(r.Message, "512 MiB") {
		t.Errorf("code %d %q, want unavailable", r.Code, r.Message)
	}
	b.WriteCubbyhole(h, "one-more", "y")
	b.MustApply(&wrapping.DeleteCubbyhole{Caller: b.As(h), Path: "one-more"})
}

// TestFrozenCubbyholes checks that later writes do not affect a Frozen.
func TestFrozenCubbyholes(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, nil)
	b.WriteCubbyhole(h, "a", "1")
	frozen := b.M.Freeze()
	b.WriteCubbyhole(h, "a", "2")
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
	b.M = fsmtest.RestoreFrozen(t, frozen)
	b.WantCubbyhole(h, "a=1")
}
