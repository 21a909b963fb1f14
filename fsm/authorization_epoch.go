package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// Change is the epoch of the last change of a policy, role or mount. Its key is a letter for the
// kind, followed by the name.
type Change struct {
	Key   string `cbor:"1,keyasint"`
	Epoch uint64 `cbor:"2,keyasint"`
}

func policyKey(name string) string { return "p" + name }
func roleKey(name string) string   { return "r" + name }
func mountKey(path string) string  { return "m" + path }

// auditKey is the key of changes of the audit devices and audited headers.
const auditKey = "a"

// bumpEpoch increments the authorisation epoch and records the changed key. Decisions that relied
// on that key are stale from now on.
func (r *Rules) bumpEpoch(key string) Result {
	r.epoch++
	r.changes.Record(key, r.epoch)
	return Result{}
}

// decisionStale reports whether the authorisation of c at epoch is outdated: one of the caller's
// policies or its entity has changed since, or other state that the command relies on. Unrelated changes do not
// count, so writing many policies does not delay all other requests.
//
// policies calls changed for each of the caller's policies until one has changed.
func (m *Machine) decisionStale(
	c Command, epoch uint64, login token.Login, policies func(changed func(string) bool) bool,
) bool {
	if epoch == m.rules.epoch {
		return false
	}
	if epoch < m.rules.changes.Floor || epoch > m.rules.epoch {
		return true
	}
	if m.rules.changes.Since(auditKey, epoch) {
		return true // the proposing node knew other audit devices
	}
	if m.rules.changes.Since(switchKey, epoch) {
		return true
	}
	if policies(func(p string) bool {
		return m.rules.policyChanged(p, epoch)
	}) {
		return true
	}
	if m.identities.callerChanged(login, epoch, policies) {
		return true
	}
	r, ok := c.(staleChecker)
	return ok && r.stale(m, epoch)
}

// PoliciesChanged reports whether one of the named policies may have changed after epoch.
func (r *Rules) PoliciesChanged(names []string, epoch uint64) bool {
	if epoch == r.epoch {
		return false
	}
	return epoch < r.changes.Floor || epoch > r.epoch ||
		slices.ContainsFunc(names, func(p string) bool { return r.policyChanged(p, epoch) })
}

// creationChanged reports whether the token store or the role, which may be "", has changed after epoch.
func (r *Rules) creationChanged(role string, epoch uint64) bool {
	return r.changes.Since(mountKey(tokenMount), epoch) || role != "" && r.changes.Since(roleKey(role), epoch)
}

// readsChanged reports whether state that c depends on has changed since the proposer read it.
func (m *Machine) readsChanged(c Command) bool {
	r, ok := c.(conflictChecker)
	return ok && r.conflicts(m)
}

// tokenPoliciesChanged reports whether a policy of a new token has changed since epoch. The memo
// contains warnings about policies that do not exist.
func (r *Rules) tokenPoliciesChanged(c Command, epoch uint64) bool {
	g, ok := c.(policyGranter)
	return ok && r.PoliciesChanged(g.grantedPolicies(), epoch)
}
