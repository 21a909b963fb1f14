package fsmtest

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/token"
)

// Wrap returns a Wrap around inner, which may be nil.
func (b *Fixture) Wrap(inner core.Command) *wrapping.Wrap {
	b.Helper()
	b.Next++
	c := &wrapping.Wrap{Hash: token.Hash{b.Next}, Accessor: token.Accessor(rune('A' + b.Next)), Path: "auth/ci/login", TTL: time.Minute, Content: []byte("sealed")}
	if inner != nil {
		if err := c.Around(inner); err != nil {
			b.Fatal(err)
		}
	}
	return c
}

// WantWrapped checks whether h holds a wrapped response.
func (b *Fixture) WantWrapped(h token.Hash, want bool) {
	b.Helper()
	if _, content, ok := wrapping.Of(b.M).Wrapped(h, b.At); ok != want || want && string(content) != "sealed" {
		b.Errorf("token %s… wraps %q, %v, want %v", h.String()[:4], content, ok, want)
	}
}
