package hosting

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// MaxUseBytes bounds the records of all mounts. Beyond it, the mount that has the most merges its oldest ones, so a
// busy mount does not blur the records of a quiet one.
const MaxUseBytes = 8 << 20

// MaxFormerMounts is the least number of removed mounts that keep their names and their records.
const MaxFormerMounts = 1024

// Uses records which callers have sent requests to the mounts of plugins, also to those that are gone. An incident
// needs that, because Grove cannot end what a plugin issues without a lease. A copy is immutable.
//
// A record loses detail in two steps, and is never dropped. First it joins the callers whose origins differ only in
// IDs and times. Then only its time is left, in usedMount.Anybody.
type Uses struct {
	// byMount has the weight of each mount's records. The UUID "" stands for all former mounts beyond MaxFormerMounts.
	byMount ordered.Tree[*usedMount]
}

// UsesOf returns the uses of the mounts of plugins.
func UsesOf(m *core.Machine) *Uses { return core.AreaOf[*Uses](m) }

// usedMount holds the uses of one mount. A stored one is immutable. The CBOR keys are on disk: never reuse one.
type usedMount struct {
	UUID     string `cbor:"1,keyasint,omitempty"`
	Path     string `cbor:"2,keyasint,omitempty"` // the last one
	Type     string `cbor:"3,keyasint,omitempty"` // the name of its plugin
	Accessor string `cbor:"7,keyasint,omitempty"`
	// LastUse includes Anybody, which has the requests whose callers are not known.
	LastUse  token.Instant `cbor:"4,keyasint,omitempty"`
	Anybody  usePeriod     `cbor:"5,keyasint"`
	Unlisted IntentCount   `cbor:"6,keyasint"`

	callers, classes useTable
}

func (um *usedMount) weight() int { return um.callers.weight() + um.classes.weight() }

// add merges a record into the mount.
func (um *usedMount) add(u use) {
	um.LastUse = max(um.LastUse, u.Last)
	switch {
	case u.Origin == "":
		um.Anybody.include(u.usePeriod)
	case u.IsClass:
		um.classes.add(u)
	default:
		um.callers.add(u)
	}
}

// mergeOldest takes detail from one record. Callers and classes share the room of a mount equally.
func (um *usedMount) mergeOldest() {
	if um.classes.weight() > um.callers.weight() {
		um.Anybody.include(um.classes.removeOldest().usePeriod)
	} else {
		um.add(um.callers.removeOldest().class())
	}
}

// copyOf returns the entry of a mount for a change, which put stores.
func (us *Uses) copyOf(uuid string) *usedMount {
	if um := ordered.At(us.byMount, uuid); um != nil {
		return new(*um)
	}
	return &usedMount{UUID: uuid}
}

func (us *Uses) put(um *usedMount) { us.byMount = ordered.Put(us.byMount, um.UUID, um, um.weight()) }

// record adds a use of a mount that exists.
func (us *Uses) record(mt *mount.Mount, u use) {
	um := us.copyOf(mt.UUID)
	um.Path, um.Type, um.Accessor = mt.Path, mt.ShownType(), mt.Accessor
	um.add(u)
	us.put(um)
}

// recordUnknownUses notes that anybody may have used the present mounts until a time.
func (us *Uses) recordUnknownUses(m *core.Machine, until token.Instant) {
	for _, mt := range pluginMounts(m) {
		us.record(&mt, use{usePeriod: usePeriod{Last: until}})
	}
}

// startRecording implements Hooks.VersionRaised. Earlier cluster versions have recorded no callers.
func startRecording(m *core.Machine, from uint32) {
	if from < UsesVersion && m.Meta.Supports(UsesVersion) {
		UsesOf(m).recordUnknownUses(m, m.Meta.At)
	}
}

// followMove implements Hooks.MountLeft, so that a mount that is disabled later keeps its last path.
func followMove(m *core.Machine, mt mount.Mount, to string) {
	if us := UsesOf(m); to != "" && ordered.At(us.byMount, mt.UUID) != nil {
		mt.Path = to
		us.record(&mt, use{})
	}
}

// trim restores the bounds.
func (us *Uses) trim(m *core.Machine) {
	for ordered.Len(us.byMount) > ordered.Len(m.Mounts.Enabled)+ordered.Len(m.Mounts.Disabled)+MaxFormerMounts {
		former := us.oldestFormerMount(m)
		if former == nil {
			break
		}
		us.byMount = ordered.Delete(us.byMount, former.UUID)
		nameless := us.copyOf("")
		nameless.add(use{usePeriod: usePeriod{Last: former.LastUse}})
		us.put(nameless)
	}
	for ordered.Weight(us.byMount) > MaxUseBytes {
		var largest usedMount
		for _, um := range ordered.All(us.byMount) {
			if um.weight() > largest.weight() {
				largest = *um
			}
		}
		largest.mergeOldest()
		us.put(&largest)
	}
}

