package operator

import (
	"slices"
	"time"
)

// model is what the operator knows. It comes from the manual, and never from the product's code.
type model struct {
	// members are the machines that the cluster must list, one for each node ID.
	members []*machine
	// voters has the node IDs of the voters, as the leader last listed them. The model cannot derive
	// them, because the autopilot chooses the silent voter whose vote a new node takes.
	voters map[string]bool
	// waiting are running clones and empty namesakes of members. They must neither exit nor serve.
	waiting []*machine
	// removed are former members that still run. They must accept no revoked token.
	removed []*machine
	// keys are those that a new member gets.
	keys keys
}

// filter returns the machines for which keep is true, in a new slice.
func filter(machines []*machine, keep func(*machine) bool) []*machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool { return !keep(m) })
}

func without(machines []*machine, m *machine) []*machine {
	return filter(machines, func(other *machine) bool { return other != m })
}

// living returns the members that run or can be started.
func (s *model) living() []*machine {
	return filter(s.members, func(m *machine) bool { return !m.lost })
}

func (s *model) running() []*machine { return filter(s.members, func(m *machine) bool { return m.up }) }

func (s *model) stopped() []*machine {
	return filter(s.living(), func(m *machine) bool { return !m.up })
}

func (s *model) member(id string) *machine {
	if i := slices.IndexFunc(s.members, func(m *machine) bool { return m.id == id }); i >= 0 {
		return s.members[i]
	}
	return nil
}

func (s *model) memberAddresses() (all []address) {
	for _, m := range s.living() {
		all = append(all, m.addr)
	}
	return all
}

// answers reports whether a member runs with its data.
func answers(m *machine) bool { return m.up && m.hasData }

func (s *model) votingMembers() []*machine {
	return filter(s.members, func(m *machine) bool { return s.voters[m.id] })
}

func (s *model) silentVoters() []*machine {
	return filter(s.votingMembers(), func(m *machine) bool { return !answers(m) })
}

// hasQuorum reports whether a majority of the voters runs with its data.
func (s *model) hasQuorum() bool { return s.hasQuorumWithout(nil) }

// hasQuorumWithout reports whether that still holds while m is down.
func (s *model) hasQuorumWithout(m *machine) bool {
	voters := s.votingMembers()
	return 2*len(filter(without(voters, m), answers)) > len(voters)
}

// majorityOffset returns the largest offset that the clocks of a majority of all voters reach. A silent voter has
// no reading. A quorum must run.
func (s *model) majorityOffset(offsets map[*machine]time.Duration) time.Duration {
	var readings []time.Duration
	for _, m := range filter(s.votingMembers(), answers) {
		readings = append(readings, offsets[m])
	}
	slices.Sort(readings)
	return readings[len(readings)-s.quorum()]
}

func (s *model) quorum() int { return len(s.votingMembers())/2 + 1 }

// spare returns the living members that the quorum does not need at present.
func (s *model) spare() []*machine { return filter(s.living(), s.hasQuorumWithout) }

// mayLoseVote is the guard of P26: a majority of the resulting voters must answer.
func (s *model) mayLoseVote(m *machine) bool {
	resulting := without(s.votingMembers(), m)
	return 2*len(filter(resulting, answers)) > len(resulting)
}

// mayLeave reports whether leave_on_terminate removes the voter m.
func (s *model) mayLeave(m *machine) bool { return len(s.votingMembers()) > 3 && s.mayLoseVote(m) }

// succeed gives the place of a member to another machine with the same node ID.
func (s *model) succeed(old, successor *machine) {
	successor.demoted = old.demoted
	s.members[slices.Index(s.members, old)] = successor
	s.waiting = without(s.waiting, successor)
}

// forget takes a machine out of the members.
func (s *model) forget(m *machine) {
	s.members = without(s.members, m)
	delete(s.voters, m.id)
}
