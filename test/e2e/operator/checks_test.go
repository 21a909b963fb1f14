package operator

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

const (
	// serviceTime is the time in which every running member serves once a quorum runs.
	serviceTime    = 30 * time.Second
	requestTimeout = 5 * time.Second
	pollInterval   = 500 * time.Millisecond
)

// await polls until check returns nil, and reports a broken promise after limit. Meanwhile it checks
// what must be true at all times.
func (r *run) await(limit time.Duration, promise string, check func() error) {
	for deadline := time.Now().Add(limit); ; time.Sleep(pollInterval) {
		r.checkProcesses()
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			r.failf("not within %s: %s\n%v", limit, promise, err)
		}
	}
}

// observe lets time pass, in which the product might do something wrong, and checks the processes.
func (r *run) observe(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(pollInterval) {
		r.checkProcesses()
	}
}

// checkProcesses checks that no node exits, that none with data calls itself uninitialized, and that
// no copy serves. It first unseals the nodes that wait for a key.
func (r *run) checkProcesses() {
	r.unsealAll()
	for _, m := range slices.Concat(r.running(), r.waiting) {
		if !m.Running() {
			r.failf("%s has exited: %s", m, lastLine(m.Log()))
		}
		switch health := m.health(); {
		case m.hasData && health.Status == http.StatusNotImplemented:
			r.failf("%s has data, and calls itself uninitialized: %s", m, describe(health))
		case health.Status == http.StatusOK && slices.Contains(r.waiting, m):
			r.failf("%s must wait for its namesake, and is healthy", m)
		}
	}
}

// awaitExit waits for the end of a process that the model no longer counts as running, and returns its output since
// the given size of its log. It calls check meanwhile, and once afterwards.
func (r *run) awaitExit(m *machine, since int, reason string, check func()) string {
	r.await(serviceTime, fmt.Sprintf("%s stops, because %s", m, reason), func() error {
		running := m.Running()
		if check(); running {
			return fmt.Errorf("its health is %s", describe(m.health()))
		}
		return nil
	})
	r.logf("%s has exited: %s", m, lastLine(m.Log()))
	return r.output(m)[since:]
}

// output returns the log of all processes of m.
func (r *run) output(m *machine) string {
	text, err := os.ReadFile(m.Log())
	r.must(err)
	return string(text)
}

func (r *run) awaitListener(m *machine) {
	r.await(time.Minute, m.String()+" listens", func() error {
		if health := m.health(); health.Status == 0 {
			return errors.New(health.Raw)
		}
		return nil
	})
}

// settle checks, if a quorum runs, that all running members serve and that the leader lists the members of
// the model. No change of the voters is due afterwards, so the next step knows who votes.
func (r *run) settle() {
	if !r.hasQuorum() {
		r.logf("no quorum runs")
		r.observe(2 * time.Second)
		return
	}
	r.awaitService(serviceTime)
	r.awaitMembers()
}

// awaitMembers waits until the leader lists the members of the model, which then knows the voters.
func (r *run) awaitMembers() {
	r.await(serviceTime, "the leader lists the members, and those that run vote unless they are demoted", func() error {
		servers, err := r.configuration()
		if err == nil {
			err = r.compareMembers(servers)
		}
		return err
	})
}

// awaitService waits until every running member is healthy and acknowledges a write.
func (r *run) awaitService(limit time.Duration) {
	r.await(limit, "every running member serves", func() error {
		if err := r.allHealthy(); err != nil {
			return err
		}
		return r.allWrite()
	})
	for _, m := range r.running() {
		m.hasData = true
	}
}

func (r *run) allHealthy() error {
	return inParallel(r.running(), func(m *machine) error { return wantOK(m, m.health()) })
}

func (r *run) allWrite() error {
	return inParallel(r.running(), func(m *machine) error { return wantOK(m, r.ledger.create(m.addr, r.root)) })
}

func wantOK(m *machine, response grovetest.Response) error {
	if response.Status != http.StatusOK {
		return fmt.Errorf("%s answers %s", m, describe(response))
	}
	return nil
}

func inParallel(machines []*machine, check func(*machine) error) error {
	errs := make([]error, len(machines))
	var checks sync.WaitGroup
	for i, m := range machines {
		checks.Go(func() { errs[i] = check(m) })
	}
	checks.Wait()
	return errors.Join(errs...)
}

// server is an entry of the Raft configuration.
type server struct {
	ID      string `json:"node_id"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"`
	Leader  bool   `json:"leader"`
}

// configuration returns the leader's list of servers, by ID. The lists of followers may be outdated.
func (r *run) configuration() (map[string]server, error) {
	for _, m := range r.running() {
		var body struct {
			Data struct{ Config struct{ Servers []server } }
		}
		if !r.read(m, "sys/storage/raft/configuration", &body) {
			continue
		}
		servers := map[string]server{}
		for _, s := range body.Data.Config.Servers {
			servers[s.ID] = s
		}
		if servers[m.id].Leader {
			return servers, nil
		}
	}
	return nil, errors.New("no running member leads")
}

