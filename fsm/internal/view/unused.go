package view

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/policy"
)

// firstEpoch is the authorization epoch that init leaves.
const firstEpoch = 1

// IsUnused reports whether the cluster has no more than init gives it: one root token, the mount of the
// tokens, and the unchanged policy default. Tokens that have ended count as a use. Audit devices do not,
// because a configuration file can declare them.
func (v Cluster) IsUnused() bool {
	metrics := v.Metrics()
	hasHistory := metrics.Restores > 0 || v.Maintenance().Archive().Enabled()
	if hasHistory || metrics.Created > 1 || metrics.Entities+metrics.Groups > 0 {
		return false
	}
	cubbyholes, _ := wrapping.Of(v.m).Usage()
	rules := v.Rules()
	hasRules := len(rules.PolicyNames()) > 1 || len(rules.RoleNames()) > 0 ||
		rules.PoliciesChanged([]string{policy.Default}, firstEpoch)
	mounts := v.MountTable().All()
	hasMounts := len(mounts) > 1 || v.Namespaces().Len() > 0
	hasEntries := len(mounts) == 1 && v.m.Mounts.Storage(mounts[0].UUID).Len() > 0 // such as password policies
	hasSettings := len(v.Settings().Names("")) > v.countEnforcedSwitches() || len(v.LeaseQuotas().All()) > 0
	return cubbyholes == 0 && !hasRules && !hasMounts && !hasEntries && !hasSettings
}

// countEnforcedSwitches returns the number of settings that stand for switches, which init turns on.
func (v Cluster) countEnforcedSwitches() (n int) {
	for _, s := range core.Switches() {
		if v.Enforces(s) {
			n++
		}
	}
	return n
}
