package mountview

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/request"
)

// HasHadMount reports whether a path without a final slash lies at, inside or above a present or
// former mount of the scope. During a migration any path of a login counts, because the old server may
// have that method.
func HasHadMount(rq *request.Context, scope request.ScopeReader, path string) (known bool) {
	isBuiltin := func(mt mount.Mount) bool { return strings.HasPrefix(namespace.NameOf(path)+"/", mt.Path) }
	if slices.ContainsFunc(rq.Scope().BuiltinMounts(), isBuiltin) {
		return true
	}
	scope.View(func(v fsm.ScopeView) {
		old := v.Adoptions()
		migrates := old.Active(rq.State.Now) || old.Config.Address == fsm.NoAdoptionAddress
		known = v.HasHadMount(path) || (migrates && strings.HasPrefix(path, "auth/"))
	})
	return known
}
