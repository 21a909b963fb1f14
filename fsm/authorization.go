package fsm

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/setting"
)

// Rules holds the policies and roles, which decide the permissions and properties of tokens. It
// also holds the settings, and tracks the changes that make an authorisation stale.
type Rules struct {
	policies ordered.Map[policy.Policy]
	roles    ordered.Map[role.Role]
	settings setting.Table
	epoch    uint64 // of the last change of a policy, role, mount or audit device
	changes  changes
}

func newRules() Rules {
	return Rules{changes: changes{last: map[string]uint64{}}}
}

// Policy returns a stored policy. The root policy is not stored.
func (r *Rules) Policy(name string) (policy.Policy, bool) { return r.policies.Get(name) }

// PolicyNames returns the names of all stored policies, sorted.
func (r *Rules) PolicyNames() []string { return r.policies.Keys() }

// Role returns a token role.
func (r *Rules) Role(name string) (role.Role, bool) { return r.roles.Get(name) }

// RoleNames returns the names of all token roles, sorted.
func (r *Rules) RoleNames() []string { return r.roles.Keys() }

// Roles yields the token roles, sorted by name.
func (f *Frozen) Roles(yield func(name string, r role.Role) bool) { f.rules.roles.All(yield) }

// frozenRules is an immutable copy of Rules.
type frozenRules struct {
	policies ordered.Map[policy.Policy]
	roles    ordered.Map[role.Role]
	changes  changeQueue
	settings setting.Table
}

func (r *Rules) freeze() frozenRules {
	return frozenRules{r.policies, r.roles, r.changes.queue, r.settings}
}

// PutPolicy writes a policy and increments the authorisation epoch.
type PutPolicy struct {
	Caller Caller        `cbor:"1,keyasint"`
	Policy policy.Policy `cbor:"2,keyasint"`
}

func (*PutPolicy) Kind() Kind       { return KindPutPolicy }
func (c *PutPolicy) caller() Caller { return c.Caller }

func (c *PutPolicy) apply(m *Machine, _ *applyContext) Result {
	switch c.Policy.Name {
	case "":
		return refuse(Invalid, "a policy needs a name")
	case policy.Root:
		return refuse(Invalid, "cannot update %q policy", policy.Root)
	}
	putCounted(&m.rules.policies, c.Policy.Name, c.Policy, policyFootprint)
	m.meta.events.add(Event{Type: EventPolicyChanged, Detail: &EventDetail{Policy: c.Policy.Name}})
	return m.rules.bumpEpoch(policyKey(c.Policy.Name))
}

// DeletePolicy deletes a policy and increments the authorisation epoch. A missing policy is no
// error.
type DeletePolicy struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeletePolicy) Kind() Kind       { return KindDeletePolicy }
func (c *DeletePolicy) caller() Caller { return c.Caller }

func (c *DeletePolicy) apply(m *Machine, _ *applyContext) Result {
	switch c.Name {
	case policy.Root:
		return refuse(Invalid, "cannot delete %q policy", policy.Root)
	case policy.Default:
		return refuse(Invalid, "cannot delete default policy")
	}
	if _, ok := m.rules.policies.Get(c.Name); !ok {
		return Result{}
	}
	m.rules.policies = m.rules.policies.Delete(c.Name)
	m.meta.events.add(Event{Type: EventPolicyChanged, Detail: &EventDetail{Policy: c.Name}})
	return m.rules.bumpEpoch(policyKey(c.Name))
}

// PutRole writes a token role and increments the authorisation epoch.
type PutRole struct {
	Caller Caller    `cbor:"1,keyasint"`
	Role   role.Role `cbor:"2,keyasint"`
}

func (*PutRole) Kind() Kind       { return KindPutRole }
func (c *PutRole) caller() Caller { return c.Caller }

// stale reports a change of the role, which the proposer read before writing it.
func (c *PutRole) stale(m *Machine, epoch uint64) bool {
	return m.rules.changes.changedSince(roleKey(c.Role.Name), epoch)
}

