package operator

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// giveWrongKeys restarts some members with a wrong or missing key, and then with the right one. A member needs its
// seal to start, but it needs no cluster key.
func (r *run) giveWrongKeys() {
	members := r.pickSome(r.running(), 1)
	right := map[*machine]keys{}
	r.restartTogether(members, func() {
		for _, m := range members {
			right[m] = m.keys
			r.spoilKeys(m)
		}
	})
	if r.keys.seal == noSeal {
		r.settle()
	} else {
		r.checkLockedOut(members)
	}
	for _, m := range members {
		m.Kill()
		m.keys = right[m]
	}
	r.start(members...)
	r.checkCorrection()
}

// spoilKeys makes one mistake in the keys of m.
func (r *run) spoilKeys(m *machine) {
	other := r.newKey()
	mistakes := map[string][]string{
		noSeal:     {"another key", "no key file"},
		staticSeal: {"another key", "another key and ID", "no key file", "no seal block", "the seal shamir"},
		shamirSeal: {"another cluster's unseal key", "no seal block"},
	}[m.keys.seal]
	mistake := mistakes[r.rng.IntN(len(mistakes))]
	r.logf("%s gets %s", m, mistake)
	m.keys.previous, m.keys.unsealKeys = key{}, nil
	switch mistake {
	case "another key":
		m.keys.current.hex = other.hex
	case "another key and ID":
		m.keys.current = other
	case "no key file":
		m.keys.current.hex = ""
	case "no seal block":
		m.keys.seal = noSealBlock
	case "the seal shamir":
		m.keys.seal = shamirSeal
	}
}

// checkLockedOut checks that each member stops, or stays sealed after another cluster's unseal key.
func (r *run) checkLockedOut(members []*machine) {
	for _, m := range members {
		m.up = false
	}
	for _, m := range members {
		r.await(serviceTime, m.String()+" stops or stays sealed, because it lacks its key", func() error {
			if !m.Running() {
				r.logf("%s has exited: %s", m, lastLine(m.Log()))
				return nil
			}
			m.unseal(r.foreign.keys.unsealKeys[0])
			health := m.health()
			if health.Status == http.StatusOK || health.Status == http.StatusNotImplemented {
				r.failf("%s has data and lacks its key, and its health is %s", m, describe(health))
			}
			if health.Body["sealed"] != true {
				return fmt.Errorf("its health is %s", describe(health))
			}
			return nil
		})
	}
}

// startWithMistakenSeal restarts a member that has no key service with the static seal of another environment. With the
// former configuration, the unseal keys must open it again, even after a rekey.
func (r *run) startWithMistakenSeal() {
	m := r.pick(r.running())
	since := len(r.output(m))
	r.restartTogether([]*machine{m}, func() {
		r.logf("%s gets the static seal of another environment", m)
		m.keys.seal, m.keys.current = staticSeal, r.newKey()
	})
	r.awaitService(serviceTime)
	r.awaitStored(m)
	r.settle()
	if r.oneIn(2) {
		r.tryToElect(m)
	}
	if r.oneIn(3) { // the node now starts without the unseal keys
		r.restartTogether([]*machine{m}, func() {})
		r.settle()
	}
	if r.oneIn(3) {
		r.rekey()
	}
	if len(r.running()) > 1 && r.oneIn(2) {
		r.awaitDifferingSeal(m)
	}
	said := r.output(m)[since:]
	r.restartTogether([]*machine{m}, func() {
		r.logf("%s gets its former configuration", m)
		m.keys = r.keys
	})
	m.sealed = true
	r.settle()
	if len(mentioning(`seal.* changed`, strings.Split(said, "\n"))) == 0 {
		r.failf("the log of %s does not say that its seal has changed", m)
	}
	r.checkCorrection()
}

// awaitStored waits until m has stored its keys under the seal of its configuration.
func (r *run) awaitStored(m *machine) {
	r.await(serviceTime, m.String()+" stores its keys under its new seal", func() error {
		status, err := r.readSeals()
		if !slices.ContainsFunc(status.Data.Nodes, func(n nodeSeal) bool { return n.ID == m.id && n.Stored == m.keys.seal }) {
			return errors.Join(err, fmt.Errorf("the status is %+v", status))
		}
		return nil
	})
}

// tryToElect asks the leader a few times to step down, until m leads. The leader chooses its successor.
func (r *run) tryToElect(m *machine) {
	for range len(r.running()) - 1 {
		if servers, err := r.configuration(); err == nil && servers[m.id].Leader {
			break
		}
		r.logf("step-down: %s", describe(m.addr.call(serviceTime, http.MethodPut, "sys/step-down", r.root, nil)))
	}
	r.settle()
}

// awaitDifferingSeal waits for the findings about members whose seal differs from that of other running members.
// With as many on each side, either side may be named.
func (r *run) awaitDifferingSeal(odd ...*machine) {
	if 2*len(odd) >= len(r.running()) {
		odd = r.running()
	}
	var ids []string
	for _, m := range odd {
		ids = append(ids, m.id)
	}
	r.awaitComplaint(`\b(`+strings.Join(ids, "|")+`)\b`, r.diagnose(), r.sealStatus())
}

