// Package ratequota keeps the definitions of rate limits, which follow their mounts. The nodes do the
// counting.
package ratequota

import "github.com/tokengrove/grove/fsm/internal/core"

// The kinds of the commands; see core.Kind.
const (
	KindPutRateQuota    core.Kind = 320
	KindDeleteRateQuota core.Kind = 321
	KindConfigureQuotas core.Kind = 322
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(PutRateQuota), new(DeleteRateQuota), new(ConfigureQuotas)},
	Areas:    func() []core.Area { return []core.Area{new(RateQuotas)} },
	AddHooks: func(h *core.Hooks) {
		h.MountLeft = append(h.MountLeft, core.MovingQuotas(moveQuotas))
	},
	RestrictingEdits: []string{"rate_quota"}, RestrictingCreations: []string{"rate_quota"},
}
