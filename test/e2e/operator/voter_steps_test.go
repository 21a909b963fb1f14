package operator

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"

	"github.com/tokengrove/grove/test/grovetest"
)

// scaleUp adds one node or two at once.
func (r *run) scaleUp() {
	added := []*machine{r.newMember(r.addresses.next())}
	if len(r.living()) < maxLiving && r.oneIn(2) {
		added = append(added, r.newMember(r.addresses.next()))
	}
	r.start(added...)
}

// newMember adds a stopped machine with a new node ID to the model.
func (r *run) newMember(a address) *machine {
	r.lastID++
	m := r.newMachine(fmt.Sprintf("n%d", r.lastID), a)
	r.members = append(r.members, m)
	return m
}

// remove removes a member. In half of the cases, another one has just stopped.
func (r *run) remove() {
	m := r.pick(r.members)
	if r.oneIn(2) {
		r.stopSpare(m)
	}
	r.dismissCopies(m.id)
	if !r.removeMember(m) || m.lost {
		return
	}
	r.kill(r.removed...)
	r.removed = []*machine{m}
	if !m.up { // it does not know of its removal
		r.start(m)
	}
}

// removeMember asks for the removal of m, and reports whether it has happened.
func (r *run) removeMember(m *machine) bool {
	if !r.mayLoseVote(m) {
		r.expectRefusal("remove-peer", m)
		return false
	}
	r.expectChange("remove-peer", m, func(s server) bool { return s.Address != m.listedAt })
	r.forget(m)
	return true
}

// demote demotes a voter. In half of the cases, another member has just stopped.
func (r *run) demote() {
	m := r.pick(r.votingMembers())
	if r.oneIn(2) {
		r.stopSpare(m)
	}
	if !r.mayLoseVote(m) {
		r.expectRefusal("demote", m)
		return
	}
	r.expectChange("demote", m, func(s server) bool { return !s.Voter })
	m.demoted, r.voters[m.id] = true, false
}

func demoted(s *model) []*machine {
	return filter(s.running(), func(m *machine) bool { return m.demoted })
}

func (r *run) promote() {
	m := r.pick(demoted(&r.model))
	r.expectChange("promote", m, func(s server) bool { return s.Voter })
	m.demoted = false
}

// leave terminates a voter that has leave_on_terminate. If it must stay a member, it serves after a restart.
func (r *run) leave() {
	m := r.pick(filter(r.votingMembers(), answers))
	r.dismissCopies(m.id)
	r.stop(m)
	m.leaves = true
	r.start(m)
	r.settle()
	if r.oneIn(2) {
		r.stopSpare(m)
		r.settle()
	}
	leaves := r.mayLeave(m)
	r.terminate(m)
	m.leaves = false
	if leaves {
		r.logf("%s must have left", m)
		r.forget(m)
	} else {
		r.start(m)
	}
}

// requestChange sends a request about the member m to a random running member that is not retiring.
func (r *run) requestChange(verb string, m *machine) grovetest.Response {
	running := filter(r.running(), func(m *machine) bool { return !m.retiring })
	at := running[r.retries.IntN(len(running))]
	response := at.addr.call(serviceTime, http.MethodPost, "sys/storage/raft/"+verb, r.root,
		map[string]any{"server_id": m.id})
	r.logf("%s of %s at %s: %s", verb, m.id, at.id, describe(response))
	return response
}

func isRefusal(r grovetest.Response) bool { return r.Status/100 == 4 }

// expectChange repeats a request that the guard allows until it succeeds. An election can interrupt it, and
// done then tells from the entry of m whether it has had its effect.
func (r *run) expectChange(verb string, m *machine, done func(server) bool) {
	uncertain := false
	r.await(serviceTime, fmt.Sprintf("%s of %s succeeds", verb, m), func() error {
		response := r.requestChange(verb, m)
		if response.Status/100 == 2 {
			return nil
		}
		uncertain = uncertain || !isRefusal(response)
		servers, err := r.configuration()
		switch {
		case err != nil:
			return err
		case done(servers[m.id]) && !uncertain:
			r.failf("%s of %s was refused, and has had its effect", verb, m)
		case done(servers[m.id]):
			return nil
		case verb == "demote" && servers[m.id].Leader:
			r.logf("step-down: %s", describe(m.addr.call(serviceTime, http.MethodPut, "sys/step-down", r.root, nil)))
		}
		return errors.New(describe(response))
	})
}

// expectRefusal checks that the guard refuses a request, and names the silent voters. The model stays as it is,
// so the next settle shows that the refusal has changed nothing.
func (r *run) expectRefusal(verb string, m *machine) {
	silent := without(r.silentVoters(), m)
	r.await(serviceTime, fmt.Sprintf("%s of %s is refused with the silent voters %v", verb, m, silent), func() error {
		response := r.requestChange(verb, m)
		if response.Status/100 == 2 || response.Status == http.StatusInternalServerError {
			r.failf("%s of %s leaves no majority that answers, and got %s, want a refusal", verb, m, describe(response))
		}
		if !isRefusal(response) {
			return errors.New(describe(response))
		}
		if servers, err := r.configuration(); err == nil && verb == "demote" && servers[m.id].Leader {
			return nil // the leader is refused for a reason of its own
		}
		for _, voter := range silent {
			if !regexp.MustCompile(`\b` + voter.id + `\b`).MatchString(response.Raw) {
				return errors.New(describe(response))
			}
		}
		return nil
	})
}
