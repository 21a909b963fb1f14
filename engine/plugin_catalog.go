package engine

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
)

// CatalogOf returns the Request.Plugins for work on the leader.
func CatalogOf(store interface{ View(func(*fsm.Machine)) }) func() catalog.Table {
	return func() (t catalog.Table) {
		store.View(func(m *fsm.Machine) { t = m.View().Plugins() })
		return t
	}
}
