package fsm

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/ordered"
)

// SecretsVersion is the cluster version from which KV mounts exist, and from which only the memory
// budget bounds the storage of a mount.
const SecretsVersion = 5

// SecretsMountType is the type of the mounts of both KV versions.
const SecretsMountType = "kv"

// Secrets holds the content of the KV mounts.
type Secrets struct {
	tables ordered.Tree[kv.Table] // by the UUID of the mount, without empty ones
	// restored collects the rows of a snapshot until link.
	restored ordered.Tree[*kv.Builder]
}

// Secrets returns the content of the KV mounts.
func (m *Machine) Secrets() *Secrets { return &m.secrets }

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

func (s *Secrets) setTable(uuid string, t kv.Table) {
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
	putCounted(&s.tables, uuid, t, tableFootprint)
}

// tableBytes is the estimated memory of a table without its rows.
const tableBytes = 256

func tableFootprint(t kv.Table) int { return tableBytes + t.Usage().Memory }

func (s *Secrets) memory() []memoryCount {
	return []memoryCount{{"secrets", func() int { return ordered.Weight(s.tables) }}}
}

// check verifies the tables, and that each belongs to a mount.
func (s *Secrets) check(m *Machine) error {
	mounted := m.mounts.uuids()
	for uuid, t := range ordered.All(s.tables) {
		if !mounted[uuid] || t.Empty() {
			return fmt.Errorf("secrets of mount %q: mounted %v, empty %v", uuid, mounted[uuid], t.Empty())
		}
		if err := t.Check(); err != nil {
			return fmt.Errorf("secrets of mount %q: %w", uuid, err)
		}
	}
	return checkCounted("secrets", s.tables, tableFootprint)
}

// merge keeps the secrets of the snapshot.
func (*Secrets) merge(*restoreMerge) {}

// The kinds of the snapshot rows of KV mounts.
const (
	RowSecretsConfig RowKind = 201
	RowSecret        RowKind = 202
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

func (s *Secrets) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowSecretsConfig, "kv_configs", decoding(func(row SecretsConfigRow) error {
			s.builder(row.Mount).Config = row.Settings
			return nil
		})},
		{RowSecret, "secrets_and_versions", decoding(func(row SecretRow) error {
			return s.builder(row.Mount).Add(kv.Row{
				Key: string(row.Key), Header: string(row.Header), Payload: string(row.Payload),
			})
		})},
	}
}

func (s *Secrets) builder(uuid string) *kv.Builder {
	if _, ok := ordered.Get(s.restored, uuid); !ok {
		s.restored = ordered.Put(s.restored, uuid, new(kv.Builder), 0)
	}
	return ordered.At(s.restored, uuid)
}

func (s *Secrets) link(*Restorer) error {
	for uuid, b := range ordered.All(s.restored) {
		s.setTable(uuid, b.Table())
	}
	s.restored = ordered.Tree[*kv.Builder]{}
	return nil
}

// frozenSecrets is an immutable copy of Secrets.
type frozenSecrets struct{ tables ordered.Tree[kv.Table] }

func (s *Secrets) freeze(*Machine) frozenArea { return frozenSecrets{s.tables} }
func (f frozenSecrets) portable() frozenArea  { return f }

func (f frozenSecrets) rows() []rowSet {
	return []rowSet{rowsFrom(RowSecretsConfig, f.configs), rowsFrom(RowSecret, f.secretRows)}
}

func (f frozenSecrets) configs(yield func(SecretsConfigRow) bool) {
	ordered.From(f.tables, "", func(uuid string, t kv.Table) bool {
		return t.Config == kv.Settings{} || yield(SecretsConfigRow{uuid, t.Config})
	})
}

func (f frozenSecrets) secretRows(yield func(SecretRow) bool) {
	for uuid, t := range ordered.All(f.tables) {
		for r := range t.Rows {
			if !yield(SecretRow{uuid, []byte(r.Key), []byte(r.Header), []byte(r.Payload)}) {
				return
			}
		}
	}
}

// compare compares the secrets of the mounts that both states have.
func (f frozenSecrets) compare(c *restoreComparison) {
	presentPaths := map[string]string{}
	for mt := range c.present.Mounts {
		presentPaths[mt.UUID] = mt.Path
	}
	for mt := range c.restored.Mounts {
		if presentPaths[mt.UUID] == "" {
			continue
		}
		restored, present := ordered.At(f.tables, mt.UUID), ordered.At(frozenOf[frozenSecrets](c.present).tables, mt.UUID)
		if restored.Config != present.Config {
			c.changes.add("kv/config", RestoreReverts, mt.Path+"config")
		}
		restored.Differences(present, func(name string, inRestored, inPresent bool) {
			c.changes.add("kv/secret", effectOf(inRestored, inPresent), mt.Path+name)
		})
	}
}
