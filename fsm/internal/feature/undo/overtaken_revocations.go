package undo

import (
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/token"
)

// repeatOvertaken implements Hooks.AdmitProposal. The proposer of some revocations looks their tokens up
// itself. If a step has returned one of them since, neither the undo nor the command would end it. The
// command is therefore stale.
func repeatOvertaken(m *core.Machine, c core.Command) (core.Result, bool) {
	if w := watchOf(m); w.Stepped != 0 && w.hasOvertaken(m, core.Innermost(c)) {
		return core.Result{Stale: true, Index: m.Index(), At: m.Meta.At}, false
	}
	return core.Result{}, true
}

func (w *Watch) hasOvertaken(m *core.Machine, c core.Command) bool {
	if miss, ok := c.(*recovery.RecordMiss); ok {
		return miss.Seen < w.Stepped
	}
	if core.CallerOf(c).Epoch >= w.Epoch {
		return false
	}
	ts := &m.Tokens
	returned := func(h token.Hash) bool {
		ref := ts.FindLive(core.Target{Token: h})
		return ref != 0 && ts.Forest.Token(ref).IsLate(w.Inserted, w.LastEnded)
	}
	lineageReturned := func(l token.Lineage) bool {
		r := ts.Rotations.OfLineage(l)
		return r != nil && returned(r.Token)
	}
	switch c := c.(type) {
	case *core.RecordSelfRevocation:
		h, _ := ts.Rotations.Resolve(c.Key, m.Meta.At)
		return returned(h)
	case *core.RevokeToken:
		return lineageReturned(c.Target.Lineage)
	case *core.RevokeKey:
		return lineageReturned(c.Lineage)
	case *leases.RevokeLease:
		_, h, ok := core.ParseLeaseID(c.ID)
		return ok && returned(h)
	case *holder.RevokeOwn:
		own, complete := ts.OwnTokens(core.OwnTrees{Token: c.Caller.Token, Entity: c.Entity}, "", m.Meta.At)
		return !complete || slices.ContainsFunc(own, func(t forest.Member) bool { return returned(t.Hash) })
	}
	return false
}
