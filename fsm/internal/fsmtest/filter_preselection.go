package fsmtest

import (
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

func Preselect(tb testing.TB, m *core.Machine, c core.Command, now token.Instant) {
	tb.Helper()
	p, err := core.NewPreselection(core.PreselectionOf(c))
	if err != nil {
		tb.Fatal(err)
	}
	p.Freeze(m, now)
	if err := p.Scan(func() {}); err != nil {
		tb.Fatal(err)
	}
	p.Offer(m)
}
