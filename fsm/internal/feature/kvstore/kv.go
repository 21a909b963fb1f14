package kvstore

import (
	"fmt"
	"strings"
	"unsafe"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/ordered"
)

// Secrets holds the content of the KV mounts.
type Secrets struct {
	tables ordered.Tree[kv.Table] // by the UUID of the mount, without empty ones
	// restored collects the rows of a snapshot until link.
	restored ordered.Tree[*kv.Builder]
}

// Of returns the content of the KV mounts.
func Of(m *core.Machine) *Secrets { return core.AreaOf[*Secrets](m) }

// Table returns the secrets of a mount. They may be read without the machine's lock.
func (s *Secrets) Table(uuid string) kv.Table { return ordered.At(s.tables, uuid) }

// Usage returns the counts of all mounts together.
func (s *Secrets) Usage() (total kv.Usage) {
	for _, t := range ordered.All(s.tables) {
		total.Secrets += t.Usage().Secrets
		total.Versions += t.Usage().Versions
	}
	total.Memory = ordered.Weight(s.tables)
	return total
}

// SetTable replaces the secrets of a mount.
func (s *Secrets) SetTable(uuid string, t kv.Table) {
	if t.Empty() {
		s.tables = ordered.Delete(s.tables, uuid)
		return
	}
	// The map keeps the key of the last write, and the text of a command shares the memory of its entry.
	if stored, _, _ := ordered.Floor(s.tables, uuid); stored == uuid {
		uuid = stored
	} else {
		uuid = strings.Clone(uuid)
	}
	core.PutCounted(&s.tables, uuid, t, tableFootprint)
}

// tableBytes is the estimated memory of a table without its rows.
const tableBytes = 256

func tableFootprint(t kv.Table) int { return tableBytes + t.Usage().Memory }

func (s *Secrets) Memory() []core.MemoryCount {
	return core.CountedAs("secrets", func() int { return ordered.Weight(s.tables) })
}

func (s *Secrets) Account(a *core.Accounting) {
	core.FollowMounts(a, func() ordered.Tree[kv.Table] { return s.tables })
}

// Check verifies the tables, and that each belongs to a mount.
func (s *Secrets) Check(m *core.Machine) error {
	mounted := m.Mounts.UUIDs()
	for uuid, t := range ordered.All(s.tables) {
		if !mounted[uuid] || t.Empty() {
			return fmt.Errorf("secrets of mount %q: mounted %v, empty %v", uuid, mounted[uuid], t.Empty())
		}
		if err := t.Check(); err != nil {
			return fmt.Errorf("secrets of mount %q: %w", uuid, err)
		}
	}
	return core.CheckCounted("secrets", s.tables, tableFootprint)
}

// BelongsTo lets a restore take the secrets of the snapshot.
func (*Secrets) BelongsTo() core.Side { return core.Data }
func (*Secrets) Scoped()              {}

// The kinds of the snapshot rows of KV mounts.
const (
	RowSecretsConfig core.RowKind = 201
	RowSecret        core.RowKind = 202
)

// SecretsConfigRow holds the settings of a KV mount that has any.
type SecretsConfigRow struct {
	Mount    string      `cbor:"1,keyasint"` // UUID
	Settings kv.Settings `cbor:"2,keyasint"`
}

// SecretRow is a kv.Row: the metadata of a secret, or one of its versions.
type SecretRow struct {
	Mount   string `cbor:"1,keyasint"` // UUID
	Key     []byte `cbor:"2,keyasint"`
	Header  []byte `cbor:"3,keyasint"`
	Payload []byte `cbor:"4,keyasint,omitempty"`
}

// NewSecretRow returns the stored form of a row. Commands leave the UUID of its mount empty. The payload
// shares the memory of r and must not be modified: the steps of a recovery would otherwise copy a whole mount.
func NewSecretRow(uuid string, r kv.Row) SecretRow {
	payload := []byte{}
	if r.Payload != "" {
		payload = unsafe.Slice(unsafe.StringData(r.Payload), len(r.Payload))
	}
	return SecretRow{uuid, []byte(r.Key), []byte(r.Header), payload}
}

// Row is the inverse of NewSecretRow.
func (r SecretRow) Row() kv.Row {
	return kv.Row{Key: string(r.Key), Header: string(r.Header), Payload: string(r.Payload)}
}

func (s *Secrets) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowSecretsConfig, "kv_configs", func(row SecretsConfigRow) error {
			s.builder(row.Mount).Config = row.Settings
			return nil
		}),
		core.NewRowType(RowSecret, "secrets_and_versions", func(row SecretRow) error {
			return s.builder(row.Mount).Add(row.Row())
		}),
	}
}

func (s *Secrets) builder(uuid string) *kv.Builder {
	if _, ok := ordered.Get(s.restored, uuid); !ok {
		s.restored = ordered.Put(s.restored, uuid, new(kv.Builder), 0)
	}
	return ordered.At(s.restored, uuid)
}

func (s *Secrets) Link(*core.Restorer) error {
	for uuid, b := range ordered.All(s.restored) {
		s.SetTable(uuid, b.Table())
	}
	s.restored = ordered.Tree[*kv.Builder]{}
	return nil
}

// FrozenSecrets is an immutable copy of Secrets.
type FrozenSecrets struct{ tables ordered.Tree[kv.Table] }

func (s *Secrets) Freeze(*core.Machine) core.FrozenArea { return FrozenSecrets{s.tables} }
func (f FrozenSecrets) Portable() core.FrozenArea       { return f }

func (f FrozenSecrets) Rows() []core.RowSet {
	return []core.RowSet{core.RowsFrom(RowSecretsConfig, f.configs), core.RowsFrom(RowSecret, f.secretRows)}
}

func (f FrozenSecrets) configs(yield func(SecretsConfigRow) bool) {
	ordered.From(f.tables, "", func(uuid string, t kv.Table) bool {
		return t.Config == kv.Settings{} || yield(SecretsConfigRow{uuid, t.Config})
	})
}

func (f FrozenSecrets) secretRows(yield func(SecretRow) bool) {
	ordered.From(f.tables, "", func(uuid string, t kv.Table) bool { return YieldSecrets(uuid, t, yield) })
}

// YieldSecrets yields the rows of the secrets of one mount. It returns false if yield has.
func YieldSecrets(uuid string, t kv.Table, yield func(SecretRow) bool) bool {
	for r := range t.Rows {
		if !yield(NewSecretRow(uuid, r)) {
			return false
		}
	}
	return true
}

// Compare compares the secrets of the mounts that both states have.
func (f FrozenSecrets) Compare(c *core.RestoreComparison) {
	presentPaths := map[string]string{}
	for mt := range c.Present.Mounts {
		presentPaths[mt.UUID] = mt.Path
	}
	for mt := range c.Restored.Mounts {
		if presentPaths[mt.UUID] == "" {
			continue
		}
		restored, present := ordered.At(f.tables, mt.UUID), ordered.At(core.FrozenOf[FrozenSecrets](c.Present).tables, mt.UUID)
		if restored.Config != present.Config {
			c.Changes.Add("kv/config", core.RestoreReverts, mt.Path+"config")
		}
		restored.Differences(present, func(name string, inRestored, inPresent bool) {
			c.Changes.Add("kv/secret", core.EffectOf(inRestored, inPresent), mt.Path+name)
		})
	}
}
