package operator

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	// clientPatience is the time after which a client gives up its request to a frozen node.
	clientPatience = time.Second
	// backlogTime is ample time for a node that serves again to run the requests that have waited for it.
	backlogTime = 3 * time.Second
)

// freezeTimes are the shortest lengths of a freeze. They lie on both sides of last_contact_threshold, and of the 15
// seconds from which docs/health.md refuses the whole backlog.
var freezeTimes = []time.Duration{0, 2 * lastContactThreshold, 18 * time.Second}

// overtakenWrite is a write that its client gives up, repeats at another member, and then overwrites.
type overtakenWrite struct {
	method, path string
	body         map[string]any
	// field and latest are the later write to the same path, which must stay in force.
	field, latest string
}

// overtakenWrites returns an update and a deletion of a policy and of a secret, at paths that end with name.
func overtakenWrites(name string) []overtakenWrite {
	const (
		wide   = `path "kv/*" { capabilities = ["read"] }`
		narrow = `path "kv/public" { capabilities = ["read"] }`
	)
	return []overtakenWrite{
		{http.MethodPut, "sys/policies/acl/updated-" + name, map[string]any{"policy": wide}, "policy", narrow},
		{http.MethodDelete, "sys/policies/acl/deleted-" + name, nil, "policy", narrow},
		{http.MethodPut, "kv/updated-" + name, map[string]any{"value": "former"}, "value", "latest"},
		{http.MethodDelete, "kv/deleted-" + name, nil, "value", "latest"},
	}
}

// freezable returns the running members that the quorum does not need.
func freezable(s *model) []*machine { return filter(s.spare(), answers) }

// freezeUnderWrites freezes a member, in a third of the cases the leader. Clients give up their writes there, and go
// on at the other members. When the member wakes, it must neither run those writes nor accept a revoked token.
func (r *run) freezeUnderWrites() {
	candidates := freezable(&r.model)
	m := r.pick(candidates)
	if leader := r.leader(); r.oneIn(3) && slices.Contains(candidates, leader) {
		m = leader
	}
	writes := overtakenWrites(fmt.Sprintf("%x", r.rng.Uint32()))
	end := time.Now().Add(freezeTimes[r.rng.IntN(len(freezeTimes))])

	r.freeze(m)
	r.abandon(m, writes)
	for _, w := range writes {
		r.accepted(w.method, w.path, w.body)
		r.accepted(http.MethodPut, w.path, map[string]any{w.field: w.latest})
	}
	r.logf("the clients have repeated and overwritten their writes at other members")
	r.ledger.revokeOldest(r.anyMember().addr, r.root)
	r.observe(time.Until(end))
	r.wake(m)

	r.awaitWithoutRevival("every running member is healthy", r.allHealthy)
	r.awaitService(serviceTime)
	r.observe(backlogTime)
	r.checkLatestWrites(m, writes)
}

// freeze suspends the process of m, and returns when it no longer answers. A write that it has begun before may
// still take effect.
func (r *run) freeze(m *machine) {
	r.logf("freeze %s", m)
	m.Signal(syscall.SIGSTOP)
	m.up = false
	r.await(serviceTime, m.String()+" is frozen", func() error {
		if health := m.addr.call(clientPatience, http.MethodGet, "sys/health", "", nil); health.Status != 0 {
			return fmt.Errorf("its health is %s", describe(health))
		}
		return nil
	})
}

func (r *run) wake(m *machine) {
	r.logf("wake %s", m)
	m.Signal(syscall.SIGCONT)
	m.up = true
}

// abandon sends each write to a frozen member from a client of its own, which disconnects after clientPatience.
func (r *run) abandon(frozen *machine, writes []overtakenWrite) {
	var clients sync.WaitGroup
	for _, w := range writes {
		clients.Go(func() { frozen.addr.call(clientPatience, w.method, w.path, r.root, w.body) })
	}
	clients.Wait()
	r.logf("%d clients have given up their writes at %s", len(writes), frozen)
}

// checkLatestWrites checks that no write that was given up at m has replaced a later one.
func (r *run) checkLatestWrites(m *machine, writes []overtakenWrite) {
	var faults []error
	for _, w := range writes {
		response := r.request(http.MethodGet, w.path, nil)
		if got := response.Text("data", w.field); got != w.latest {
			faults = append(faults, fmt.Errorf("after %s %s, a read gets %d with %q, want %q",
				w.method, w.path, response.Status, got, w.latest))
		}
	}
	if len(faults) > 0 {
		r.failf("writes that were given up at the frozen %s have replaced later ones:\n%v", m, errors.Join(faults...))
	}
}
