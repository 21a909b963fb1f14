// Package recovery brings one policy or mount back from an earlier state, as an ordinary log entry.
package recovery

import "github.com/tokengrove/grove/fsm/internal/core"

// The kinds of the commands; see core.Kind.
const (
	KindRecoverPolicy core.Kind = 490
	KindRecoverMount  core.Kind = 492
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(RecoverPolicy), new(RecoverMount)},
	AddHooks: func(h *core.Hooks) { h.BeforeLaterCommand.Add(noteDisabling) },
}
