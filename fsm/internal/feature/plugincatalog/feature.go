// Package plugincatalog replicates the registrations of external plugins; see package catalog. The nodes hold
// the binaries and run them.
package plugincatalog

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
)

// CatalogVersion is the cluster version from which plugins can be registered and mounted.
const CatalogVersion = 9

// The kinds of the commands; see core.Kind.
const (
	KindRegisterPlugin   core.Kind = 621
	KindDeregisterPlugin core.Kind = 622
	KindPinPlugin        core.Kind = 623
	KindReloadPlugins    core.Kind = 624
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(RegisterPlugin), new(DeregisterPlugin), new(PinPlugin), new(ReloadPlugins)},
	Areas:    func() []core.Area { return []core.Area{new(Registrations)} },
	AddHooks: func(h *core.Hooks) { h.MountLeft = append(h.MountLeft, forgetMount) },
}

func requirement() core.Requirement { return core.Since(CatalogVersion, refusal.PluginsUnsupported) }
