package mounts

import (
	"sync"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// StoreLockoutDefaults copies the node's user_lockout settings into the mount of a login, because
// the state machine decides lockouts from the mount alone. It returns ErrStale after a change.
func StoreLockoutDefaults(rq *request.Context) error {
	mt := rq.Mount.Entry
	if _, ok := rq.Node.Engines.ConfiguredLockout(&mt); !ok {
		return nil
	}
	want := rq.Node.Engines.LockoutOf(&mt)
	if want == mt.Tuning.Lockout {
		if rq.Node.Engines.OverridesLockout(&mt) {
			warnLockoutOverridden(rq.Node, mt.UUID, mt.Path)
		}
		return nil
	}
	if !rq.State.BarrierPassed { // TuneMount writes the whole mount, so it must be current
		return apierror.ErrStale
	}
	mt.Tuning.Lockout = want
	if _, err := rq.ProposeAside(rq.Ctx, &fsm.TuneMount{Mount: mt}); err != nil {
		return fsm.Errorf(fsm.Unavailable, "cannot apply user_lockout to %s: %v", mt.Path, err)
	}
	return apierror.ErrStale
}

// SetLockouts sets the lockouts of the node's configuration.
func SetLockouts(e *request.Engines, lockouts map[string]mount.Lockout) {
	var logged sync.Map // as a field of Engines, its generic code would compile again in every family of routes
	e.Lockouts = lockouts
	e.IsNewLockoutOverride = func(uuid string) bool {
		_, known := logged.LoadOrStore(uuid, true)
		return !known
	}
}

func warnLockoutOverridden(n *request.Node, uuid, path string) {
	if n.Engines.IsNewLockoutOverride(uuid) {
		n.Log.Warn("user_lockout is overridden by the mount's tuning, which may come from an earlier configuration: "+
			"change it with `grove auth tune`", "mount", path)
	}
}
