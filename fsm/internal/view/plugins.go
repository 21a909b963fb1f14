package view

import (
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/internal/feature/plugincatalog"
)

// Plugins returns the catalog of external plugins, of which a namespace sees those that it may run. It is immutable,
// so it stays valid after its view.
func (v Scope) Plugins() catalog.Table {
	if seesRoot(v.in) {
		return plugincatalog.TableOf(v.m)
	}
	return plugincatalog.TableOf(v.m).Only(v.m.Namespaces.Table.AllowanceOf(v.in).Plugins)
}
