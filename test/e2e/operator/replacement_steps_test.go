package operator

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// destroy ends a member for good, together with its copies.
func (r *run) destroy(m *machine) {
	r.dismissCopies(m.id)
	r.stop(m)
	m.lost = true
}

// replaceWithSameID starts an empty machine with the node ID of a lost one, at its address or a new one.
func (r *run) replaceWithSameID() {
	old := r.pick(r.spare())
	r.destroy(old)
	a := r.addressOf(old)
	if r.oneIn(2) {
		a = r.addresses.next()
	}
	successor := r.newMachine(old.id, a)
	r.succeed(old, successor)
	r.start(successor)
}

func spareVoters(s *model) []*machine {
	return filter(s.spare(), func(m *machine) bool { return s.voters[m.id] })
}

// replaceWithNewID replaces up to three voters in quick succession by nodes with new IDs. The operator
// either removes a lost voter and reuses its address, or leaves it to the new node to take its vote.
func (r *run) replaceWithNewID() {
	for left := 1 + r.rng.IntN(3); left > 0 && hasReplaceable(&r.model); left-- {
		old := r.pick(spareVoters(&r.model))
		r.destroy(old)
		if r.oneIn(3) {
			r.removeMember(old)
			r.start(r.newMember(r.addressOf(old)))
			r.settle()
			continue
		}
		r.awaitSilence(old)
		voters := len(r.votingMembers())
		r.start(r.newMember(r.addresses.next()))
		r.settle()
		r.awaitVoteTaken(voters)
	}
}

// addressOf returns the address of a lost member for its replacement. If the leader lists the member
// elsewhere, it may list another one there, which the empty node would displace. That node then gets a new address.
func (r *run) addressOf(old *machine) address {
	if old.listedAt != old.clusterAddr() || old.named {
		return r.addresses.next()
	}
	return old.addr
}

// awaitSilence waits until the autopilot shows that m is silent beyond last_contact_threshold.
func (r *run) awaitSilence(m *machine) {
	r.await(serviceTime, fmt.Sprintf("the autopilot shows that %s is silent", m), func() error {
		var body struct {
			Data struct {
				Servers map[string]struct {
					LastContact string `json:"last_contact"`
				}
			}
		}
		if !r.read(r.running()[0], "sys/storage/raft/autopilot/state", &body) {
			return errors.New("its state cannot be read")
		}
		silence, err := time.ParseDuration(body.Data.Servers[m.id].LastContact)
		if err == nil && silence <= lastContactThreshold {
			err = fmt.Errorf("the last contact was %s ago", silence)
		}
		return err
	})
}

// awaitVoteTaken checks that a new voter has taken the vote of a silent one, which stays a member.
func (r *run) awaitVoteTaken(votersBefore int) {
	r.await(serviceTime, "the new node takes the vote of a silent voter", func() error {
		servers, err := r.configuration()
		if err == nil {
			err = r.compareMembers(servers)
		}
		if err == nil && len(r.votingMembers()) != votersBefore {
			err = fmt.Errorf("the voters are %v, want %d", r.votingMembers(), votersBefore)
		}
		return err
	})
}

// replaceInPlace starts a new node ID at the address of a lost voter, which it replaces after a minute.
func (r *run) replaceInPlace() {
	old := r.pick(spareVoters(&r.model))
	r.destroy(old)
	a := r.addressOf(old)
	r.start(r.newMember(a))
	r.awaitService(4 * time.Minute) // each new leader counts the minute anew
	if a == old.addr {
		r.forget(old)
	}
}

const (
	// newMachines is the size of the cluster after the replacement of all machines.
	newMachines = 3
	// sheddingTime is the time that an operator who omits remove-peer lets pass after a machine has become silent.
	sheddingTime = 5 * time.Second
)

// replaceAll follows "Replacing all machines" in docs/replace-a-machine.md. In half of the cases in which the new machines have
// at least half of the votes, the operator forgets remove-peer until all old ones are stopped. The new machines must
// serve in both cases, and survive a failure in the end.
func (r *run) replaceAll() {
	old := slices.Clone(r.members)
	var fresh []*machine
	for range newMachines {
		fresh = append(fresh, r.newMember(r.addresses.next()))
	}
	r.start(fresh...)
	r.awaitHealthyInAutopilot(fresh)
	r.settle() // a healthy node may not vote yet
	var addresses []address
	for _, m := range fresh {
		addresses = append(addresses, m.addr)
	}
	r.ledger.useAddresses(addresses)
	for _, m := range old {
		m.retiring = true
	}

	if r.oneIn(2) && len(r.votingMembers()) <= 2*newMachines {
		r.retireWithLateRemoval(old)
	} else {
		r.retire(old)
	}
	r.settle()

	for _, m := range fresh { // the restart takes the old addresses out of retry_join
		r.stop(m)
		r.awaitService(serviceTime)
		r.start(m)
		r.settle()
	}
}

// retire stops and removes one member after the other.
func (r *run) retire(members []*machine) {
	for len(members) > 0 {
		m := r.nextToRetire(members)
		r.destroy(m)
		r.removeMember(m)
		members = without(members, m)
	}
}

// retireWithLateRemoval stops one member after the other, and removes them only in the end. It checks the service
// and not the list of voters, because the clients depend on the service.
func (r *run) retireWithLateRemoval(members []*machine) {
	r.logf("forget remove-peer")
	for left := filter(members, answers); len(left) > 0; {
		m := r.nextToRetire(left)
		r.destroy(m)
		r.await(serviceTime, "the remaining machines serve after the stop of "+m.String(), r.allWrite)
		if left = without(left, m); len(left) > 0 {
			r.awaitSilence(m)
			r.observe(sheddingTime)
		}
	}
	r.awaitMembers() // the model still counts the votes that were shed
	r.retire(members)
}

// nextToRetire returns a member that is down, or else a follower, or else the leader.
func (r *run) nextToRetire(members []*machine) *machine {
	if down := filter(members, func(m *machine) bool { return !m.up }); len(down) > 0 {
		return r.pick(down)
	}
	if followers := without(members, r.leader()); len(followers) > 0 {
		return r.pick(followers)
	}
	return members[0]
}

func (r *run) awaitHealthyInAutopilot(members []*machine) {
	r.await(serviceTime, fmt.Sprintf("the autopilot shows %v as healthy", members), func() error {
		var body struct {
			Data struct {
				Servers map[string]struct{ Healthy bool }
			}
		}
		if !r.read(r.running()[0], "sys/storage/raft/autopilot/state", &body) {
			return errors.New("its state cannot be read")
		}
		if slices.ContainsFunc(members, func(m *machine) bool { return !body.Data.Servers[m.id].Healthy }) {
			return fmt.Errorf("it shows %+v", body.Data.Servers)
		}
		return nil
	})
}
