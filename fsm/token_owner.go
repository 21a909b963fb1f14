package fsm

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// Owner describes the entity of a token to other systems. No holder can choose any of its values.
type Owner struct {
	ID     string   `json:"entity_id,omitempty"` // after merges
	Name   string   `json:"owner,omitempty"`     // "" unless the entity is stored
	Groups []string `json:"groups,omitempty"`    // sorted names, including inherited groups
	// GroupsOmitted counts the names that Brief has left out.
	GroupsOmitted int `json:"groups_omitted,omitempty"`
}

// Owner returns the present owner of the tokens that store an entity ID.
func (m *Machine) Owner(entity string) Owner {
	e, stored := m.Identities().OfToken(entity)
	if !stored {
		return Owner{ID: entity}
	}
	return m.ownerOf(&e)
}

// ProvenOwner is Owner with only the groups that grant to a token; see WithholdGroups.
func (m *Machine) ProvenOwner(l token.Login) Owner {
	e, stored := m.Identities().OfToken(l.Entity)
	if !stored {
		return Owner{ID: l.Entity}
	}
	m.WithholdGroups(&e, l.Proof)
	return m.ownerOf(&e)
}

func (m *Machine) ownerOf(e *identity.Entity) Owner {
	return Owner{ID: e.ID.String(), Name: e.Name, Groups: groupNames(m.Identities().Groups(e))}
}

func groupNames(groups []*identity.Group) (names []string) {
	for _, g := range groups {
		names = append(names, g.Name)
	}
	slices.Sort(names)
	return names
}

// maxBriefGroups keeps a user with thousands of directory groups from inflating every record.
const maxBriefGroups = 64

// Brief returns the owner with a bounded number of groups, for records and events.
func (o Owner) Brief() Owner {
	if n := len(o.Groups); n > maxBriefGroups {
		o.Groups, o.GroupsOmitted = slices.Clone(o.Groups[:maxBriefGroups]), n-maxBriefGroups
	}
	return o
}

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
	held := s.view.NewRevocation(maxReportSample)
	if err := s.addMatches(held.Selection, f); err != nil {
		return Holdings{}, err
	}
	h := Holdings{Trees: s.view.TreeStatsToDepth(slices.Collect(held.All), limit, 0)}
	held.AddDescendants()
	h.ByPath = boundedCounts(held.Summarize(maxReportNames).Paths)
	byOwner := map[token.Hash][]*lease.Lease{}
	s.leases.Walk("", "", func(l *lease.Lease) bool {
		if s.leases.Holds(l, s.env.Now) {
			byOwner[l.Owner] = append(byOwner[l.Owner], l)
		}
		return true
	})
	for ref := range held.All {
		for _, l := range byOwner[s.view.Hash(ref)] {
			h.FirstLeases = append(h.FirstLeases, HeldLease{l.ID, s.view.Accessor(ref), l.Expires})
		}
	}
	slices.SortFunc(h.FirstLeases, func(a, b HeldLease) int { return strings.Compare(a.ID, b.ID) })
	h.Leases, h.FirstLeases = uint64(len(h.FirstLeases)), h.FirstLeases[:min(limit, len(h.FirstLeases))]
	return h, nil
}
