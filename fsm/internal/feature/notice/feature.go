// Package notice keeps the notices of expiries and low budgets, and remembers what each has announced.
package notice

import "github.com/tokengrove/grove/fsm/internal/core"

// The kinds of the commands; see core.Kind.
const (
	KindPutNotice     core.Kind = 156
	KindDeleteNotice  core.Kind = 157
	KindRecordNotices core.Kind = 158
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(PutNotice), new(DeleteNotice), new(RecordNotices)},
	Areas:    func() []core.Area { return []core.Area{new(Notices)} },
}
