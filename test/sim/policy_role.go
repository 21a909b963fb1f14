package sim

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
)

// configModel models policies and roles, and the epoch of each configuration change.
type configModel struct {
	epoch   uint64
	policy  map[string]string
	roles   map[string]bool
	changed map[string]uint64 // by policy name, "role "+name, "mount "+path or auditChanged
}

func newConfigModel() configModel {
	return configModel{policy: map[string]string{}, roles: map[string]bool{}, changed: map[string]uint64{}}
}

func (m *configModel) markChanged(name string) {
	m.epoch++
	m.changed[name] = m.epoch
}

// anyChanged reports whether one of the named policies has changed since epoch.
func (m *configModel) anyChanged(names []string, epoch uint64) bool {
	return slices.ContainsFunc(names, func(p string) bool { return m.changed[p] > epoch })
}

// staleIssue reports whether the role or a policy of a new batch token has changed since epoch.
func (m *configModel) staleIssue(c fsm.Command, epoch uint64) bool {
	i, ok := c.(*fsm.IssueBatch)
	return ok && (m.changed["role "+i.Role] > epoch || m.anyChanged(i.Policies, epoch))
}

// apply applies a command that changes a policy or a role.
func (m *configModel) apply(c fsm.Command) fsm.Code {
	switch c := c.(type) {
	case *fsm.PutPolicy:
		if c.Policy.Name == "root" || c.Policy.Name == "" {
			return fsm.Invalid
		}
		m.policy[c.Policy.Name] = c.Policy.Text
		m.markChanged(c.Policy.Name)
	case *fsm.DeletePolicy:
		if c.Name == "root" || c.Name == "default" {
			return fsm.Invalid
		}
		if _, ok := m.policy[c.Name]; ok {
			delete(m.policy, c.Name)
			m.markChanged(c.Name)
		}
	case *fsm.PutRole:
		m.roles[c.Role.Name] = true
		m.markChanged("role " + c.Role.Name)
	case *fsm.DeleteRole:
		if m.roles[c.Name] {
			delete(m.roles, c.Name)
			m.markChanged("role " + c.Name)
		}
	}
	return 0
}
