package operator

import "fmt"

// mayAddZoneSpare is true if a further member of a zone would not vote: three voters run, and no other member exists.
func mayAddZoneSpare(s *model) bool {
	return len(s.members) == 3 && len(filter(s.votingMembers(), answers)) == 3
}

// failOverInZone gives a voter a redundancy zone and a spare, which must take its vote when it stops. Both
// lose the zone afterwards, because the other steps expect every running member to vote.
func (r *run) failOverInZone() {
	voter := r.pick(r.members)
	r.dismissCopies(voter.id)
	r.restartInZone(voter, "a")
	r.settle()

	spare := r.newMember(r.addresses.next())
	spare.zone = "a"
	r.start(spare)
	r.awaitService(serviceTime)
	r.awaitVote(voter, spare)

	r.stop(voter)
	r.awaitVote(spare, voter)
	r.start(voter)
	r.awaitService(serviceTime)
	r.awaitVote(spare, voter)

	r.restartInZone(voter, "")
	r.settle()
	r.restartInZone(spare, "")
}

func (r *run) restartInZone(m *machine, zone string) {
	r.stop(m)
	m.zone = zone
	r.start(m)
}

// awaitVote waits until one member votes, and another one is listed without a vote.
func (r *run) awaitVote(voter, spare *machine) {
	r.await(serviceTime, fmt.Sprintf("%s votes instead of %s", voter, spare), func() error {
		servers, err := r.configuration()
		if s, listed := servers[spare.id]; err == nil && (!listed || s.Voter || !servers[voter.id].Voter) {
			err = fmt.Errorf("the leader lists %+v", servers)
		}
		return err
	})
}
