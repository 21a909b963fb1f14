package fsm

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// maxChanges is the number of policies, roles and mounts whose last change is remembered.
const maxChanges = 8192

// Change is the epoch of the last change of a policy, role or mount. Its key is a letter for the
// kind, followed by the name.
type Change struct {
	Key   string `cbor:"1,keyasint"`
	Epoch uint64 `cbor:"2,keyasint"`
}

// changes answers whether a policy, role or mount has changed since a given epoch. The names of
// deleted ones stay until maxChanges others have changed. Anything older than the remembered
// changes counts as changed.
type changes struct {
	last  map[string]uint64
	queue changeQueue
	floor uint64 // decisions of an earlier epoch are always stale
}

// changeQueue lists changes, oldest first. An entry is obsolete if a later one has the same key.
// Entries are never overwritten, so a Frozen can share them.
type changeQueue []Change

func policyKey(name string) string { return "p" + name }
func roleKey(name string) string   { return "r" + name }
func mountKey(path string) string  { return "m" + path }

// auditKey is the key of changes of the audit devices and audited headers.
const auditKey = "a"

// record stores that key changed at epoch, which is later than all epochs before.
func (c *changes) record(key string, epoch uint64) {
	c.last[key] = epoch
	c.queue = append(c.queue, Change{key, epoch})
	for len(c.last) > maxChanges {
		old := c.queue[0]
		c.queue = c.queue[1:]
		if c.last[old.Key] == old.Epoch {
			delete(c.last, old.Key)
			c.floor = old.Epoch
		}
	}
	if len(c.queue) > 2*maxChanges {
		c.queue = c.queue.rows()
	}
}

// changedSince reports whether key changed after epoch.
func (c *changes) changedSince(key string, epoch uint64) bool { return c.last[key] > epoch }

// rows returns the changes that are not obsolete, oldest first.
func (q changeQueue) rows() (rows []Change) {
	seen := make(map[string]bool, len(q))
	for _, c := range slices.Backward(q) {
		if !seen[c.Key] {
			seen[c.Key], rows = true, append(rows, c)
		}
	}
	slices.Reverse(rows)
	return rows
}

// restore adds the next row of a snapshot.
func (c *changes) restore(row Change) error {
	if n := len(c.queue); n > 0 && c.queue[n-1].Epoch >= row.Epoch {
		return fmt.Errorf("change of epoch %d after one of %d", row.Epoch, c.queue[n-1].Epoch)
	}
	c.queue = append(c.queue, row)
	return insertUnique(c.last, row.Key, row.Epoch)
}

// bumpEpoch increments the authorisation epoch and records the changed key. Decisions that relied
// on that key are stale from now on.
func (r *Rules) bumpEpoch(key string) Result {
	r.epoch++
	r.changes.record(key, r.epoch)
	return Result{}
}

// decisionStale reports whether the authorisation of c at epoch is outdated: one of the caller's
// policies or its entity has changed since, or other state that the command relies on. Unrelated changes do not
// count, so writing many policies does not delay all other requests.
//
// policies calls changed for each of the caller's policies until one has changed.
func (m *Machine) decisionStale(c Command, epoch uint64, login token.Login, policies func(changed func(string) bool) bool) bool {
	if epoch == m.rules.epoch {
		return false
	}
	if epoch < m.rules.changes.floor || epoch > m.rules.epoch {
		return true
	}
	if m.rules.changes.changedSince(auditKey, epoch) {
		return true // the proposing node knew other audit devices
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
	return epoch < r.changes.floor || epoch > r.epoch || slices.ContainsFunc(names, func(p string) bool { return r.policyChanged(p, epoch) })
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
