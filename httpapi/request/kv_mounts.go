package request

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/acl"
)

// kvMounts implements acl.Mounts with an immutable copy of the mounts, so an ACL takes no lock.
type kvMounts struct {
	all        fsm.MountPaths
	namespaces namespace.Table
	home       namespace.ID // of the policies
}

func kvMountsOf(home fsm.ScopeView) kvMounts {
	all := fsm.AcrossNamespaces(home)
	return kvMounts{all.MountTable().Paths(), all.Namespaces(), home.Namespace()}
}

func (m *kvMounts) IsVersionedKV(path string) bool {
	home := m.namespaces.Get(m.home)
	if home == nil {
		return false
	}
	n, rest := m.namespaces.Descend(home, path)
	mt, ok := m.all.Get(n.ID.Key(rest))
	return ok && IsVersionedKV(&mt)
}

// KVMounts returns the mounts that the policies of the scope can name.
func (s ScopeReader) KVMounts() acl.Mounts {
	var mounts kvMounts
	s.View(func(v fsm.ScopeView) { mounts = kvMountsOf(v) })
	return &mounts
}
