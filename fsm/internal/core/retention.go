package core

import (
	"time"

	"github.com/tokengrove/grove/fsm/refusal"
)

// RetentionVersion is the cluster version from which the state retains a disabled mount with protected keys,
// and the deleted namespace around it.
const RetentionVersion = 11

// RetentionTime is the time for which they are retained. A change needs a new cluster version.
const RetentionTime = 7 * 24 * time.Hour

// RetentionRequirement is the Requirement of the commands that concern retained mounts.
var RetentionRequirement = Since(RetentionVersion, refusal.RetentionUnsupported)

// retain calls Hooks.RetainMount or Hooks.RetainNamespace for a command that names its request. It returns
// the time for which something is retained, or 0.
func retain[T any](
	m *Machine, x *ApplyContext, hooks []func(*Machine, *ApplyContext, string, T) bool, request string, target T,
) (granted time.Duration) {
	if request == "" || !m.Meta.Supports(RetentionVersion) {
		return 0
	}
	for _, hook := range hooks {
		if hook(m, x, request, target) {
			granted = RetentionTime
		}
	}
	return granted
}
