package sysapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	lockedUserFields = engine.Fields{"mount_accessor": engine.Text}
	unlockFields     = engine.Fields{"mount_accessor": engine.Text, "alias_identifier": engine.Text}
)

// listLockedUsers lists the users that are locked out after too many failed logins.
func listLockedUsers(rq *request.Context) (*wire.Response, error) {
	only := rq.Fields.Text("mount_accessor")
	total := 0
	mounts := []any{}
	all := rq.Scope().Mounts()
	var list func() map[string][]string
	rq.Scope().View(func(v fsm.ScopeView) { list = v.Lockouts().PrepareListing(all, rq.State.Now) })
	locked := list()
	for _, mt := range all {
		if names := locked[mt.UUID]; len(names) > 0 && (only == "" || mt.Accessor == only) {
			total += len(names)
			mounts = append(mounts, map[string]any{
				"mount_accessor": mt.Accessor, "counts": len(names), "alias_identifiers": names,
			})
		}
	}
	spaces := []any{}
	if total > 0 {
		spaces = append(spaces, map[string]any{
			"namespace_id": rq.Namespace.ID, "namespace_path": rq.Namespace.Path, "counts": total,
			"mount_accessors": mounts,
		})
	}
	return wire.LegacySystem(map[string]any{"by_namespace": spaces, "total": total}), nil
}

// unlockUser ends the lockout of a user.
func unlockUser(rq *request.Context) (*wire.Response, error) {
	accessor := rq.Fields.Text("mount_accessor")
	found := false
	c := &fsm.UnlockUser{Caller: rq.CommandCaller(), Alias: rq.Fields.Text("alias_identifier")}
	rq.Scope().View(func(v fsm.ScopeView) {
		mt, ok := v.MountTable().ByAccessor(accessor)
		c.UUID, found = mt.UUID, ok
	})
	if !found {
		return nil, apierror.BadRequest("no mount has the accessor %q", accessor)
	}
	return nil, rq.Commit(c)
}
