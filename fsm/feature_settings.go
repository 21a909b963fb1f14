package fsm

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

func (t *settingTable) put(e setting.Entry) (err error) {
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
func (c *PutSetting) caller() Caller { return c.Caller }

func (*PutSetting) needs() requirement { return requirement{FilterVersion, refusal.SettingUnsupported} }

func (c *PutSetting) conflicts(m *Machine) bool {
	return slices.ContainsFunc(c.Reads, func(r setting.Read) bool { return m.settings.Read(r.Key) != r })
}

func (c *PutSetting) growth(m *Machine) growth {
	old, _ := m.settings.Get(c.Entry.Key)
	return replacing(len(old), len(c.Entry.Value))
}

func (c *PutSetting) apply(m *Machine, _ *applyContext) Result {
	if err := m.settings.put(c.Entry); err != nil {
		return refuseFor(Invalid, err)
	}
	return Result{}
}

// check has nothing to do: put enforces the bounds, also for the rows of a snapshot.
func (*settingTable) check(*Machine) error { return nil }

func (t *settingTable) memory() []memoryCount {
	return []memoryCount{{"settings", func() int { return t.Footprint() }}}
}

// merge keeps the present switches, and the present signing keys if they stay usable. The private keys
// are sealed, so they are useless without the present data keys.
func (t *settingTable) merge(mg *restoreMerge) {
	t.keepSwitches(mg)
	m, now := mg.restored, mg.present
	if mg.keepsProtections() && m.meta.cluster.Salt == now.meta.cluster.Salt && m.keys.ring.Includes(now.keys.ring) {
		t.keepSigningKeys(now.settings.Table, &mg.kept)
	}
}

// keepSigningKeys replaces the snapshot's keys of identity tokens with the present ones, so that a
// key pair that was rotated away or deleted never signs or verifies again.
func (t *settingTable) keepSigningKeys(now setting.Table, kept *restoreChanges) {
	saved := t.Table
	for name := range saved.Below(setting.SigningKeyPrefix) {
		key := setting.SigningKeyPrefix + name
		t.Table, _ = t.With(setting.Entry{Key: key}) // a deletion cannot fail
		if present, _ := now.Get(key); present == nil {
			kept.add(changeOfSigningKey, RestoreOmits, name)
		}
	}
	for name, value := range now.Below(setting.SigningKeyPrefix) {
		key := setting.SigningKeyPrefix + name
		old, _ := saved.Get(key)
		// A full table leaves the key out, and DescribeRestore reports that.
		if t.put(setting.Entry{Key: key, Value: value}) == nil && !bytes.Equal(old, value) {
			kept.add(changeOfSigningKey, RestoreKeeps, name)
		}
	}
}

// RowSetting is the kind of the snapshot rows of the settings.
const RowSetting RowKind = 165

func (t *settingTable) rowTypes(*Restorer) []rowType {
	return []rowType{{RowSetting, "settings", decoding(t.put)}}
}

func (t *settingTable) freeze(*Machine) frozenArea { return *t }
func (t settingTable) portable() frozenArea        { return t }

func (t settingTable) rows() []rowSet {
	return []rowSet{rowsFrom(RowSetting, func(yield func(setting.Entry) bool) {
		t.Below("")(func(key string, value []byte) bool { return yield(setting.Entry{Key: key, Value: value}) })
	})}
}

func (t settingTable) compare(c *restoreComparison) {
	present := frozenOf[settingTable](c.present)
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
	compareByName(&c.changes, changeOfSigningKey, restoredKeys, presentKeys, describe)
	compareByName(&c.changes, "setting", restoredOthers, presentOthers, describe)
}
