package view

import (
	"iter"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/feature/members"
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

// AuthorityStores yields the storage of the mounts of a type in all namespaces, because the revocation of a
// certificate authority holds wherever a login method trusts it. The result stays valid after its view.
func (v Scope) AuthorityStores(mountType string) iter.Seq[storage.Store] {
	mounts, stores := v.m.Mounts.Enabled, v.m.Mounts.Stores
	return func(yield func(storage.Store) bool) {
		for _, mt := range ordered.All(mounts) {
			if mt.Type == mountType && !yield(ordered.At(stores, mt.UUID)) {
				return
			}
		}
	}
}
