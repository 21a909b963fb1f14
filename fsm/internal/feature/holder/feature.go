// Package holder lets the holder of a token revoke and lock its own tokens, at a bounded cost (P13).
// The core has the locks, because every request consults them.
//
// # Decisions
//
// A holder's filter runs on a bounded copy of its trees, and Apply verifies the ownership
// (core/own_tokens.go). The locks of holders have their own table. A holder therefore cannot cause
// scans, slow other requests, or exhaust the locks of the administrators. For batch
// tokens, which are not stored, the state keeps the filter itself (core/holder_filters.go).
package holder

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
)

// The kinds of the commands; see core.Kind.
const (
	KindRevokeOwn         core.Kind = 360
	KindLockOwn           core.Kind = 361
	KindUnlockOwn         core.Kind = 362
	KindDeleteHolderLocks core.Kind = 363
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(RevokeOwn), new(LockOwn), new(UnlockOwn), new(DeleteHolderLocks)},
}

var needsOwnTree = core.Since(core.OwnTreeVersion, refusal.OwnTreeUnsupported)
