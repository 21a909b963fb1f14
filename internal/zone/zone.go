// Package zone holds the rules of redundancy zones: which spare gets a vote, and which zones a quorum
// cannot lose.
//
// Contract: the functions are pure, and their results do not depend on the order of the members. They
// keep no history, so any leader can continue the work of another.
package zone

import (
	"cmp"
	"slices"
)

// MinVoters is the number of voters below which every spare gets a vote.
const MinVoters = 3

// Member is a server of the Raft configuration.
type Member struct {
	ID     string
	Zone   string // "" if it has none
	Voter  bool
	Leader bool
	// Healthy means that it answers and can serve. Dead means that it has been silent for too long. A
	// member may be neither.
	Healthy, Dead bool
	// Ready means that a non-voter may get a vote now. A ready member with a zone is a spare.
	Ready bool
}

// Step gives the spare Promote a vote, which the voter Demote loses. Demote is empty if the cluster
// gains a voter. The zero Step changes nothing.
type Step struct{ Promote, Demote string }

// NextStep returns the next change of the voters. A spare of the zone with the fewest living voters
// gets a vote, by the first of these rules that applies:
//
//  1. It takes the vote of a dead voter.
//  2. It gets a new vote if there are fewer than MinVoters or wanted voters, or an even number. One
//     more voter does not enlarge the quorum of an even number. This rule also completes a step that
//     was interrupted halfway.
//  3. It takes a vote from a zone that has at least two voters more than its own.
//  4. It gets a new vote if its zone has none.
//
// Rules 3 and 4 can wait, and apply only while the spare and all voters are healthy. No step lowers the
// number of voters, or demotes the leader or a living member without a zone.
func NextStep(members []Member, wanted uint64) Step {
	members = slices.SortedFunc(slices.Values(members), func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	voters := filter(members, func(m Member) bool { return m.Voter })
	spares := filter(members, func(m Member) bool { return !m.Voter && m.Ready && m.Zone != "" })
	if len(spares) == 0 {
		return Step{}
	}
	living := countByZone(filter(voters, func(m Member) bool { return !m.Dead }))
	spare := slices.MinFunc(spares, func(a, b Member) int {
		return cmp.Or(cmp.Compare(living[a.Zone], living[b.Zone]), trueFirst(a.Healthy, b.Healthy))
	})
	if dead := filter(voters, func(m Member) bool { return m.Dead && !m.Leader }); len(dead) > 0 {
		replaced := slices.MinFunc(dead, func(a, b Member) int { return trueFirst(a.Zone == spare.Zone, b.Zone == spare.Zone) })
		return Step{Promote: spare.ID, Demote: replaced.ID}
	}
	if uint64(len(voters)) < max(MinVoters, wanted) || len(voters)%2 == 0 {
		return Step{Promote: spare.ID}
	}
	if !spare.Healthy || slices.ContainsFunc(voters, func(m Member) bool { return !m.Healthy }) {
		return Step{}
	}
	surplus := filter(voters, func(m Member) bool { return !m.Leader && living[m.Zone] >= living[spare.Zone]+2 })
	switch {
	case len(surplus) > 0:
		donor := slices.MaxFunc(surplus, func(a, b Member) int { return cmp.Compare(living[a.Zone], living[b.Zone]) })
		return Step{Promote: spare.ID, Demote: donor.ID}
	case living[spare.Zone] == 0:
		return Step{Promote: spare.ID}
	}
	return Step{}
}

// Critical returns the sorted zones whose loss would leave fewer healthy voters than a quorum needs.
// Spares do not help, because a promotion needs a quorum.
func Critical(members []Member) (zones []string) {
	voters := filter(members, func(m Member) bool { return m.Voter })
	healthy := filter(voters, func(m Member) bool { return m.Healthy })
	for zone, lost := range countByZone(healthy) { // order: sorted below
		if len(healthy)-lost <= len(voters)/2 {
			zones = append(zones, zone)
		}
	}
	slices.Sort(zones)
	return zones
}

// countByZone leaves out the members without a zone.
func countByZone(members []Member) map[string]int {
	counts := map[string]int{}
	for _, m := range members {
		if m.Zone != "" {
			counts[m.Zone]++
		}
	}
	return counts
}

func filter(members []Member, keep func(Member) bool) []Member {
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !keep(m) })
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
