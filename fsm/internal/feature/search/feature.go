// Package search lists tokens and certificates, previews revocations, and revokes by filter. It has no
// state.
package search

import "github.com/tokengrove/grove/fsm/internal/core"

// The kinds of the commands; see core.Kind.
const (
	KindRevokeByFilter core.Kind = 150
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(RevokeByFilter)},
}
