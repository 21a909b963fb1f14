// Package tokenusage counts the requests of tokens by day. The counts of a token end with it.
package tokenusage

import "github.com/tokengrove/grove/fsm/internal/core"

// The kinds of the commands; see core.Kind.
const (
	KindRecordUsage core.Kind = 350
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(RecordUsage)},
	Areas:    func() []core.Area { return []core.Area{new(Usage)} },
}
