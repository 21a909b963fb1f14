package recovery

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
)

var needsNamespaces = core.Since(core.NamespaceVersion, refusal.NamespacesUnsupported)

// causeReturned is the cause in the events of a returning namespace.
const causeReturned = "undo"

// ReturnNamespace adds a deleted namespace again, with its ID and its few MFA rules. It stays locked until further
// steps have brought back the rest of its content, and OpenNamespace has followed them.
type ReturnNamespace struct {
	Namespace    namespace.Namespace `cbor:"1,keyasint"`
	TokenStore   mount.Mount         `cbor:"2,keyasint"`
	Methods      []mfa.Method        `cbor:"3,keyasint,omitempty"`
	Enforcements []mfa.Enforcement   `cbor:"4,keyasint,omitempty"`
}

func (*ReturnNamespace) Kind() core.Kind                      { return KindReturnNamespace }
func (*ReturnNamespace) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }
func (*ReturnNamespace) Needs() core.Requirement              { return needsNamespaces }
func (*ReturnNamespace) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }

// Conflicts reports that the namespace is back, that its parent is gone, or that its name is taken.
func (c *ReturnNamespace) Conflicts(m *core.Machine) bool {
	table, n := m.Namespaces.Table, &c.Namespace
	return table.Get(n.ID) != nil || !table.IsWhole(n.Parent) || table.Child(n.Parent, n.Name()) != nil
}

func (c *ReturnNamespace) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	n := c.Namespace
	parent := m.Namespaces.Table.Get(n.Parent)
	switch {
	case !n.ID.IsGenerated() || n.Deleted || !namespace.ValidName(n.Name()) || n.Path != parent.Path+n.Name()+"/" ||
		c.TokenStore.Path != n.ID.Key(core.TokenMount):
		return core.Refuse(core.Invalid, refusal.InvalidRecovery)
	case m.Namespaces.Table.Used(n.ID):
		return core.Refuse(core.Unavailable, refusal.NamespaceStillEnding, n.Path)
	}
	if r := m.CheckNamespacePlace(parent, n.Name()); r.Code != 0 {
		return r
	}
	rules, err := c.withRules(loginmfa.Of(m).Table, loginmfa.Bounds(m))
	if err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	loginmfa.Of(m).Table = rules
	m.Rules.BumpEpoch(core.EnforcementsKeyOf(n.ID))
	m.RevokeBatchTokensOf(n.ID)
	RetainedOf(m).remove(c.TokenStore.UUID)
	n.Returning = true
	m.PutNamespace(n, causeReturned)
	return new(core.EnableMount{Mount: c.TokenStore}).Add(m)
}

func (c *ReturnNamespace) withRules(t mfa.Table, bounds mfa.Bounds) (mfa.Table, error) {
	for _, method := range c.Methods {
		method.Version = 0
		if err := t.PutMethod(method); err != nil {
			return t, err
		}
	}
	for _, e := range c.Enforcements {
		e.Version = 0
		if err := t.PutEnforcementWithin(e, bounds); err != nil {
			return t, err
		}
	}
	return t, nil
}

// OpenNamespace ends the return of a namespace. The lock that it had before its deletion stays.
type OpenNamespace struct {
	ID namespace.ID `cbor:"1,keyasint"`
}

func (*OpenNamespace) Kind() core.Kind                      { return KindOpenNamespace }
func (*OpenNamespace) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (*OpenNamespace) Needs() core.Requirement              { return needsNamespaces }

// Conflicts reports that the namespace is not returning.
func (c *OpenNamespace) Conflicts(m *core.Machine) bool {
	n := m.Namespaces.Table.Get(c.ID)
	return n == nil || !n.Returning
}

func (c *OpenNamespace) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	n := *m.Namespaces.Table.Get(c.ID)
	n.Returning = false
	return m.PutNamespace(n, causeReturned)
}
