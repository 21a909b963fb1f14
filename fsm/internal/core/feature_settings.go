package core

import (
	"bytes"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/setting"
)

// settingTable holds the configuration of built-in features. A copy is immutable.
type settingTable struct{ setting.Table }

// Settings returns the configuration of built-in features.
func (m *Machine) Settings() setting.Table { return m.settings.Table }

func (t *settingTable) put(md *Metadata, e setting.Entry) (err error) {
	with := Bound(md, t.WithinEarlierBounds, t.With)
	t.Table, err = with(e)
	return err
}

func (t *settingTable) restore(e setting.Entry) (err error) {
	t.Table, err = t.With(e)
	return err
}

// PutSetting writes a setting, or deletes it if the value is empty. The result is Stale if one of
// Reads has changed.
type PutSetting struct {
	Caller Caller         `cbor:"1,keyasint,omitzero"`
	Entry  setting.Entry  `cbor:"2,keyasint"`
	Reads  []setting.Read `cbor:"3,keyasint,omitempty"`
}

func (*PutSetting) Kind() Kind       { return KindPutSetting }
func (*PutSetting) Scoped()          {}
func (c *PutSetting) Sender() Caller { return c.Caller }

func (*PutSetting) Needs() Requirement { return Since(FilterVersion, refusal.SettingUnsupported) }

func (c *PutSetting) Conflicts(m *Machine) bool {
	return slices.ContainsFunc(c.Reads, func(r setting.Read) bool { return m.settings.Read(r.Key) != r })
}

func (c *PutSetting) Growth(m *Machine) Growth {
	old, _ := m.settings.Get(c.Entry.Key)
	return replacing(len(old), len(c.Entry.Value))
}

func (c *PutSetting) Apply(m *Machine, _ *ApplyContext) Result {
	if err := m.settings.put(&m.Meta, c.Entry); err != nil {
		return RefuseFor(Invalid, err)
	}
	return Result{}
}

func (c *PutSetting) GoingBack(*Machine) Outcome {
	key := c.Entry.Key
	if len(c.Entry.Value) > 0 ||
		!slices.ContainsFunc(grantingSettings, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
		return RemovalsHold
	}
	return DeletionHolds(c, "setting "+key, func(m *Machine) bool { value, _ := m.settings.Get(key); return value != nil })
}

// grantingSettings has the prefixes of the settings that give access: gateways, the roles of
// identity tokens, and those of sign-in and consent.
var grantingSettings = []string{
	"gateway/", "oidc/role/", "oidc/provider/", "oidc/client/", "oidc/assignment/", "oauth2/resource/",
}

// Check has nothing to do: setting.Table.With validates each entry.
func (*settingTable) Check(*Machine) error { return nil }

func (t *settingTable) Memory() []MemoryCount {
	return CountedAs("settings", func() int { return t.Footprint() })
}

func (*settingTable) BelongsTo() Side { return Data }
func (*settingTable) Scoped()         {}

// Merge keeps the present switches, and the present signing keys if they stay usable. The private keys
// are sealed, so they are useless without the present data keys.
func (t *settingTable) Merge(mg *RestoreMerge) {
	t.keepSwitches(mg)
	m, now := mg.Restored, mg.Present
	if mg.KeepsProtections() && m.Meta.Cluster.Salt == now.Meta.Cluster.Salt && m.Keys.Ring.Includes(now.Keys.Ring) {
		t.keepSigningKeys(&m.Meta, now.settings.Table, &mg.Kept)
	}
}

// keepSigningKeys replaces the snapshot's keys of identity tokens with the present ones, so that a
// key pair that was rotated away or deleted never signs or verifies again.
func (t *settingTable) keepSigningKeys(md *Metadata, now setting.Table, kept *RestoreChanges) {
	saved := t.Table
	for name := range saved.Below(setting.SigningKeyPrefix) {
		key := setting.SigningKeyPrefix + name
		t.Table, _ = t.With(setting.Entry{Key: key}) // a deletion cannot fail
		if present, _ := now.Get(key); present == nil {
			kept.Add(changeOfSigningKey, RestoreOmits, name)
		}
	}
	for name, value := range now.Below(setting.SigningKeyPrefix) {
		key := setting.SigningKeyPrefix + name
		old, _ := saved.Get(key)
		// A full table leaves the key out, and DescribeRestore reports that.
		if t.put(md, setting.Entry{Key: key, Value: value}) == nil && !bytes.Equal(old, value) {
			kept.Add(changeOfSigningKey, RestoreKeeps, name)
		}
	}
}

// RowSetting is the kind of the snapshot rows of the settings.
const RowSetting RowKind = 165

func (t *settingTable) RowTypes(*Restorer) []RowType {
	return []RowType{NewRowType(RowSetting, "settings", t.restore)}
}

func (t *settingTable) Freeze(*Machine) FrozenArea { return *t }
func (t settingTable) Portable() FrozenArea        { return t }

func (t settingTable) Rows() []RowSet {
	return []RowSet{RowsFrom(RowSetting, func(yield func(setting.Entry) bool) {
		t.Below("")(func(key string, value []byte) bool { return yield(setting.Entry{Key: key, Value: value}) })
	})}
}

func (t settingTable) Compare(c *RestoreComparison) {
	present := FrozenOf[settingTable](c.Present)
	split := func(table setting.Table) (keys, others []setting.Entry) {
		for key, value := range table.Below("") {
			if name, isKey := strings.CutPrefix(key, setting.SigningKeyPrefix); isKey {
				keys = append(keys, setting.Entry{Key: name, Value: value})
			} else {
				others = append(others, setting.Entry{Key: key, Value: value})
			}
		}
		return keys, others
	}
	describe := func(e setting.Entry) (string, []byte) { return e.Key, e.Value }
	restoredKeys, restoredOthers := split(t.Table)
	presentKeys, presentOthers := split(present.Table)
	CompareByName(&c.Changes, changeOfSigningKey, restoredKeys, presentKeys, describe)
	CompareByName(&c.Changes, "setting", restoredOthers, presentOthers, describe)
}
