package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/policy"
)

// TemplatesVersion is the cluster version from which a policy may have policy.Templates.
const TemplatesVersion = 5

// TemplatesApply reports whether the templates of policies get the values of entities.
func (m *Machine) TemplatesApply() bool { return m.meta.version >= TemplatesVersion }

// policyChanged reports whether a policy has changed after epoch, or a mount that its templates
// name by its path.
func (r *Rules) policyChanged(name string, epoch uint64) bool {
	if r.changes.changedSince(policyKey(name), epoch) {
		return true
	}
	p, _ := r.policies.Get(name)
	return p.Templates != nil &&
		slices.ContainsFunc(p.Templates.Mounts, func(path string) bool { return r.changes.changedSince(mountKey(path), epoch) })
}

// Policies returns the stored policies, sorted by name.
func (r *Rules) Policies() []policy.Policy { return r.policies.Values() }