// leader waits until a running member leads, and returns it.
func (r *run) leader() (leader *machine) {
	r.await(serviceTime, "a member leads", func() error {
		servers, err := r.configuration()
		for id, s := range servers {
			if s.Leader {
				leader = r.member(id)
			}
		}
		return err
	})
	return leader
}

// read decodes the body of a GET into out, and reports whether it has succeeded.
func (r *run) read(m *machine, path string, out any) bool {
	response := m.addr.call(requestTimeout, http.MethodGet, path, r.root, nil)
	return response.Status == http.StatusOK && json.Unmarshal([]byte(response.Raw), out) == nil
}

// compareMembers compares the configuration with the model. If they agree, the model learns the voters and
// their addresses.
func (r *run) compareMembers(servers map[string]server) error {
	voters := map[string]bool{}
	for _, m := range r.members {
		s, listed := servers[m.id]
		switch {
		case !listed:
			return fmt.Errorf("%s is missing in %+v", m, servers)
		case m.up && s.Address != m.clusterAddr():
			return fmt.Errorf("%s is listed at %s, want %s", m, s.Address, m.clusterAddr())
		case m.demoted && s.Voter, m.up && !m.demoted && !s.Voter:
			return fmt.Errorf("%s is listed with voter=%t, want %t", m, s.Voter, !s.Voter)
		}
		voters[m.id], m.listedAt = s.Voter, s.Address
	}
	if len(servers) != len(r.members) {
		return fmt.Errorf("the leader lists %+v, want only %v", servers, r.members)
	}
	r.voters = voters
	if n, silent := len(r.votingMembers()), r.silentVoters(); n > 3 && n%2 == 0 && len(silent) > 0 {
		return fmt.Errorf("%d members vote, and the silent ones %v are among them, want one to lose its vote", n, silent)
	}
	return nil
}

// checkTokens checks that no acknowledged write is lost, and that no process accepts a revoked or expired token.
func (r *run) checkTokens() {
	others := slices.Concat(r.waiting, r.removed)
	if r.hasQuorum() {
		r.ledger.revokeOldest(r.running()[0].addr, r.root)
	} else {
		others = append(others, r.running()...)
	}
	valid, _, ended := r.ledger.tokens()
	err := inParallel(others, func(m *machine) error { return checkNoneWorks(m, ended) })
	if r.hasQuorum() {
		err = errors.Join(err, inParallel(r.running(), func(m *machine) error {
			return errors.Join(
				checkLookups(m, valid, http.StatusOK, "an acknowledged token"),
				checkLookups(m, ended, http.StatusForbidden, "a revoked or expired token"))
		}))
	}
	if err != nil {
		r.failf("%v", err)
	}
}

func checkLookups(m *machine, tokens []string, want int, what string) error {
	for _, token := range tokens {
		if response := lookUpUntilVerdict(m, token); response.Status != want {
			return fmt.Errorf("%s answers the lookup of %s with %s, want %d", m, what, describe(response), want)
		}
	}
	return nil
}

// lookUpUntilVerdict repeats a lookup that gets no verdict, because a busy machine can cause an election.
func lookUpUntilVerdict(m *machine, token string) grovetest.Response {
	response := lookUp(m, token, requestTimeout)
	for end := time.Now().Add(serviceTime); !isVerdict(response) && time.Now().Before(end); {
		time.Sleep(pollInterval)
		response = lookUp(m, token, requestTimeout)
	}
	return response
}

// checkNoneWorks checks a node that need not serve. It begins with the latest end, which an
// outdated state most probably lacks, and ends when the node gives no verdict.
func checkNoneWorks(m *machine, ended []string) error {
	for _, token := range slices.Backward(ended) {
		switch response := lookUp(m, token, time.Second); {
		case response.Status == http.StatusOK:
			return fmt.Errorf("%s accepts a revoked or expired token", m)
		case !isVerdict(response):
			return nil
		}
	}
	return nil
}

func isVerdict(r grovetest.Response) bool {
	return r.Status == http.StatusOK || r.Status == http.StatusForbidden
}

// checkUnhealthy checks that a node that has founded a second cluster gives up its health for good,
// and explains why.
func (r *run) checkUnhealthy(m *machine) {
	unhealthy := func() error {
		if health := m.health(); health.Status == http.StatusOK || health.Text("unhealthy_reason") == "" {
			return fmt.Errorf("its health is %s", describe(health))
		}
		return nil
	}
	r.await(serviceTime, m.String()+" is unhealthy, because an older cluster lists it", unhealthy)
	r.observe(3 * time.Second)
	if err := unhealthy(); err != nil {
		r.failf("%s does not stay unhealthy: %v", m, err)
	}
}
