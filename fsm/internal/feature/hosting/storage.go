package hosting

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// WritePluginStorage is one write of the process with that epoch. The proposer has encrypted the value.
type WritePluginStorage struct {
	Mount string     `cbor:"1,keyasint"` // UUID
	Epoch uint64     `cbor:"2,keyasint"`
	Write core.Write `cbor:"3,keyasint"`
}

func (*WritePluginStorage) Kind() core.Kind         { return KindWritePluginStorage }
func (*WritePluginStorage) Needs() core.Requirement { return requirement() }

func (c *WritePluginStorage) step() *core.Transact {
	return &core.Transact{UUID: c.Mount, Writes: []core.Write{c.Write}}
}

// Growth lets a plugin replace a password in a full cluster, as an engine can.
func (c *WritePluginStorage) Growth(m *core.Machine) core.Growth { return c.step().Growth(m) }

func (c *WritePluginStorage) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if !Holds(m, c.Mount, c.Epoch) {
		return core.Refuse(core.Conflict, refusal.PluginFenced)
	}
	return c.write(m)
}

func (c *WritePluginStorage) write(m *core.Machine) core.Result {
	after, err := c.step().StorageAfterWrites(m.Mounts.Storage(c.Mount), &m.Meta)
	if err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	m.Mounts.SetStorage(c.Mount, after)
	return core.Result{}
}

// GoingBack repeats every write, since any of them may hold the new password of another system. A mount that was
// disabled later thus returns with its last storage.
func (c *WritePluginStorage) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.Repeated, func(rw *restore.Part) {
		if _, exists := findMount(rw.Past, c.Mount); exists && !rw.Past.Mounts.RevertsStorageOf(c.Mount) {
			c.write(rw.Past)
		}
	})
}

// pluginMounts returns the enabled mounts of plugins, and then the disabled ones.
func pluginMounts(m *core.Machine) (all []mount.Mount) {
	for _, table := range []ordered.Tree[mount.Mount]{m.Mounts.Enabled, m.Mounts.Disabled} {
		for _, mt := range ordered.All(table) {
			if mt.Type == mount.PluginType {
				all = append(all, mt)
			}
		}
	}
	return all
}

// changeOfStorage is the kind of the mounts of plugins in the report of a restore.
const changeOfStorage = "plugin_storage"

// keepStorage gives the restored mounts their present storage, unless the operator has named them.
func keepStorage(mg *core.RestoreMerge) {
	present := map[string]bool{}
	for _, mt := range pluginMounts(mg.Present) {
		present[mt.UUID] = mg.SameCluster // the data keys of another cluster could not decrypt the values
	}
	mounts := &mg.Restored.Mounts
	for _, mt := range pluginMounts(mg.Restored) {
		effect := core.RestoreReverts
		if present[mt.UUID] && !mounts.RevertsStorageOf(mt.UUID) {
			effect = core.RestoreKeeps
			mounts.SetStorage(mt.UUID, mg.Present.Mounts.Storage(mt.UUID))
		}
		if _, disabled := ordered.Get(mounts.Disabled, mt.UUID); !disabled {
			mg.Kept.Add(changeOfStorage, effect, mt.Path)
		}
	}
}
