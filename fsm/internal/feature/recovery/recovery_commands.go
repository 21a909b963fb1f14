package recovery

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
)

// These commands bring one object back from an earlier state. They carry its content, because only
// their proposer has read the archive. A role needs no command of its own.

// MaxRecoveredBytes bounds the RecoveredSize of one such command, unless it has only one value.
const MaxRecoveredBytes = kv.MaxValue + 128<<10

// RecoveredSize weighs the content of a command. A row causes work regardless of its length.
func RecoveredSize(bytes, rows int) int { return bytes + 512*rows }

// The numbers of rows for which the more expensive items of a command count.
const (
	RowsPerRecoveredWrite       = 4
	rowsPerRecoveredCertificate = 2
	rowsPerRecoveredGroupAlias  = 2
)

// RecoverPolicy is a PutPolicy that overwrites only the policy that its proposer has seen.
type RecoverPolicy core.PutPolicy

func (*RecoverPolicy) Kind() core.Kind                      { return KindRecoverPolicy }
func (*RecoverPolicy) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }
func (c *RecoverPolicy) Sender() core.Caller                { return c.Caller }
func (*RecoverPolicy) Needs() core.Requirement              { return core.RecoveryRequirement }
func (c *RecoverPolicy) Growth(m *core.Machine) core.Growth { return (*core.PutPolicy)(c).Growth(m) }

func (c *RecoverPolicy) Stale(m *core.Machine, epoch uint64) bool {
	return m.Rules.Changes.Since(core.PolicyKey(c.Policy.Name), epoch)
}

func (c *RecoverPolicy) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return (*core.PutPolicy)(c).Apply(m, x)
}

// RecoverMount enables a disabled mount again, with its content. It keeps its UUID and its accessor, to
// which encrypted values and the aliases of entities are tied. Its tokens and leases stay revoked.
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

// disabledMount is what a recovery takes from the end of a mount instead of the moment. The holders of
// later certificates still have them, and the groups are those of the present.
type disabledMount struct {
	certificates certificate.View
	groups       []*identity.Group
}

func beforeDisabling(m *core.Machine, mt *mount.Mount) disabledMount {
	return disabledMount{leases.CertificatesOf(m).Table.View, m.Identities().GroupsOfMount(mt.Accessor)}
}

// rewind has the mounts that RewindForRecovery has kept, by UUID.
type rewind struct {
	restore.Part
	disabledMounts ordered.Tree[disabledMount]
}

// noteDisabling implements Hooks.BeforeLaterCommand.
func noteDisabling(p core.Past, c core.Command) {
	rw := restore.PartOf[rewind](p)
	if c, disables := c.(*core.DisableMount); disables && rw.Config.Mode == restore.RewindForRecovery {
		mt, _ := rw.History.Mounts.Get(c.Path)
		rw.disabledMounts = ordered.Put(rw.disabledMounts, mt.UUID, beforeDisabling(rw.History, &mt), 0)
	}
}

// MountRecovery returns the command that brings back a mount of Rewind.Result. Its group aliases lack
// their keys. It returns false if the mount exceeds MaxRecoveredBytes.
func MountRecovery(rw *restore.Rewind, mt mount.Mount) (*RecoverMount, bool) {
	s, t := ordered.At(rw.Past.Mounts.Stores, mt.UUID), kvstore.Of(rw.Past).Table(mt.UUID)
	size := RecoveredSize(s.Bytes()+t.Usage().Memory, s.Len()+t.Usage().Secrets+t.Usage().Versions)
	if size > MaxRecoveredBytes {
		return nil, false
	}
	c := &RecoverMount{Enable: core.EnableMount{Mount: mt}, Settings: t.Config, Secrets: kvstore.RowsOfTable(t)}
	s.Walk("", func(key string, e storage.Entry) bool {
		c.Entries = append(c.Entries, core.StorageRow{Key: key, Value: e.Value})
		return true
	})
	last, disabled := ordered.Get(restore.PartOf[rewind](rw).disabledMounts, mt.UUID)
	if !disabled {
		last = beforeDisabling(rw.Past, &mt)
	}
	for _, g := range last.groups {
		c.GroupAliases = append(c.GroupAliases, identity.GroupAliasChange{
			ID: g.Alias.ID, Create: true, Mount: mt.Accessor, Name: g.Alias.Name, Group: g.ID,
		})
		size += RecoveredSize(len(g.Alias.Name), rowsPerRecoveredGroupAlias)
	}
	view := last.certificates
	for r := range view.Records {
		if r.Mount() == mt.UUID && r.Holder() == 0 && view.Listed(r) == 0 {
			row := r.Row()
			c.Certificates = append(c.Certificates, row)
			size += RecoveredSize(len(row.Bytes), rowsPerRecoveredCertificate)
		}
	}
	return c, size <= MaxRecoveredBytes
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
	case !ok || slices.ContainsFunc(c.Certificates, func(r certificate.Row) bool {
		return !r.Valid() || r.Mount != uuid || r.Holder != 0
	}):
		return core.Refuse(core.Invalid, refusal.InvalidRecovery)
	case hasLeases || wasRemoved && certificates.Pending():
		return core.Refuse(core.Unavailable, refusal.MountStillEnding)
	}
	if r := c.Enable.Check(m); r.Code != 0 {
		return r
	}
	certificates.KeepMount(uuid)
	for _, r := range c.Certificates {
		if certificates.Find(r.ID()) == nil {
			certificates.Add(r)
		}
	}
	certificates.SetEndedIssuers(slices.DeleteFunc(certificates.EndedIssuers(), func(e certificate.EndedIssuer) bool {
		if e.Mount == uuid {
			s = s.Put(e.Key, storage.Entry{Value: e.Value, Version: x.Index})
		}
		return e.Mount == uuid
	}))
	t.Config = c.Settings
	m.Mounts.SetStorage(uuid, s)
	kvstore.Of(m).SetTable(uuid, t)
	// None is refused: conflicts has checked the groups, and a disabled mount has no other aliases.
	for i := range c.GroupAliases {
		_ = m.Entities.Store.PutGroupAlias(&c.GroupAliases[i], m.Entities.NextStamp())
	}
	return c.Enable.Add(m)
}