// rekeyWithoutMember replaces the unseal keys, if possible while a member is down. That member then needs the old key
// once more. The others must open with the new one alone.
func (r *run) rekeyWithoutMember() {
	r.stopSpare(nil)
	r.settle()
	r.rekey()
	m := r.pick(r.running())
	r.stop(m)
	r.start(r.stopped()...)
	r.checkCorrection()
}

// rekey replaces the unseal keys with the root token.
func (r *run) rekey() {
	var fresh []string
	r.await(serviceTime, "a rekey succeeds", func() error {
		m := r.anyMember()
		response := m.addr.call(serviceTime, http.MethodPost, "sys/grove/unseal-keys", r.root,
			map[string]any{"secret_shares": 1, "lost_keys": true, "discard_unfinished": true})
		if response.Status != http.StatusOK {
			return errors.New(describe(response))
		}
		data, _ := response.Body["data"].(map[string]any)
		fresh = texts(data["keys"])
		// The old keys have ended when the same node answers this request.
		return wantOK(m, m.addr.call(serviceTime, http.MethodGet, "sys/seal-status", "", nil))
	})
	r.logf("the cluster has a new unseal key")
	r.keys.unsealKeys = fresh
	for _, m := range slices.Concat(r.stopped(), r.waiting, r.removed) {
		m.keys.unsealKeys = slices.Concat(fresh, m.keys.unsealKeys)
	}
	for _, m := range r.running() {
		m.keys.unsealKeys = fresh
	}
}

// rotateStaticKey gives some members a new static key, with the old one as previous_key. The operator then either
// finishes the rotation or takes it back, and discards the other key.
func (r *run) rotateStaticKey() {
	r.kill(r.waiting...) // they would lack the new key
	r.waiting = nil
	r.start(r.stopped()...)
	r.settle()
	old, fresh := r.keys.current, r.newKey()
	rotated := r.pickSome(r.running(), 1)
	if len(rotated) == len(r.running()) && len(rotated) > 1 {
		rotated = rotated[1:]
	}
	others := filter(r.running(), func(m *machine) bool { return !slices.Contains(rotated, m) })
	r.changeStaticKey(rotated, fresh, old)
	if len(others) > 0 {
		if r.oneIn(2) {
			r.tryToElect(rotated[0])
		}
		r.awaitDifferingSeal(rotated...)
	}
	switch r.rng.IntN(4) {
	case 0:
		r.changeStaticKey(rotated, old, key{}) // the former configuration
	case 1:
		r.changeStaticKey(rotated, old, fresh)
	default:
		r.changeStaticKey(others, fresh, old)
		r.keys.current = fresh
	}
	r.checkCorrection()
	for _, m := range r.living() {
		m.keys.previous = key{}
	}
}

func (r *run) changeStaticKey(members []*machine, current, previous key) {
	r.restartTogether(members, func() {
		for _, m := range members {
			r.logf("%s gets the key %q, and %q as the previous one", m, current.id, previous.id)
			m.keys.current, m.keys.previous = current, previous
		}
	})
	r.settle()
}

// addDifferingKey admits a node by a join token that has another static key, under the same ID or another one. The
// operator removes it after the findings.
func (r *run) addDifferingKey() {
	odd := r.newMember(r.addresses.next())
	if odd.keys.current = r.newKey(); !r.oneIn(3) {
		odd.keys.current.id = r.keys.current.id
	}
	odd.keys.joinToken = r.accepted(http.MethodPost, "sys/grove/join-token", nil).Text("data", "join_token")
	r.logf("%s has another static key with the ID %s, and a join token", odd, odd.keys.current.id)
	r.start(odd)
	r.settle()
	if r.oneIn(2) {
		r.tryToElect(odd)
	}
	r.awaitDifferingSeal(odd)
	r.removeMember(odd)
	r.kill(odd)
	r.checkCorrection()
}

// regenerateKeyFile replaces or deletes the key file of a running member. The seal key must not be rotated meanwhile,
// but a rekey stays possible. With the right file, the rotation succeeds, and the member starts again.
func (r *run) regenerateKeyFile() {
	r.start(r.stopped()...)
	r.settle()
	m := r.pick(r.running())
	if r.oneIn(2) {
		r.tryToElect(m)
	}
	if m.keys.current.hex = r.newKey().hex; r.oneIn(4) {
		m.keys.current.hex = ""
	}
	r.logf("the key file of %s is replaced, or deleted: %t", m, m.keys.current.hex == "")
	r.writeKeyFile(m)
	response := r.request(http.MethodPost, "sys/grove/rotate-seal-key", nil)
	if r.logf("rotate-seal-key: %s", describe(response)); !isRefusal(response) {
		r.failf("the seal key was rotated, although the seal of %s cannot open its stored keys", m)
	}
	if r.oneIn(3) { // that takes until the node's next test of its seal
		r.awaitComplaint(`\b`+m.id+`\b`, r.diagnose(), r.sealStatus())
	}
	r.rekey()

	r.logf("%s gets its key file back", m)
	m.keys.current = r.keys.current
	r.writeKeyFile(m)
	r.accepted(http.MethodPost, "sys/grove/rotate-seal-key", nil)
	r.restartTogether([]*machine{m}, func() {})
	r.checkCorrection()
}
