package mountview

import (
	"slices"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/request"
)

// IsVisible reports whether a mount is listed publicly, or the caller may use it. known
// reports that the request has a caller.
func IsVisible(rq *request.Context, mt *mount.Mount, known bool) bool {
	return mt.Visibility == "unauth" || known && MayUse(rq, mt)
}

// Visible returns the mounts for which IsVisible holds.
func Visible(rq *request.Context, known bool) []mount.Mount {
	all := rq.Scope().Mounts()
	return slices.DeleteFunc(slices.Concat(all, rq.Scope().BuiltinMounts()), func(mt mount.Mount) bool {
		return !IsVisible(rq, &mt, known)
	})
}

// MayUse reports whether the policies of the caller grant anything in a mount.
func MayUse(rq *request.Context, mt *mount.Mount) bool {
	return rq.Scope().TokenACL(&rq.Caller, 0).GrantsBelow(mt.Path)
}
