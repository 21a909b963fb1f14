// Package customer has the commands for plans and customers. Their state is that of the budgets in the
// core.
package customer

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

// The kinds of the commands; see core.Kind.
const (
	KindPutPlan        core.Kind = 312
	KindDeletePlan     core.Kind = 313
	KindPutCustomer    core.Kind = 314
	KindDeleteCustomer core.Kind = 315
	KindJoinCustomer   core.Kind = 316
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{
		new(PutPlan), new(DeletePlan), new(PutCustomer), new(DeleteCustomer), new(JoinCustomer),
	},
	AddHooks: func(h *core.Hooks) {
		h.RemovalsApplied = append(h.RemovalsApplied, restore.With((*rewind).endCustomers))
		h.MomentMerged = append(h.MomentMerged, restore.With((*rewind).keepJoins))
	},
}
