package recovery

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
)

// enforcementsOf returns the MFA enforcements that select all logins at a mount.
func enforcementsOf(m *core.Machine, mt *mount.Mount) (all []mfa.Enforcement) {
	for _, e := range loginmfa.Of(m).In(namespace.Of(mt.Path)).Enforcements {
		if mt.Auth() && e.Selects(&mfa.Login{MountAccessor: mt.Accessor, MountType: mt.Type}) {
			all = append(all, e)
		}
	}
	return all
}

// escapedMFA explains which of its enforcements the mount would escape in the present, or returns "".
// An enforcement with the same methods can stand in for another.
func (c *MountContent) escapedMFA(present *core.Machine) string {
	applying := enforcementsOf(present, &c.Mount)
	for _, e := range c.enforcements {
		if !slices.ContainsFunc(applying, func(a mfa.Enforcement) bool { return a.Name == e.Name || slices.Equal(a.Methods, e.Methods) }) {
			return fmt.Sprintf("logins would escape the MFA enforcement %q: write it with auth_method_types=%s, "+
				"and repeat this command", e.Name, c.Mount.Type)
		}
	}
	return ""
}
