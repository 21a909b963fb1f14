package operator

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/damage"
)

// hearingTime is ample time for a copy that listens to hear of its running namesake.
const hearingTime = 5 * time.Second

// clone copies the data directory of a member. The first of the two that starts is the member, and the other
// one waits. Either may have the member's former address.
func (r *run) clone() {
	first := r.pick(r.running())
	r.kill(first)
	second := r.newMachine(first.id, r.addresses.next())
	r.logf("copy the data directory of %s to %s", first, second.Name)
	r.must(damage.Copy(second.Data(), first.Data()))
	r.must(r.host.handOver(second.Data()))
	second.hasData, second.keys = true, first.keys
	if r.oneIn(3) {
		r.succeed(first, second)
		first, second = second, first
	}
	r.start(first)
	r.settle()
	r.startCopies(second)
}

// startNamesakes starts empty machines with copies of the members' configurations.
func (r *run) startNamesakes() {
	var namesakes []*machine
	for _, m := range r.pickSome(r.running(), 1) {
		if len(r.waiting)+len(namesakes) < maxWaiting {
			namesakes = append(namesakes, r.newMachine(m.id, r.addresses.next()))
		}
	}
	r.startCopies(namesakes...)
}

// startCopies starts machines with the node IDs of running members. It then restarts each of those members
// with a pause, in which the copy must not take its place.
func (r *run) startCopies(copies ...*machine) {
	r.waiting = append(r.waiting, copies...)
	r.start(copies...)
	for _, m := range copies {
		r.awaitListener(m)
	}
	r.observe(hearingTime)
	for _, m := range copies {
		original := r.member(m.id)
		r.stop(original)
		r.observe(time.Duration(1+r.rng.IntN(8)) * time.Second)
		r.start(original)
		r.settle()
	}
}

// dismissCopies ends the waiting machines with a node ID.
func (r *run) dismissCopies(id string) {
	r.kill(filter(r.waiting, func(m *machine) bool { return m.id == id })...)
	r.waiting = filter(r.waiting, func(m *machine) bool { return m.up })
}

// successors returns the waiting machines whose member is spare.
func successors(s *model) []*machine {
	return filter(s.waiting, func(m *machine) bool { return s.hasQuorumWithout(s.member(m.id)) })
}

// letCopySucceed gives a waiting machine the place of its member. An empty one takes it after the
// member's removal, and any one after its own restart.
func (r *run) letCopySucceed() {
	successor := r.pick(successors(&r.model))
	old := r.member(successor.id)
	r.waiting = without(r.waiting, successor)
	r.destroy(old)
	reachesMember := slices.ContainsFunc(r.running(), func(m *machine) bool { return slices.Contains(successor.join, m.addr) })
	if !successor.hasData && reachesMember && r.oneIn(2) {
		r.removeMember(old)
		r.members = append(r.members, successor)
		return
	}
	r.stop(successor)
	successor.hasData = successor.hasData && !r.supersedes(old, successor)
	r.succeed(old, successor)
	r.start(successor)
}

// supersedes reports whether a member has rejoined or moved since a copy of its directory was made. That copy
// then sets its data aside.
func (r *run) supersedes(member, copied *machine) bool {
	now, then := r.identityOf(member), r.identityOf(copied)
	known := strings.Fields(then.Addresses)
	isNew := func(address string) bool { return !slices.Contains(known, address) }
	return now.Birth != then.Birth || slices.ContainsFunc(strings.Fields(now.Addresses), isNew)
}

// directoryIdentity is a part of the file grove.json.
type directoryIdentity struct {
	Birth     string `json:"birth"`
	Addresses string `json:"past_cluster_addresses"`
}

func (r *run) identityOf(m *machine) (id directoryIdentity) {
	text, err := os.ReadFile(filepath.Join(m.Data(), "grove.json"))
	r.must(err)
	r.must(json.Unmarshal(text, &id))
	return id
}
