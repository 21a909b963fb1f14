package recovery

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
)

// RecoverPolicy is a PutPolicy that overwrites only the policy that its proposer has seen. That takes
// the place of a check-and-set, so only Caller and Policy count.
type RecoverPolicy core.PutPolicy

func (*RecoverPolicy) Kind() core.Kind                      { return KindRecoverPolicy }
func (*RecoverPolicy) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }
func (c *RecoverPolicy) Sender() core.Caller                { return c.Caller }
func (*RecoverPolicy) Needs() core.Requirement              { return core.RecoveryRequirement }
func (c *RecoverPolicy) Growth(m *core.Machine) core.Growth { return (*core.PutPolicy)(c).Growth(m) }

func (c *RecoverPolicy) Stale(m *core.Machine, epoch uint64) bool {
	return m.Rules.Changes.Since(core.PolicyKey(c.Policy.Name), epoch)
}

func (c *RecoverPolicy) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	return m.StorePolicy(c.Policy)
}

// RecoverMount is ReturnMount for the cluster versions without stages. It carries all of the content, and
// no quotas.
type RecoverMount struct {
	Enable       core.EnableMount    `cbor:"1,keyasint"`
	Entries      []core.StorageRow   `cbor:"2,keyasint,omitempty"` // only keys and values
	Settings     kv.Settings         `cbor:"3,keyasint,omitzero"`
	Secrets      []kvstore.SecretRow `cbor:"4,keyasint,omitempty"`
	Certificates []certificate.Row   `cbor:"5,keyasint,omitempty"` // not tied and not revoked
	// GroupAliases give the external groups their aliases back, and with them their denies and their MFA.
	GroupAliases []identity.GroupAliasChange `cbor:"6,keyasint,omitempty"`
}

func (*RecoverMount) Kind() core.Kind                      { return KindRecoverMount }
func (*RecoverMount) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }
func (c *RecoverMount) Sender() core.Caller                { return c.Enable.Caller }
func (*RecoverMount) Needs() core.Requirement              { return core.RecoveryRequirement }
func (*RecoverMount) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }

// Conflicts reports a group that can no longer take its alias.
func (c *RecoverMount) Conflicts(m *core.Machine) bool {
	return slices.ContainsFunc(c.GroupAliases, func(a identity.GroupAliasChange) bool {
		g := m.Identities().Group(a.Group)
		return g == nil || g.Alias != nil
	})
}

func (c *RecoverMount) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	uuid, certificates := c.Enable.Mount.UUID, &leases.CertificatesOf(m).Table
	t, ok := kvstore.TableOfRows(c.Secrets)
	var s storage.Store
	for _, e := range c.Entries {
		s, ok = s.Put(e.Key, storage.Entry{Value: e.Value, Version: x.Index}), ok && storage.CheckKey(e.Key) == nil
	}
	_, hasLeases := ordered.Get(m.Mounts.Disabled, uuid)
	switch wasRemoved := certificates.IsRemoved(uuid); {
	case !ok || !validCertificates(m, c.Certificates, uuid):
		return core.Refuse(core.Invalid, refusal.InvalidRecovery)
	case hasLeases || wasRemoved && certificates.Pending():
		return core.Refuse(core.Unavailable, refusal.MountStillEnding)
	}
	if r := c.Enable.Check(m); r.Code != 0 {
		return r
	}
	t.Config = c.Settings
	installContent(m, x, uuid, s, t)
	addCertificates(m, c.Certificates)
	// None is refused: conflicts has checked the groups, and a disabled mount has no other aliases.
	for i := range c.GroupAliases {
		_ = m.Entities.Store.PutGroupAlias(&c.GroupAliases[i], m.Entities.NextStamp())
	}
	return c.Enable.Add(m)
}
