package search

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// Holdings describes the tokens that a filter selects, with their descendants and leases.
type Holdings struct {
	Trees       forest.TreeStats // its branches are the tops of the largest trees
	ByPath      map[string]uint64
	Leases      uint64
	FirstLeases []HeldLease // by ID
}

// HeldLease is a lease with the accessor of its token.
type HeldLease struct {
	ID      string
	Token   token.Accessor
	Expires token.Instant
}

// Holdings describes at most limit trees and leases of the tokens that match a filter.
func (s *Search) Holdings(f *filter.Filter, limit int) (Holdings, error) {
	held := s.View.NewRevocation(core.MaxReportSample)
	if err := s.addMatches(held.Selection, f); err != nil {
		return Holdings{}, err
	}
	h := Holdings{Trees: s.View.TreeStatsToDepth(slices.Collect(held.All), limit, 0)}
	held.AddDescendants()
	h.ByPath = boundedCounts(held.Summarize(MaxReportNames).Paths)
	byOwner := map[token.Hash][]*lease.Lease{}
	s.leases.Walk("", "", func(l *lease.Lease) bool {
		if s.leases.Holds(l, s.Env.Now) {
			byOwner[l.Owner] = append(byOwner[l.Owner], l)
		}
		return true
	})
	for ref := range held.All {
		for _, l := range byOwner[s.View.Hash(ref)] {
			h.FirstLeases = append(h.FirstLeases, HeldLease{l.ID, s.View.Accessor(ref), l.Expires})
		}
	}
	slices.SortFunc(h.FirstLeases, func(a, b HeldLease) int { return strings.Compare(a.ID, b.ID) })
	h.Leases, h.FirstLeases = uint64(len(h.FirstLeases)), h.FirstLeases[:min(limit, len(h.FirstLeases))]
	return h, nil
}