// oldestFormerMount selects among the removed mounts of the team that has the most, so that no team displaces those
// of others. A mount with unlisted intents stays until they are dismissed. The result is nil if there is none.
func (us *Uses) oldestFormerMount(m *core.Machine) *usedMount {
	exists := map[string]bool{}
	for _, mt := range pluginMounts(m) {
		exists[mt.UUID] = true
	}
	byTeam := map[namespace.ID][]*usedMount{} // all deleted namespaces count as the team ""
	var most []*usedMount
	for uuid, um := range ordered.All(us.byMount) {
		if uuid == "" || exists[uuid] || um.Unlisted.Count > 0 {
			continue
		}
		team := namespace.Of(um.Path)
		if team != namespace.Root {
			team = m.Namespaces.Table.TeamOf(team)
		}
		if byTeam[team] = append(byTeam[team], um); len(byTeam[team]) > len(most) {
			most = byTeam[team]
		}
	}
	var oldest *usedMount
	for _, um := range most {
		if oldest == nil || um.LastUse < oldest.LastUse {
			oldest = um
		}
	}
	return oldest
}

// Check verifies the bound and the indexes.
func (us *Uses) Check(m *core.Machine) error {
	recordsEarly := ordered.Len(us.byMount) > 0 && !m.Meta.Supports(UsesVersion)
	if bytes := ordered.Weight(us.byMount); recordsEarly || bytes > MaxUseBytes {
		return fmt.Errorf("the uses of plugins have %d bytes at cluster version %d", bytes, m.Meta.Version)
	}
	for uuid, um := range ordered.All(us.byMount) {
		if err := cmp.Or(um.callers.check(), um.classes.check()); err != nil {
			return fmt.Errorf("mount %s: %w", uuid, err)
		}
	}
	return core.CheckCounted("used mounts", us.byMount, (*usedMount).weight)
}

// Memory counts nothing: the records are bounded, and no operator can delete them to relieve a full cluster.
func (*Uses) Memory() []core.MemoryCount { return nil }

func (*Uses) BelongsTo() core.Side { return core.Data }

// Merge keeps the uses of both states, because no restore takes back what a plugin has issued.
func (us *Uses) Merge(mg *core.RestoreMerge) {
	if !mg.Restored.Meta.Supports(UsesVersion) {
		return
	}
	if !mg.Snapshot.Supports(UsesVersion) {
		us.recordUnknownUses(mg.Restored, mg.Snapshot.At)
	}
	for uuid, present := range ordered.All(UsesOf(mg.Present).byMount) {
		restored, merged := us.copyOf(uuid), *present
		merged.add(use{usePeriod: restored.Anybody})
		for u := range restored.records {
			merged.add(*u)
		}
		// The further intents of an earlier state of this cluster were dismissed since.
		if !mg.SameCluster && restored.Unlisted.Count > 0 {
			merged.Unlisted.include(restored.Unlisted)
			merged.Unlisted.Count = max(present.Unlisted.Count, restored.Unlisted.Count)
		}
		us.put(&merged)
	}
	us.trim(mg.Restored)
}

func (um *usedMount) records(yield func(*use) bool) {
	for _, table := range []useTable{um.callers, um.classes} {
		for _, u := range ordered.All(table.byKey) {
			if !yield(u) {
				return
			}
		}
	}
}

// useRow is a mount, or one of the records that follow it. The CBOR keys are on disk: never reuse one.
type useRow struct {
	Mount *usedMount `cbor:"1,keyasint,omitempty"`
	Use   *use       `cbor:"2,keyasint,omitempty"`
}

func (us *Uses) RowTypes(*core.Restorer) []core.RowType {
	var current *usedMount
	return []core.RowType{core.NewRowType(RowPluginUse, "plugin_uses", func(row useRow) error {
		switch {
		case row.Use == nil && row.Mount != nil && ordered.At(us.byMount, row.Mount.UUID) == nil:
			current = row.Mount
		case row.Use != nil && row.Mount == nil && current != nil:
			current.add(*row.Use)
		default:
			return errors.New("a row of the uses of plugins needs either a new mount, or a use after its mount")
		}
		us.put(current)
		return nil
	})}
}

func (us *Uses) Freeze(*core.Machine) core.FrozenArea { return *us }
func (us Uses) Portable() core.FrozenArea             { return us }
func (us Uses) Rows() []core.RowSet                   { return []core.RowSet{core.RowsFrom(RowPluginUse, us.rows)} }

func (us Uses) rows(yield func(useRow) bool) {
	for _, um := range ordered.All(us.byMount) {
		if !yield(useRow{Mount: um}) {
			return
		}
		for u := range um.records {
			if !yield(useRow{Use: u}) {
				return
			}
		}
	}
}
