package fsmtest

import (
	"strings"

	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// WriteCubbyhole writes a cubbyhole entry of a live token.
func (b *Fixture) WriteCubbyhole(h token.Hash, path, value string) {
	b.Helper()
	held, _ := wrapping.Of(b.M).Get(h, b.At)
	b.MustApply(&wrapping.WriteCubbyhole{Caller: b.As(h), Path: path, Value: []byte(value), Replaces: held.Find(path).Version != 0})
}

func (b *Fixture) WantCubbyhole(h token.Hash, want ...string) {
	b.Helper()
	held, alive := wrapping.Of(b.M).Get(h, b.At)
	var got []string
	held.Walk("", func(key string, e storage.Entry) bool {
		got = append(got, key+"="+string(e.Value))
		return true
	})
	if !alive || strings.Join(got, " ") != strings.Join(want, " ") {
		b.Errorf("token %s… alive %v keeps %q, want %q", h.String()[:4], alive, got, want)
	}
}

func (b *Fixture) WantCubbyholeCount(want int) {
	b.Helper()
	if n, _ := wrapping.Of(b.M).Usage(); n != want {
		b.Errorf("%d cubbyholes, want %d", n, want)
	}
}