func (c *PutRole) apply(m *Machine, _ *applyContext) Result {
	if c.Role.Name == "" {
		return refuse(Invalid, "a role needs a name")
	}
	putCounted(&m.rules.roles, c.Role.Name, c.Role, roleFootprint)
	return m.rules.bumpEpoch(roleKey(c.Role.Name))
}

// DeleteRole deletes a token role and increments the authorisation epoch. A missing role is no
// error.
type DeleteRole struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeleteRole) Kind() Kind       { return KindDeleteRole }
func (c *DeleteRole) caller() Caller { return c.Caller }

func (c *DeleteRole) apply(m *Machine, _ *applyContext) Result {
	if _, ok := m.rules.roles.Get(c.Name); !ok {
		return Result{}
	}
	m.rules.roles = m.rules.roles.Delete(c.Name)
	return m.rules.bumpEpoch(roleKey(c.Name))
}

// Settings returns the configuration of built-in features.
func (r *Rules) Settings() setting.Table { return r.settings }

// PutSetting writes a setting, or deletes it if the value is empty. The result is Stale if one of
// Reads has changed.
type PutSetting struct {
	Caller Caller         `cbor:"1,keyasint,omitzero"`
	Entry  setting.Entry  `cbor:"2,keyasint"`
	Reads  []setting.Read `cbor:"3,keyasint,omitempty"`
}

func (*PutSetting) Kind() Kind       { return KindPutSetting }
func (c *PutSetting) caller() Caller { return c.Caller }

func (c *PutSetting) conflicts(m *Machine) bool {
	return slices.ContainsFunc(c.Reads, func(r setting.Read) bool { return m.rules.settings.Read(r.Key) != r })
}

func (c *PutSetting) apply(m *Machine, _ *applyContext) Result {
	if m.meta.version < FilterVersion {
		return refuse(Invalid, "a setting needs cluster version %d", FilterVersion)
	}
	if err := m.rules.putSetting(c.Entry); err != nil {
		return refuse(Invalid, "%v", err)
	}
	return Result{}
}

func (r *Rules) putSetting(e setting.Entry) (err error) {
	r.settings, err = r.settings.With(e)
	return err
}

func (fr *frozenRules) settingRows(yield func(RowKind, any) error) error {
	for key, value := range fr.settings.Below("") {
		if err := yield(RowSetting, setting.Entry{Key: key, Value: value}); err != nil {
			return err
		}
	}
	return nil
}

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

// staleChecker is implemented by commands that rely on more than the caller's policies.
type staleChecker interface {
	// stale reports whether state that the command was built from has changed after epoch.
	stale(m *Machine, epoch uint64) bool
}

// decisionStale reports whether the authorisation of c at epoch is outdated: one of the caller's
// policies has changed since, or other state that the command relies on. Unrelated changes do not
// count, so writing many policies does not delay all other requests.
//
// policies calls changed for each of the caller's policies until one has changed.
func (m *Machine) decisionStale(c Command, epoch uint64, policies func(changed func(string) bool) bool) bool {
	if epoch == m.rules.epoch {
		return false
	}
	if epoch < m.rules.changes.floor || epoch > m.rules.epoch {
		return true
	}
	if m.rules.changes.changedSince(auditKey, epoch) {
		return true // the proposing node knew other audit devices
	}
	if policies(func(p string) bool { return m.rules.changes.changedSince(policyKey(p), epoch) }) {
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
	return epoch < r.changes.floor || epoch > r.epoch || slices.ContainsFunc(names, func(p string) bool { return r.changes.changedSince(policyKey(p), epoch) })
}

// conflictChecker is implemented by commands that depend on state that the proposer has read.
type conflictChecker interface {
	// conflicts reports whether that state has changed.
	conflicts(m *Machine) bool
}

// readsChanged reports whether state that c depends on has changed since the proposer read it.
func readsChanged(m *Machine, c Command) bool {
	r, ok := c.(conflictChecker)
	return ok && r.conflicts(m)
}
