package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// These commands bring one object back from an earlier state. They carry its content, because only
// their proposer has read the archive. A role needs no command of its own.

// RecoveryVersion is the cluster version from which these commands are accepted.
const RecoveryVersion = 7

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

var recoveryRequirement = requirement{RecoveryVersion, refusal.RecoveryUnsupported}

// RecoverPolicy is a PutPolicy that overwrites only the policy that its proposer has seen.
type RecoverPolicy PutPolicy

func (*RecoverPolicy) Kind() Kind                 { return KindRecoverPolicy }
func (c *RecoverPolicy) caller() Caller           { return c.Caller }
func (*RecoverPolicy) needs() requirement         { return recoveryRequirement }
func (c *RecoverPolicy) growth(m *Machine) growth { return (*PutPolicy)(c).growth(m) }

func (c *RecoverPolicy) stale(m *Machine, epoch uint64) bool {
	return m.rules.changes.Since(policyKey(c.Policy.Name), epoch)
}

func (c *RecoverPolicy) apply(m *Machine, x *applyContext) Result { return (*PutPolicy)(c).apply(m, x) }

// RecoverSecrets adds missing secrets with their history, and new versions of existing ones, in one step.
type RecoverSecrets struct {
	// Copy takes its secrets from Rows. Its From has only a name.
	Copy   CopySecrets   `cbor:"1,keyasint"`
	Rows   []SecretRow   `cbor:"2,keyasint,omitempty"`
	Writes []WriteSecret `cbor:"3,keyasint,omitempty"` // in the mount of Copy.To
}

func (*RecoverSecrets) Kind() Kind             { return KindRecoverSecrets }
func (c *RecoverSecrets) caller() Caller       { return c.Copy.Caller }
func (c *RecoverSecrets) traits() traits       { return traits{extra: c.Copy.Extra} }
func (*RecoverSecrets) needs() requirement     { return recoveryRequirement }
func (*RecoverSecrets) growth(*Machine) growth { return ordinaryGrowth }

func (c *RecoverSecrets) conflicts(m *Machine) bool {
	return c.Copy.To.mountChanged(m, c.Copy.Caller) ||
		slices.ContainsFunc(c.Writes, func(w WriteSecret) bool { return w.conflicts(m) })
}

func (c *RecoverSecrets) apply(m *Machine, _ *applyContext) Result {
	source, ok := tableOfRows(c.Rows)
	if !ok {
		return refuse(Invalid, refusal.InvalidRecovery)
	}
	r := c.Copy.To.updateTable(m, func(t kv.Table, now token.Instant) (kv.Table, Result) {
		r := c.Copy.checkDestination(source, t)
		if r.Code != 0 {
			return t, r
		}
		if t, ok = c.Copy.copyInto(t, source, now); !ok {
			return t, refuse(Invalid, refusal.UnboundSecret)
		}
		for i := range c.Writes {
			if t, r = c.Writes[i].write(t, now); r.Code != 0 {
				return t, r
			}
		}
		return t, Result{}
	})
	if r.Code == 0 {
		m.noteArrival(c.Copy.To)
	}
	return r
}

// RowsOfTable returns the secrets of a table for RecoverSecrets and RecoverMount.
func RowsOfTable(t kv.Table) (rows []SecretRow) {
	for r := range t.Rows {
		rows = append(rows, SecretRow{Key: []byte(r.Key), Header: []byte(r.Header), Payload: []byte(r.Payload)})
	}
	return rows
}

// tableOfRows is the inverse of RowsOfTable. It returns false for rows that no table has.
func tableOfRows(rows []SecretRow) (kv.Table, bool) {
	var b kv.Builder
	for _, r := range rows {
		if b.Add(kv.Row{Key: string(r.Key), Header: string(r.Header), Payload: string(r.Payload)}) != nil {
			return kv.Table{}, false
		}
	}
	t := b.Table()
	return t, t.Check() == nil
}

