package mounts

import (
	"cmp"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// LockoutWithDefaults returns the lockout tuning of mt, with the node's user_lockout settings in
// its unset fields. Set fields never change, so nodes with different settings do not conflict.
func LockoutWithDefaults(n *request.Node, mt *mount.Mount) mount.Lockout {
	tuned, defaults := mt.Tuning.Lockout, n.Engines.Lockouts[mt.Type]
	if tuned == (mount.Lockout{}) && defaults.Disabled {
		return defaults.Resolved() // remains non-zero if the mount is tuned to enable lockout
	}
	return fillLockout(tuned, defaults)
}

func fillLockout(l, from mount.Lockout) mount.Lockout {
	l.Threshold, l.Duration, l.Reset = cmp.Or(l.Threshold, from.Threshold), cmp.Or(l.Duration, from.Duration), cmp.Or(l.Reset, from.Reset)
	return l
}

// StoreLockoutDefaults copies the node's user_lockout settings into the mount of a login, because
// the state machine decides lockouts from the mount alone. It returns ErrStale after a change.
func StoreLockoutDefaults(rq *request.Context) error {
	mt := rq.Mount.Entry
	defaults, ok := rq.Node.Engines.Lockouts[mt.Type]
	if !ok {
		return nil
	}
	want := LockoutWithDefaults(rq.Node, &mt)
	if want == mt.Tuning.Lockout {
		if fillLockout(defaults, want) != want {
			warnLockoutOverridden(rq.Node, mt.UUID, mt.Path)
		}
		return nil
	}
	if !rq.State.BarrierPassed { // TuneMount writes the whole mount, so it must be current
		return apierror.ErrStale
	}
	mt.Tuning.Lockout = want
	if _, err := rq.Node.Store.Propose(rq.Ctx, &fsm.TuneMount{Mount: mt}); err != nil {
		return fsm.Errorf(fsm.Unavailable, "cannot apply user_lockout to %s: %v", mt.Path, err)
	}
	return apierror.ErrStale
}

func warnLockoutOverridden(n *request.Node, uuid, path string) {
	if _, warned := n.Engines.LockoutWarned.LoadOrStore(uuid, true); !warned {
		n.Log.Warn("user_lockout is overridden by the mount's tuning, which may come from an earlier configuration: change it with `grove auth tune`", "mount", path)
	}
}
