package recovery

import (
	"crypto/sha256"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
)

// ReturnEntries is a transaction that puts an object of an engine back into its enabled mount.
type ReturnEntries struct {
	Step core.Transact `cbor:"1,keyasint"` // without a login or a renewal
	// Stage has further entries, if they exceed one command. Step reads all of their keys.
	Stage Digest `cbor:"2,keyasint,omitzero"`
	// Owners are the entries to which those of Step belong, such as the role of secret IDs.
	Owners  []EntryDigest     `cbor:"3,keyasint,omitempty"`
	Issuers []certificate.Row `cbor:"4,keyasint,omitempty"`
}

// EntryDigest names the value of an entry whose version the proposer cannot know yet.
type EntryDigest struct {
	Key   string            `cbor:"1,keyasint"`
	Value [sha256.Size]byte `cbor:"2,keyasint"`
}

func (*ReturnEntries) Kind() core.Kind                  { return KindReturnEntries }
func (c *ReturnEntries) Sender() core.Caller            { return c.Step.Caller }
func (*ReturnEntries) Needs() core.Requirement          { return needsUndo }
func (*ReturnEntries) Growth(*core.Machine) core.Growth { return core.OrdinaryGrowth }

func (c *ReturnEntries) Conflicts(m *core.Machine) bool {
	return c.Step.Conflicts(m) || c.Stage != Digest{} && !stagesOf(m).has(c.Step.UUID, c.Stage) ||
		slices.ContainsFunc(c.Owners, func(o EntryDigest) bool {
			e := m.Mounts.Storage(c.Step.UUID).Find(o.Key)
			return e.Version != 0 && sha256.Sum256(e.Value) != o.Value
		})
}

func (c *ReturnEntries) staged(m *core.Machine) storage.Store {
	if c.Stage == (Digest{}) {
		return storage.Store{}
	}
	return stagesOf(m).at(c.Step.UUID).entries
}

func (c *ReturnEntries) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	uuid, staged := c.Step.UUID, c.staged(m)
	s, err := c.Step.StorageAfterWrites(m.Mounts.Storage(uuid), &m.Meta)
	switch {
	case err != nil:
		return core.RefuseFor(core.Invalid, err)
	case staged.Len() > m.Meta.TransactItems() || !validCertificates(m, c.Issuers, uuid):
		return core.Refuse(core.Invalid, refusal.InvalidRecovery)
	case slices.ContainsFunc(c.Owners, func(o EntryDigest) bool { return s.Find(o.Key).Version == 0 }):
		return core.Refuse(core.Conflict, refusal.OwnerNotReturned)
	case staged.Len() > 0:
		stagesOf(m).remove(uuid)
	}
	for key, e := range staged.All {
		s = s.Put(key, storage.Entry{Value: e.Value, Version: x.Index})
	}
	m.Mounts.SetStorage(uuid, s)
	addCertificates(m, c.Issuers)
	m.Revived()
	return core.Result{}
}

// GoingBack treats the command as a transaction that creates the object again. Each staged entry is one
// of its own, because a transaction has a bound.
func (c *ReturnEntries) GoingBack(m *core.Machine) core.Outcome {
	before, staged := m.Mounts.Storage(c.Step.UUID), c.staged(m)
	return core.Repeated.By(func(p core.Past) {
		t := c.Step
		p.KeepWrites(&t, before, false)
		for key, e := range staged.All {
			t.Writes = []core.Write{{Kind: core.WritePut, Key: key, Value: e.Value}}
			p.KeepWrites(&t, before, false)
		}
	})
}

func addCertificates(m *core.Machine, rows []certificate.Row) {
	for _, r := range rows {
		if t := &leases.CertificatesOf(m).Table; t.Find(r.ID()) == nil {
			t.Add(r)
		}
	}
}