// RecoverMount enables a disabled mount again, with its content. It keeps its UUID and its accessor, to
// which encrypted values and the aliases of entities are tied. Its tokens and leases stay revoked.
type RecoverMount struct {
	Enable       EnableMount       `cbor:"1,keyasint"`
	Entries      []StorageRow      `cbor:"2,keyasint,omitempty"` // only keys and values
	Settings     kv.Settings       `cbor:"3,keyasint,omitzero"`
	Secrets      []SecretRow       `cbor:"4,keyasint,omitempty"`
	Certificates []certificate.Row `cbor:"5,keyasint,omitempty"` // not tied and not revoked
	// GroupAliases give the external groups their aliases back, and with them their denies and their MFA.
	GroupAliases []identity.GroupAliasChange `cbor:"6,keyasint,omitempty"`
}

func (*RecoverMount) Kind() Kind             { return KindRecoverMount }
func (c *RecoverMount) caller() Caller       { return c.Enable.Caller }
func (*RecoverMount) needs() requirement     { return recoveryRequirement }
func (*RecoverMount) growth(*Machine) growth { return ordinaryGrowth }

// conflicts reports a group that can no longer take its alias.
func (c *RecoverMount) conflicts(m *Machine) bool {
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

func (m *Machine) beforeDisabling(mt *mount.Mount) disabledMount {
	return disabledMount{m.certificates.table.View, m.Identities().GroupsOfMount(mt.Accessor)}
}

// MountRecovery returns the command that brings back a mount of Rewind.Past. Its group aliases lack
// their keys. It returns false if the mount exceeds MaxRecoveredBytes.
func (rw *Rewind) MountRecovery(mt mount.Mount) (*RecoverMount, bool) {
	s, t := ordered.At(rw.past.mounts.stores, mt.UUID), rw.past.secrets.Table(mt.UUID)
	size := RecoveredSize(s.Bytes()+t.Usage().Memory, s.Len()+t.Usage().Secrets+t.Usage().Versions)
	if size > MaxRecoveredBytes {
		return nil, false
	}
	c := &RecoverMount{Enable: EnableMount{Mount: mt}, Settings: t.Config, Secrets: RowsOfTable(t)}
	s.Walk("", func(key string, e storage.Entry) bool {
		c.Entries = append(c.Entries, StorageRow{Key: key, Value: e.Value})
		return true
	})
	last, disabled := rw.disabledMounts[mt.UUID]
	if !disabled {
		last = rw.past.beforeDisabling(&mt)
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

func (c *RecoverMount) apply(m *Machine, x *applyContext) Result {
	uuid, certificates := c.Enable.Mount.UUID, &m.certificates.table
	t, ok := tableOfRows(c.Secrets)
	var s storage.Store
	for _, e := range c.Entries {
		s, ok = s.Put(e.Key, storage.Entry{Value: e.Value, Version: x.index}), ok && storage.CheckKey(e.Key) == nil
	}
	_, hasLeases := ordered.Get(m.mounts.disabled, uuid)
	switch wasRemoved := certificates.IsRemoved(uuid); {
	case !ok || slices.ContainsFunc(c.Certificates, func(r certificate.Row) bool {
		return !r.Valid() || r.Mount != uuid || r.Holder != 0
	}):
		return refuse(Invalid, refusal.InvalidRecovery)
	case hasLeases || wasRemoved && certificates.Pending():
		return refuse(Unavailable, refusal.MountStillEnding)
	}
	if r := c.Enable.check(m); r.Code != 0 {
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
			s = s.Put(e.Key, storage.Entry{Value: e.Value, Version: x.index})
		}
		return e.Mount == uuid
	}))
	t.Config = c.Settings
	m.mounts.setStorage(uuid, s)
	m.secrets.setTable(uuid, t)
	// None is refused: conflicts has checked the groups, and a disabled mount has no other aliases.
	for i := range c.GroupAliases {
		_ = m.identities.store.PutGroupAlias(&c.GroupAliases[i], m.identities.nextStamp())
	}
	return c.Enable.add(m)
}
