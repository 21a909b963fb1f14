package recovery

import (
	"crypto/sha256"

	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
)

// StageContent adds a bounded part to the stage of a mount. The digests form a chain, so a later proposer
// with the same content continues where an earlier one has stopped, and two contents never mix.
type StageContent struct {
	Caller   core.Caller `cbor:"1,keyasint"`
	Mount    string      `cbor:"2,keyasint"` // UUID
	Accessor string      `cbor:"3,keyasint"`
	Previous Digest      `cbor:"4,keyasint,omitzero"` // zero starts the stage anew
	Digest   Digest      `cbor:"5,keyasint"`

	Entries      []core.StorageRow   `cbor:"6,keyasint,omitempty"` // only keys and values
	Secrets      []kvstore.SecretRow `cbor:"7,keyasint,omitempty"`
	Certificates []certificate.Row   `cbor:"8,keyasint,omitempty"` // not tied and not revoked
}

func (*StageContent) Kind() core.Kind                      { return KindStageContent }
func (*StageContent) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *StageContent) Sender() core.Caller                { return c.Caller }
func (*StageContent) Traits() core.Traits                  { return core.Traits{Uncharged: true} }
func (*StageContent) Needs() core.Requirement              { return needsUndo }
func (*StageContent) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }

func (c *StageContent) Conflicts(m *core.Machine) bool {
	return c.Previous != Digest{} && !stagesOf(m).has(c.Mount, c.Previous) ||
		len(c.Certificates) > 0 && isEnabled(m, c.Mount)
}

func (c *StageContent) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	stages := stagesOf(m)
	s, exists := ordered.Get(stages.byMount, c.Mount)
	if c.Previous == (Digest{}) {
		s = stage{}
	}
	switch {
	case !c.addTo(&s, x.Index) || !validCertificates(m, c.Certificates, c.Mount):
		return core.Refuse(core.Invalid, refusal.InvalidRecovery)
	case isEnding(m, c.Mount):
		return core.Refuse(core.Unavailable, refusal.MountStillEnding)
	case !exists && ordered.Len(stages.byMount) >= maxStages:
		return core.Refuse(core.Unavailable, refusal.TooManyStages, maxStages)
	}
	s.stageRow = stageRow{c.Mount, c.Accessor, c.Digest, x.At.Add(StageLifetime)}
	stages.put(s)
	for _, r := range c.Certificates {
		leases.CertificatesOf(m).Table.AddHidden(r)
	}
	if m.MemoryFull() { // the stage would block the writes of all clients until its deadline
		stages.abandon(m, s)
		return core.Refuse(core.TooMany, refusal.StageExceedsBudget)
	}
	return core.Result{}
}

// addTo adds the entries and secrets, and reports whether they are valid.
func (c *StageContent) addTo(s *stage, version uint64) (ok bool) {
	s.secrets, ok = kvstore.AddRows(s.secrets, c.Secrets)
	for _, e := range c.Entries {
		s.entries = s.entries.Put(e.Key, storage.Entry{Value: e.Value, Version: version})
		ok = ok && storage.CheckKey(e.Key) == nil
	}
	return ok
}

// isEnding reports whether a disabled mount still has leases or certificates to revoke.
func isEnding(m *core.Machine, uuid string) bool {
	_, hasLeases := ordered.Get(m.Mounts.Disabled, uuid)
	return hasLeases || leases.CertificatesOf(m).Table.IsSweeping(uuid)
}

// stageSteps returns the commands that the present state still needs until the stage of a mount has the
// content, and the digest of all of it.
func stageSteps(
	present *core.Machine, caller core.Caller, mt *mount.Mount, entries storage.Store, secrets kv.Table,
	certificates []certificate.Row,
) (steps []core.Command, digest Digest) {
	var parts batches[StageContent]
	parts.withRoom(0) // an empty mount needs a stage too
	for key, e := range entries.All {
		c := parts.withRoom(RecoveredSize(len(key)+len(e.Value), 1))
		c.Entries = append(c.Entries, core.StorageRow{Key: key, Value: e.Value})
	}
	for r := range secrets.Rows {
		c := parts.withRoom(sizeOfRow(r))
		c.Secrets = append(c.Secrets, kvstore.NewSecretRow("", r))
	}
	for _, r := range certificates {
		c := parts.withRoom(sizeOfCertificate(&r))
		c.Certificates = append(c.Certificates, r)
	}
	for _, c := range parts.all {
		c.Mount, c.Accessor, c.Previous = mt.UUID, mt.Accessor, digest
		_, body, _ := present.Registry.EncodeCommand(c) // the proposal reports a failure
		digest = sha256.Sum256(body)
		c.Caller, c.Digest = caller, digest
		if steps = append(steps, c); stagesOf(present).has(mt.UUID, digest) {
			steps = nil
		}
	}
	return steps, digest
}
