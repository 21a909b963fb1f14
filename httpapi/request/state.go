package request

import (
	"time"

	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/imported"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// State describes the local replica at the time the request was evaluated.
type State struct {
	Cluster    fsm.ClusterIdentity
	Now        token.Instant
	Index      uint64 // of the last entry that the admission of the caller has seen
	Epoch      uint64
	Version    revokedpath.Version
	AuditTable *table.Table
	Rates      fsm.RateView
	Rotations  fsm.Rotations
	Namespaces namespace.Table
	// ImportedKeys decides under which hash a key is stored.
	ImportedKeys imported.Set
	issued       []token.ID // see findIssued
	// BarrierPassed reports that the replica has passed a read barrier since the request arrived.
	BarrierPassed bool
	// Staleness is the maximum age of the state that served a stale read, and -1 otherwise.
	Staleness time.Duration
	// Local reports that a listener with stale_reads answers from the replica as it is. If such an
	// answer would be a denial that is not an error, the handler must return apierror.ErrStale
	// instead.
	Local bool
}

// noteBarrier records that the request no longer accepts an old state.
func (s *State) noteBarrier() {
	s.BarrierPassed = true
	s.Staleness = -1
	s.Local = false
}

// RequireBarrier makes the request start over after a read barrier, unless it has passed one. A write
// needs it if the handler uses the local replica to choose the target, or to conclude that there is
// nothing to do.
func (s *State) RequireBarrier() error {
	if !s.BarrierPassed {
		return apierror.ErrStale
	}
	return nil
}

// RequireReplayedLog is RequireBarrier if the node has not caught up since its start, and does
// nothing otherwise. The replica of such a node is its last snapshot, which still has the tokens that
// were revoked since. A node with the fault fsm.CauseSecondCluster also reports an unknown state age,
// but its replica is current.
func (s *State) RequireReplayedLog(st fsm.ClusterStatus) error {
	if st.StateAge != fsm.UnknownAge || st.Fault.Cause == fsm.CauseSecondCluster {
		return nil
	}
	return s.RequireBarrier()
}
