// Package adoption takes over the tokens of an old server during a migration. A token that has ended in
// this cluster, or that a revocation covers, is never adopted afterwards.
package adoption

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/namespace"
)

// The kinds of the commands; see core.Kind.
const (
	KindConfigureAdoption core.Kind = 290
	KindAdoptToken        core.Kind = 291
	KindUpdateAdopted     core.Kind = 292
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(ConfigureAdoption), new(AdoptToken), new(UpdateAdopted)},
	Areas:    func() []core.Area { return []core.Area{new(Adoptions)} },
	AddHooks: func(h *core.Hooks) {
		h.HoldToken = append(h.HoldToken, holdSuspect)
		h.LimitRenewal = append(h.LimitRenewal, limitRenewal)
		h.RevokingToken = append(h.RevokingToken, oweIfAdopted)
		h.RevokingUnknown = append(h.RevokingUnknown, inRootNamespace(barTarget))
		h.RevokingUnknown = append(h.RevokingUnknown, inRootNamespace(oweUnknown))
		h.RevokingMatches = append(h.RevokingMatches, inRootNamespace(barMatching))
		h.MountLeft = append(h.MountLeft, cutOff)
		h.MomentMerged = append(h.MomentMerged, restore.With(cutOffRemovedMounts))
	},
}

// inRootNamespace keeps the revocations of other namespaces from a hook. Tokens are adopted only into the root
// namespace, so no team may bar them, or have them revoked at the old server.
func inRootNamespace[T any](hook func(*core.Machine, T)) func(*core.Machine, T) {
	return func(m *core.Machine, revoked T) {
		if m.Namespaces.Acting() == namespace.Root {
			hook(m, revoked)
		}
	}
}
