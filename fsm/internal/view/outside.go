package view

import (
	"iter"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
)

// MemberAddresses returns the API and cluster addresses of all nodes, also of the dead ones that may return.
// The guard of a namespace's connections needs them, and no answer may show them.
func (v Scope) MemberAddresses() (addresses []string) {
	ms := members.Of(v.m)
	for _, m := range slices.Concat(ms.All(), ms.CleanedUp()) {
		addresses = append(addresses, m.APIAddr, m.ClusterAddr)
	}
	return addresses
}

// AuthorityStores yields the storage of the mounts of a type in and below the scope. The result stays valid
// after its view.
func (v Scope) AuthorityStores(mountType string) iter.Seq[storage.Store] {
	mounts, stores, table := v.m.Mounts.Enabled, v.m.Mounts.Stores, v.m.Namespaces.Table
	return func(yield func(storage.Store) bool) {
		for _, mt := range ordered.All(mounts) {
			reached := seesRoot(v.in) || table.Reaches(v.in, namespace.Of(mt.Path))
			if mt.Type == mountType && reached && !yield(ordered.At(stores, mt.UUID)) {
				return
			}
		}
	}
}
