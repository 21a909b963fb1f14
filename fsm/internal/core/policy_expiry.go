package core

import (
	"encoding/binary"
	"fmt"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// policySweepStep is the number of expired policies that one log entry deletes.
const policySweepStep = 64

// expiryKey sorts policies by their expiration.
func expiryKey(p *policy.Policy) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(p.Expiration))) + p.Name
}

func (r *Rules) indexExpiry(p *policy.Policy) {
	if p.Expiration != 0 {
		// scope: the key has no ID, only the expiration and the name.
		r.expiring = ordered.Put(r.expiring, expiryKey(p), p.Name, 0)
	}
}

// firstExpiring returns the policy with the earliest expiration, or the zero policy.
func (r *Rules) firstExpiring() policy.Policy {
	for _, name := range ordered.All(r.expiring) {
		return ordered.At(r.policies, name)
	}
	return policy.Policy{}
}

// NextDeadline returns the earliest expiration of all policies, 0 if there is none.
func (r *Rules) NextDeadline() token.Instant { return r.firstExpiring().Expiration }

// LivePolicy returns a stored policy unless it has expired. Readers use it, because the deletion
// of an expired policy has to wait for a log entry.
func (r *Rules) LivePolicy(name string, now token.Instant) (policy.Policy, bool) {
	if p, ok := r.Policy(name); ok && !p.Expired(now) {
		return p, true
	}
	return policy.Policy{}, false
}

// Sweep deletes expired policies.
func (r *Rules) Sweep(m *Machine) {
	for i := 0; i < policySweepStep && ordered.Len(r.expiring) > 0; i++ {
		p := r.firstExpiring()
		if !p.Expired(m.Meta.At) {
			return
		}
		m.deletePolicy(&p)
	}
}

// checkExpiring verifies that the index has exactly the policies with an expiration.
func (r *Rules) checkExpiring() error {
	n := 0
	for name, p := range ordered.All(r.policies) {
		if p.Expiration == 0 {
			continue
		}
		if n++; ordered.At(r.expiring, expiryKey(&p)) != name {
			return fmt.Errorf("the expiration of policy %q is not indexed", name)
		}
	}
	if indexed := ordered.Len(r.expiring); indexed != n {
		return fmt.Errorf("%d policies expire, but the index has %d", n, indexed)
	}
	return nil
}
