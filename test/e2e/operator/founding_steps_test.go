package operator

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// lastContactThreshold is shorter than the default, so that voters become silent within a step.
const lastContactThreshold = 4 * time.Second

// found starts the first members and initializes one of them or, in a third of the seeds, all at once.
// In a sixth of the seeds, all their clocks are wrong.
func (r *run) found() {
	seals := []string{noSeal, staticSeal, staticSeal, shamirSeal}
	r.keys = keys{seal: seals[r.rng.IntN(len(seals))], current: key{"one", strings.Repeat("5a", 32)}}
	r.compacts = r.oneIn(2)
	sizes := []int{1, 3, 3, 3, 3, 4, 5, 5}
	for range sizes[r.rng.IntN(len(sizes))] {
		r.newMember(r.addresses.next())
	}
	if offset := r.drawOffset(); r.oneIn(6) && r.host.shiftsClocks {
		for _, m := range r.members {
			r.setClock(m, offset)
		}
		r.ledger.beginLeap(-offset) // the correction
	}
	r.foundForeignCluster()
	r.start(r.members...)
	for _, m := range r.members {
		r.awaitListener(m)
	}
	founders := r.members[:1]
	if r.oneIn(3) {
		founders = r.members
	}
	founder := r.initializeAtOnce(founders)
	r.keys = founder.keys
	for _, m := range r.members {
		m.keys = r.keys
	}
	founder.hasData, r.voters = true, map[string]bool{founder.id: true}
	r.await(serviceTime, "the new cluster takes the settings of its autopilot", func() error {
		response := founder.addr.call(requestTimeout, http.MethodPost, "sys/storage/raft/autopilot/configuration", r.root,
			map[string]any{"server_stabilization_time": "1s", "last_contact_threshold": lastContactThreshold.String()})
		if response.Status != http.StatusNoContent {
			return errors.New(describe(response))
		}
		return nil
	})
}

// initializeAtOnce sends init to all machines, and returns the only one that may succeed.
func (r *run) initializeAtOnce(machines []*machine) *machine {
	type result struct {
		*machine
		grovetest.Response
	}
	results := make(chan result)
	for _, m := range machines {
		go func() { results <- result{m, m.initialize()} }()
	}
	var founders []*machine
	for range machines {
		got := <-results
		r.logf("init at %s: %s", got.machine, describeInit(got.Response))
		if got.Status == http.StatusOK {
			founders, r.root = append(founders, got.machine), got.Text("root_token")
		}
	}
	if len(founders) != 1 {
		r.failf("init at %d nodes that name each other has founded %d clusters, want 1", len(machines), len(founders))
	}
	return founders[0]
}

// describeInit leaves out the keys of a new cluster.
func describeInit(r grovetest.Response) string {
	if r.Status == http.StatusOK {
		return "200"
	}
	return describe(r)
}

// foundForeignCluster founds an older cluster of one node, and stops it. It has the node ID of a member and
// in half of the seeds the same key, but it lists no member's address.
func (r *run) foundForeignCluster() {
	r.foreign = r.newMachine(r.members[0].id, r.addresses.next())
	if r.oneIn(2) {
		r.foreign.keys.current.hex = strings.Repeat("c3", 32)
	}
	r.startAsConfigured(r.foreign)
	r.awaitListener(r.foreign)
	if response := r.foreign.initialize(); response.Status != http.StatusOK {
		r.failf("init of the foreign cluster: %s", describe(response))
	}
	r.kill(r.foreign)
}

// meetForeignCluster restarts a member whose retry_join leads only to the foreign cluster. It must serve.
func (r *run) meetForeignCluster() {
	r.startAsConfigured(r.foreign)
	r.await(serviceTime, "the foreign cluster serves", func() error { return wantOK(r.foreign, r.foreign.health()) })
	m := r.pick(r.running())
	r.stop(m)
	m.join = []address{r.foreign.addr}
	r.startAsConfigured(m)
	r.settle()
	r.observe(3 * time.Second)
	r.settle()
	r.kill(r.foreign)
}

// initializeEarly initializes a member that has lost its volume, while all others are down. When they serve
// again, that node must report it. The operator then starts it empty.
func (r *run) initializeEarly() {
	old := r.pick(r.spare())
	if !old.up { // the cluster must list the address that the node has now
		r.start(old)
		r.settle()
	}
	r.kill(r.waiting...) // an empty namesake could join the second cluster
	r.waiting = nil
	others := without(r.running(), old)
	r.kill(r.running()...)

	empty := r.emptyMachineLike(old)
	r.start(empty)
	r.awaitListener(empty)
	response := empty.initialize()
	r.logf("init at %s: %s", empty, describeInit(response))
	r.start(others...)
	if response.Status == http.StatusOK {
		r.awaitService(serviceTime)
		r.checkUnhealthy(empty)
		if r.oneIn(2) {
			r.stop(empty)
			r.start(empty)
			r.checkUnhealthy(empty)
		}
		r.stop(empty)
		empty = r.emptyMachineLike(old)
		r.start(empty)
	}
	r.succeed(old, empty)
}

func (r *run) emptyMachineLike(old *machine) *machine {
	m := r.newMachine(old.id, old.addr)
	m.named = old.named
	return m
}
