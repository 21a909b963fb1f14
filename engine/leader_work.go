package engine

import (
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/namespace"
)

// CatalogOf returns the Request.Plugins for work on the leader in a namespace.
func CatalogOf(store interface{ View(func(*fsm.Machine)) }, in namespace.ID) func() catalog.Table {
	return func() (t catalog.Table) {
		store.View(func(m *fsm.Machine) { t = m.View().In(in).Plugins() })
		return t
	}
}

// OutsideOf returns the Request.Outside for work on the leader in a namespace, which may be deleted.
func OutsideOf(store interface{ View(func(*fsm.Machine)) }, in namespace.ID, node *remote.Outside) *remote.Outside {
	if in == namespace.Root {
		return node
	}
	var table namespace.Table
	store.View(func(m *fsm.Machine) { table = m.View().Namespaces() })
	return node.For(in, table, func() (members []string) {
		store.View(func(m *fsm.Machine) { members = m.View().MemberAddresses() })
		return members
	})
}
