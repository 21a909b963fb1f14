// Package wrapping keeps the cubbyholes of tokens, and the wrapped responses in them. A cubbyhole ends
// with the key of its token.
package wrapping

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

// The kinds of the commands; see core.Kind.
const (
	KindWriteCubbyhole  core.Kind = 80
	KindDeleteCubbyhole core.Kind = 81
	KindWrap            core.Kind = 130
	KindUnwrap          core.Kind = 131
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(WriteCubbyhole), new(DeleteCubbyhole), new(Wrap), new(Unwrap)},
	Areas:    func() []core.Area { return []core.Area{new(CubbyholeStore)} },
	AddHooks: func(h *core.Hooks) {
		h.KeyReplaced = append(h.KeyReplaced, func(m *core.Machine, t token.Hash) { Of(m).RemoveToken(t) })
	},
}
