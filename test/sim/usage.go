package sim

import (
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// recordUsage reports requests of some tokens, also with a clock that is ahead or behind.
func (g *generator) recordUsage() fsm.Command {
	c := new(fsm.RecordUsage)
	for range 8 {
		c.Reports = append(c.Reports, usage.Report{
			Token: g.target(), Counts: usage.Counts{Allowed: g.r.Uint64N(300), Refused: g.r.Uint64N(3)},
			Last: g.m.at.Add(g.seconds(-20, 5)), Origin: usage.Origin{Client: usage.Address{15: byte(g.r.IntN(3))}},
		})
	}
	return c
}

// addUsageTracking needs no random number, so it does not change the other fields of a seed.
func (g *generator) addUsageTracking(rec *token.Record) {
	rec.TrackUsage = g.raised && rec.Hash[0]%2 == 0
}

func (m *model) recordUsage(c *fsm.RecordUsage) fsm.Code {
	if m.stage != raised {
		return fsm.Invalid
	}
	for _, r := range c.Reports {
		if n := m.tokens[r.Token]; n != nil && n.rec.TrackUsage {
			r.Last = min(r.Last, m.at)
			n.reports = append(n.reports, r)
		}
	}
	return 0
}

// compareUsage checks the usage of each live token against all reports that it has received.
func (m *model) compareUsage(machine *fsm.Machine) error {
	for h, n := range m.tokens {
		if !n.alive(m.at) {
			continue
		}
		var want usage.History
		var today usage.Counts
		for _, r := range n.reports {
			if want.Total = want.Total.Plus(r.Counts); r.Last >= want.Last {
				want.Last, want.Origin = r.Last, r.Origin
			}
			if usage.DayOf(r.Last) == usage.DayOf(m.at) {
				today = today.Plus(r.Counts)
			}
		}
		got := machine.Usage().Of(h)
		if got.Total != want.Total || got.Last != want.Last || got.Origin != want.Origin ||
			got.On(usage.DayOf(m.at)) != today {
			return fmt.Errorf("usage of %s is %+v, want %+v with %+v today", h, got, want, today)
		}
	}
	return nil
}
