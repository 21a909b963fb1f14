package loginmfa

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
)

// These commands are core.Namespaced. The first ones have only IDs.

func (*DeleteMFAMethod) Qualify(namespace.ID) bool  { return true }
func (*AddMFASecret) Qualify(namespace.ID) bool     { return true }
func (*DestroyMFASecret) Qualify(namespace.ID) bool { return true }
func (*UnlockMFASecret) Qualify(namespace.ID) bool  { return true }
func (*VerifyMFA) Qualify(namespace.ID) bool        { return true }

func (c *PutMFAEnforcement) Qualify(id namespace.ID) bool    { return id.Qualify(&c.Enforcement.Name) }
func (c *DeleteMFAEnforcement) Qualify(id namespace.ID) bool { return id.Qualify(&c.Name) }

func (c *PutMFAMethod) Qualify(id namespace.ID) bool {
	if id != namespace.Root {
		c.Method.Namespace = id
	}
	return c.Method.Home() == id
}

// resolveOwn returns a refusal and false if one of the methods, entities or groups belongs to another namespace
// than that of the request.
func resolveOwn(m *core.Machine, x *core.ApplyContext, methods []string, identities ...string) (core.Result, bool) {
	own := Of(m).In(m.Namespaces.Acting())
	if i := slices.IndexFunc(methods, own.hides); i >= 0 {
		return core.Refuse(core.Invalid, refusal.MFAMethodNotFound, methods[i]), false
	}
	for _, text := range identities {
		id, _ := identity.ParseID(text)
		if err := x.ResolveIdentities(m, id); err != nil {
			return core.RefuseFor(core.Invalid, err), false
		}
	}
	return core.Result{}, true
}

// clearNamespace needs one step, because a namespace has few methods and enforcements.
func clearNamespace(m *core.Machine, id namespace.ID) (done bool) {
	Of(m).Table.Clear(id)
	return true
}
