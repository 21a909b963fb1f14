package core

import (
	"maps"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
)

// RetentionVersion is the cluster version from which the state retains a disabled mount with protected keys,
// and the deleted namespace around it.
const RetentionVersion = 11

// RetentionTime is the time for which they are retained. A change needs a new cluster version.
const RetentionTime = 7 * 24 * time.Hour

// RetentionRequirement is the Requirement of the commands that concern retained mounts.
var RetentionRequirement = Since(RetentionVersion, refusal.RetentionUnsupported)

// Retention asks a command to retain the protected mounts that it ends. The CBOR keys are on disk: never reuse one.
type Retention struct {
	Request string `cbor:"1,keyasint"` // the ID by which an undo names the command
	// Rules repeat a part of the layouts of the engines, because Apply must not read those. The proposer
	// cannot apply them itself, since its replica may lack the newest key.
	Rules []RetentionRule `cbor:"2,keyasint,omitempty"`
}

// RetentionRule describes a storage.Object that is Protected, or else of the class OneTime.
type RetentionRule struct {
	Type          string `cbor:"1,keyasint"` // of the mounts
	Prefix        string `cbor:"2,keyasint"`
	Protected     bool   `cbor:"3,keyasint,omitempty"`
	UnprotectedBy string `cbor:"4,keyasint,omitempty"`
}

// NewRetention returns the Retention of a request in a cluster whose engines have the layouts l.
func NewRetention(request string, l storage.Layouts) *Retention {
	r := &Retention{Request: request}
	for _, name := range slices.Sorted(maps.Keys(l.Secrets)) {
		for _, o := range l.Secrets[name].Objects {
			if o.Protected || o.Class == storage.OneTime {
				r.Rules = append(r.Rules, RetentionRule{name, o.Prefix, o.Protected, o.UnprotectedBy})
			}
		}
	}
	return r
}

// retain calls Hooks.RetainMount or Hooks.RetainNamespace, unless r is nil. It returns the time for which
// something is retained, or 0.
func retain[T any](
	m *Machine, x *ApplyContext, hooks []func(*Machine, *ApplyContext, *Retention, T) bool, r *Retention, target T,
) (granted time.Duration) {
	if r == nil || !m.Meta.Supports(RetentionVersion) {
		return 0
	}
	for _, hook := range hooks {
		if hook(m, x, r, target) {
			granted = RetentionTime
		}
	}
	return granted
}
