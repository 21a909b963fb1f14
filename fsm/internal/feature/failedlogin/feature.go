// Package failedlogin counts failed logins, and locks users out. The counts are not in the storage of a
// mount, because a count that an engine reads and writes would be stale under exactly the load that it
// is meant to stop.
package failedlogin

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/mount"
)

// The kinds of the commands; see core.Kind.
const (
	KindRecordLoginFailure core.Kind = 51
	KindUnlockUser         core.Kind = 52
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(RecordLoginFailure), new(UnlockUser)},
	Areas:    func() []core.Area { return []core.Area{new(Lockouts)} },
	AddHooks: func(h *core.Hooks) {
		h.AdmitLogin = append(h.AdmitLogin, admitLogin)
		h.LoggedIn = append(h.LoggedIn, func(m *core.Machine, t *core.Transact, alias string) {
			Of(m).failures.Clear(lockout.User{Mount: t.UUID, Alias: alias})
		})
		h.MountLeft = append(h.MountLeft, func(m *core.Machine, mt mount.Mount, to string) {
			if to == "" {
				Of(m).failures.ClearMount(mt.UUID)
			}
		})
	},
}
