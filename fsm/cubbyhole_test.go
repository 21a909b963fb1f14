package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// writeCubbyhole writes a cubbyhole entry of a live token.
func (b *fixture) writeCubbyhole(h token.Hash, path, value string) {
	b.Helper()
	held, _ := wrapping.Of(b.m).Get(h, b.at)
	b.mustApply(&wrapping.WriteCubbyhole{Caller: b.as(h), Path: path, Value: []byte(value), Replaces: held.Find(path).Version != 0})
}

func (b *fixture) wantCubbyhole(h token.Hash, want ...string) {
	b.Helper()
	held, alive := wrapping.Of(b.m).Get(h, b.at)
	var got []string
	held.Walk("", func(key string, e storage.Entry) bool {
		got = append(got, key+"="+string(e.Value))
		return true
	})
	if !alive || strings.Join(got, " ") != strings.Join(want, " ") {
		b.Errorf("token %s… alive %v keeps %q, want %q", h.String()[:4], alive, got, want)
	}
}

func (b *fixture) wantNoCubbyhole(h token.Hash) {
	b.Helper()
	if held, alive := wrapping.Of(b.m).Get(h, b.at); alive || held.Len() > 0 {
		b.Errorf("the cubbyhole is alive: %v, with %d entries, want it dead and empty", alive, held.Len())
	}
}

func (b *fixture) wantCubbyholeCount(want int) {
	b.Helper()
	if n, _ := wrapping.Of(b.m).Usage(); n != want {
		b.Errorf("%d cubbyholes, want %d", n, want)
	}
}

func TestCubbyholeIsPrivate(t *testing.T) {
	b := newFixture(t)
	one, two := b.createToken(b.root, nil), b.createToken(b.root, nil)
	b.writeCubbyhole(one, "a", "1")
	b.writeCubbyhole(one, "d/e", "2")
	b.writeCubbyhole(one, "a", "3")
	b.wantCubbyhole(one, "a=3", "d/e=2")
	b.wantCubbyhole(two)
	b.wantCubbyhole(b.root)
	b.mustApply(&wrapping.DeleteCubbyhole{Caller: b.as(two), Path: "a"})
	b.mustApply(&wrapping.DeleteCubbyhole{Caller: b.as(one), Path: "none"})
	b.wantCubbyhole(one, "a=3", "d/e=2")
	b.mustApply(&wrapping.DeleteCubbyhole{Caller: b.as(one), Path: "a"})
	b.wantCubbyhole(one, "d/e=2")
	b.mustApply(&wrapping.DeleteCubbyhole{Caller: b.as(one), Path: "d/e"})
	b.wantCubbyholeCount(0)
}

func TestCubbyholeRefusals(t *testing.T) {
	b := newFixture(t)
	h := b.createToken(b.root, nil)
	for path, text := range map[string]string{"": "1 to 1024 bytes", "/a": "no empty segment", "a/": "no empty segment", "a//b": "no empty segment", strings.Repeat("a", 1025): "1 to 1024 bytes"} {
		b.wantRefused(core.Invalid, text, &wrapping.WriteCubbyhole{Caller: b.as(h), Path: path, Value: []byte("x")})
	}
	b.wantRefused(core.Invalid, "at most 4194304 bytes", &wrapping.WriteCubbyhole{Caller: b.as(h), Path: "a", Value: make([]byte, wrapping.MaxCubbyholeBytes)})
	b.wantRefused(core.Invalid, "that of a token", &wrapping.WriteCubbyhole{Path: "a", Value: []byte("x")})
	b.wantRefused(core.Forbidden, "denied", &wrapping.WriteCubbyhole{Caller: b.as(token.Hash{0x77}), Path: "a", Value: []byte("x")})
	b.wantStale(&wrapping.WriteCubbyhole{Caller: b.as(h), Path: "a", Value: []byte("x"), Replaces: true})
	b.writeCubbyhole(h, "a", "1")
	b.wantStale(&wrapping.WriteCubbyhole{Caller: b.as(h), Path: "a", Value: []byte("x")})
	b.wantCubbyhole(h, "a=1")
}

func TestCubbyholeBounds(t *testing.T) {
	b := newFixture(t)
	h := b.createToken(b.root, nil)
	var held storage.Store
	for i := range wrapping.MaxCubbyholeEntries {
		held = held.Put(fmt.Sprint("k", i), storage.Entry{Value: []byte("v"), Version: 1})
	}
	wrapping.Of(b.m).table.Set(h, held)
	b.wantRefused(core.Invalid, "at most 1024 entries", &wrapping.WriteCubbyhole{Caller: b.as(h), Path: "one-more", Value: []byte("x")})
	b.writeCubbyhole(h, "k7", "replaced")
	b.mustApply(&wrapping.DeleteCubbyhole{Caller: b.as(h), Path: "k7"})
	b.mustApply(&wrapping.DeleteCubbyhole{Caller: b.as(h), Path: "k8"})
	b.writeCubbyhole(h, "one-more", "x")

	// At the total bound, writes that do not grow a cubbyhole still succeed.
	large := bytes.Repeat([]byte("v"), wrapping.MaxCubbyholeBytes-10)
	for i := 0; !wrapping.Of(b.m).Full(); i++ {
		other := b.createToken(b.root, func(r *token.Record) { r.Accessor = token.Accessor(fmt.Sprint("x", i)) })
		wrapping.Of(b.m).table.Set(other, storage.Store{}.Put("k", storage.Entry{Value: large, Version: 1}))
	}
	r := b.apply(&wrapping.WriteCubbyhole{Caller: b.as(h), Path: "two-more", Value: []byte("x")})
	if r.Code != core.Unavailable || !strings.Contains(r.Message, "512 MiB") {
		t.Errorf("code %d %q, want unavailable", r.Code, r.Message)
	}
	b.writeCubbyhole(h, "one-more", "y")
	b.mustApply(&wrapping.DeleteCubbyhole{Caller: b.as(h), Path: "one-more"})
}

// TestFrozenCubbyholes checks that later writes do not affect a Frozen.
func TestFrozenCubbyholes(t *testing.T) {
	b := newFixture(t)
	h := b.createToken(b.root, nil)
	b.writeCubbyhole(h, "a", "1")
	frozen := b.m.Freeze()
	b.writeCubbyhole(h, "a", "2")
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
	b.m = restoreFrozen(t, frozen)
	b.wantCubbyhole(h, "a=1")
}
