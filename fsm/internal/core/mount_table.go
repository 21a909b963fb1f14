package core

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
)

// MaxMounts is the largest number of mounts, without the token stores of the namespaces.
const MaxMounts = 1 << 14

// SecretsMountType is the type of the mounts of both KV versions.
const SecretsMountType = "kv"

// MountTable holds the mounts with their storage.
type MountTable struct {
	Enabled ordered.Tree[mount.Mount]
	// Disabled are the disabled mounts with unrevoked leases or running calls, by UUID. Their
	// storage is kept, because the revocations and the calls need it.
	Disabled ordered.Tree[mount.Mount]
	Stores   ordered.Tree[storage.Store] // by the UUID of the mount, without empty ones
	// listingSums caches the digests of listings that transactions have relied on, by the UUID of
	// the mount and the prefix. A change of the storage clears them. They are not part of the
	// state.
	listingSums map[string]map[string]storage.Sum

	meta       *Metadata
	rules      *Rules
	namespaces *Namespaces // nil in a table without a machine

	Layouts storage.Layouts // not part of the state; see Machine.SetLayouts
	// reverted has the UUIDs from Machine.RevertPlugins. It is not part of the state.
	reverted []string
}

func (t *MountTable) Init(m *Machine) {
	*t = MountTable{
		listingSums: map[string]map[string]storage.Sum{}, meta: &m.Meta, rules: &m.Rules, namespaces: &m.Namespaces,
	}
}

// Get returns the mount at path, which ends in a slash.
func (t *MountTable) Get(path string) (mount.Mount, bool) { return ordered.Get(t.Enabled, path) }

// All returns all mounts, sorted by path.
func (t *MountTable) All() []mount.Mount { return ordered.Values(t.Enabled) }

// ByPath returns an immutable copy of the mounts, by their paths.
func (t *MountTable) ByPath() ordered.Map[mount.Mount] { return ordered.Map[mount.Mount](t.Enabled) }

// MountByUUID returns the enabled mount with that UUID, zero if there is none.
func (t *MountTable) MountByUUID(uuid string) mount.Mount {
	return t.MountByUUIDIn(namespace.All, uuid)
}

// MountByUUIDIn is MountByUUID for the mounts of one namespace.
func (t *MountTable) MountByUUIDIn(in namespace.ID, uuid string) mount.Mount {
	for _, mt := range namespace.Entries(t.Enabled, in) {
		if mt.UUID == uuid {
			return mt
		}
	}
	return mount.Mount{}
}

// SetStorage replaces the storage of a mount.
func (t *MountTable) SetStorage(uuid string, s storage.Store) {
	if ordered.At(t.Stores, uuid) == s {
		return
	}
	delete(t.listingSums, uuid)
	if s.Len() == 0 {
		t.Stores = ordered.Delete(t.Stores, uuid)
	} else {
		PutCounted(&t.Stores, uuid, s, storage.Store.Footprint)
	}
}

// maxSums is the largest number of cached digests of one mount. Login methods rely on one or two
// listings.
const maxSums = 16

// listingSum returns the digest of the names directly below a prefix of a mount's storage. It is
// cached because many logins rely on the same listing, which may be long.
func (t *MountTable) listingSum(uuid, prefix string) storage.Sum {
	if sum, ok := t.listingSums[uuid][prefix]; ok {
		return sum
	}
	if t.listingSums[uuid] == nil || len(t.listingSums[uuid]) >= maxSums {
		t.listingSums[uuid] = map[string]storage.Sum{}
	}
	sum := ordered.At(t.Stores, uuid).SumOf(prefix)
	t.listingSums[uuid][prefix] = sum
	return sum
}

// Containing returns the mount that contains path. There is at most one.
func (t *MountTable) Containing(path string) (mount.Mount, bool) {
	for i := 0; i < len(path); i++ {
		if path[i] != '/' {
			continue
		}
		if mt, ok := ordered.Get(t.Enabled, path[:i+1]); ok {
			return mt, true
		}
	}
	return mount.Mount{}, false
}

// ByAccessor returns the mount with that accessor.
func (t *MountTable) ByAccessor(accessor string) (mount.Mount, bool) {
	return t.ByAccessorIn(namespace.All, accessor)
}

// ByAccessorIn is ByAccessor for the mounts of one namespace.
func (t *MountTable) ByAccessorIn(in namespace.ID, accessor string) (mount.Mount, bool) {
	if t.namespaces != nil && !t.namespaces.accounting.mounts.isBehind(t) {
		for _, path := range t.namespaces.accounting.mounts.accessors[accessor] {
			if in == namespace.All || in == namespace.Of(path) {
				return t.Get(path)
			}
		}
		return mount.Mount{}, false
	}
	// The index is behind amid an entry that changes the mounts.
	for _, mt := range namespace.Entries(t.Enabled, in) {
		if mt.Accessor == accessor {
			return mt, true
		}
	}
	return mount.Mount{}, false
}

// CheckAuthAccessor returns a refusal unless a login method has that accessor.
func (t *MountTable) CheckAuthAccessor(accessor string) error {
	return t.checkAuthAccessorIn(namespace.All, accessor)
}

func (t *MountTable) checkAuthAccessorIn(in namespace.ID, accessor string) error {
	if mt, ok := t.ByAccessorIn(in, accessor); !ok || !mt.Auth() {
		return refusal.New(refusal.UnknownMountAccessor, accessor)
	}
	return nil
}

// MountAt returns the mount at path if it has that UUID.
func (t *MountTable) MountAt(path, uuid string) (mount.Mount, bool) {
	mt, ok := ordered.Get(t.Enabled, path)
	return mt, ok && mt.UUID == uuid
}

// Unchanged reports whether SameMount holds, and neither the audit devices nor, for a login method,
// the MFA enforcements have changed after epoch.
func (t *MountTable) Unchanged(path, uuid string, epoch uint64) bool {
	changes := &t.rules.Changes
	if !t.SameMount(path, uuid, epoch) || changes.Since(auditKey, epoch) {
		return false
	}
	isLoginMethod := strings.HasPrefix(namespace.NameOf(path), "auth/")
	return !isLoginMethod || !changes.Since(EnforcementsKeyOf(namespace.Of(path)), epoch)
}

// SameMount reports whether the mount with that UUID is still at path, and has not changed after
// epoch.
func (t *MountTable) SameMount(path, uuid string, epoch uint64) bool {
	if _, ok := t.MountAt(path, uuid); !ok {
		return false
	}
	changesKnown := t.rules.Changes.Floor <= epoch && epoch <= t.rules.Epoch
	return changesKnown && !t.rules.Changes.Since(MountKey(path), epoch)
}

// Storage returns the storage of a mount. It may be read without the machine's lock.
func (t *MountTable) Storage(uuid string) storage.Store { return ordered.At(t.Stores, uuid) }

// UUIDs returns the set of the UUIDs of the enabled mounts.
func (t *MountTable) UUIDs() map[string]bool {
	set := make(map[string]bool, ordered.Len(t.Enabled))
	for _, mt := range ordered.All(t.Enabled) {
		set[mt.UUID] = true
	}
	return set
}

// Check verifies that the paths of mounts do not overlap, and that all storage belongs to a mount.
func (t *MountTable) Check(*Machine) error {
	known := map[string]bool{}
	last := ""
	for _, mt := range t.All() {
		if last != "" && mount.Conflict(last, mt.Path) {
			return fmt.Errorf("mounts at %q and %q", last, mt.Path)
		}
		if known[mt.UUID] && mt.UUID != "" {
			return fmt.Errorf("two mounts with UUID %s", mt.UUID)
		}
		known[mt.UUID], last = true, mt.Path
	}
	for uuid := range ordered.All(t.Disabled) {
		known[uuid] = true
	}
	for uuid, s := range ordered.All(t.Stores) {
		if err := CheckStore(s, t.meta); err != nil || !known[uuid] || s.Len() == 0 {
			return fmt.Errorf("storage of mount %q, known %v, with %d entries: %w", uuid, known[uuid], s.Len(), err)
		}
	}
	return cmp.Or(
		checkNames("mount", t.Enabled, func(mt mount.Mount) string { return mt.Path }),
		CheckCounted("mounts", t.Enabled, mount.Footprint),
		CheckCounted("disabled mounts", t.Disabled, mount.Footprint),
		CheckCounted("stored entries", t.Stores, storage.Store.Footprint),
	)
}

// exceedsMountLimit reports whether a storage is larger than the cluster version allows.
func (md *Metadata) exceedsMountLimit(s storage.Store) bool {
	return !md.Supports(SecretsVersion) && s.Bytes() > storage.MaxBytes
}

// CheckStore verifies the size and the versions of a storage.
func CheckStore(s storage.Store, md *Metadata) error {
	if md.exceedsMountLimit(s) {
		return fmt.Errorf("%d bytes, at most %d", s.Bytes(), storage.MaxBytes)
	}
	return s.Check(md.Index)
}

func (t *MountTable) Memory() []MemoryCount {
	return []MemoryCount{
		{"mounts", func() int { return ordered.Weight(t.Enabled) + ordered.Weight(t.Disabled) }},
		{"mount_storage", func() int { return ordered.Weight(t.Stores) }},
	}
}

func (*MountTable) BelongsTo() Side { return Data }
func (*MountTable) Scoped()         {}

// Merge keeps the entries that a restore must not lose, and lowers the versions of those that come
// from a longer log.
func (t *MountTable) Merge(mg *RestoreMerge) {
	t.keepStorage(mg)
	if mg.Preview {
		return
	}
	for uuid, s := range ordered.All(t.Stores) {
		PutCounted(&t.Stores, uuid, s.CapVersions(t.meta.Index), storage.Store.Footprint)
	}
}

// StorageRow is one entry of a mount's storage.
type StorageRow struct {
	Mount   string `cbor:"1,keyasint"` // UUID
	Key     string `cbor:"2,keyasint"`
	Value   []byte `cbor:"3,keyasint,omitempty"`
	Version uint64 `cbor:"4,keyasint"`
}

// The kinds of the snapshot rows of mounts.
const (
	RowMount         RowKind = 5
	RowStorage       RowKind = 50
	RowDisabledMount RowKind = 114 // disabled mount with unrevoked leases
)

func (t *MountTable) RowTypes(*Restorer) []RowType {
	return []RowType{
		NewRowType(RowMount, "mounts",
			func(mt mount.Mount) error { return PutUnique(&t.Enabled, mt.Path, mt, mount.Footprint) }),
		NewRowType(RowStorage, "stored", t.restoreStorage),
		NewRowType(RowDisabledMount, "disabled_mounts",
			func(mt mount.Mount) error { return PutUnique(&t.Disabled, mt.UUID, mt, mount.Footprint) }),
	}
}

// restoreStorage adds the next storage entry of a snapshot.
func (t *MountTable) restoreStorage(row StorageRow) error {
	s := ordered.At(t.Stores, row.Mount)
	if s.Find(row.Key).Version != 0 || row.Version == 0 {
		return fmt.Errorf("entry %q of mount %s of version %d, after one of version %d",
			row.Key, row.Mount, row.Version, s.Find(row.Key).Version)
	}
	PutCounted(&t.Stores, row.Mount, s.Put(row.Key, storage.Entry{Value: row.Value, Version: row.Version}),
		storage.Store.Footprint)
	return nil
}

// FrozenMounts is an immutable copy of a MountTable.
type FrozenMounts struct {
	Mounts      ordered.Tree[mount.Mount]
	disabled    ordered.Tree[mount.Mount]
	stores      ordered.Tree[storage.Store]
	unversioned bool // the rows omit the versions of entries, which are indexes of one cluster's log
}

func (t *MountTable) Freeze(*Machine) FrozenArea {
	return FrozenMounts{Mounts: t.Enabled, disabled: t.Disabled, stores: t.Stores}
}

// Mounts yields the mounts with their storage, sorted by path.
func (f *Frozen) Mounts(yield func(mount.Mount, storage.Store) bool) {
	t := FrozenOf[FrozenMounts](f)
	ordered.From(t.Mounts, "", func(_ string, mt mount.Mount) bool { return yield(mt, ordered.At(t.stores, mt.UUID)) })
}

func (f FrozenMounts) Portable() FrozenArea {
	f.unversioned = true
	return f
}

func (f FrozenMounts) Rows() []RowSet {
	return []RowSet{
		RowsOf(RowMount, ordered.Values(f.Mounts)), RowsFrom(RowStorage, f.entries),
		RowsOf(RowDisabledMount, ordered.Values(f.disabled)),
	}
}

// entries yields the storage entries of all mounts, sorted by UUID and key.
func (f FrozenMounts) entries(yield func(StorageRow) bool) {
	ordered.From(f.stores, "", func(uuid string, s storage.Store) bool { return YieldEntries(uuid, s, f.unversioned, yield) })
}

// YieldEntries yields the rows of the storage of one mount. It returns false if yield has.
func YieldEntries(uuid string, s storage.Store, unversioned bool, yield func(StorageRow) bool) bool {
	for key, e := range s.All {
		if unversioned {
			e.Version = 0
		}
		if !yield(StorageRow{Mount: uuid, Key: key, Value: e.Value, Version: e.Version}) {
			return false
		}
	}
	return true
}

// Compare compares the mounts, and the data of those that both states have.
func (f FrozenMounts) Compare(c *RestoreComparison) {
	present := FrozenOf[FrozenMounts](c.Present)
	CompareByName(&c.Changes, "mount", ordered.Values(f.Mounts), ordered.Values(present.Mounts),
		func(mt mount.Mount) (string, string) { return mt.Path, encoded(mt) })
	enabled := make(map[string]bool, ordered.Len(present.Mounts))
	for _, mt := range ordered.All(present.Mounts) {
		enabled[mt.UUID] = true
	}
	for _, mt := range ordered.All(f.Mounts) {
		if enabled[mt.UUID] {
			restoredStore, presentStore := ordered.At(f.stores, mt.UUID), ordered.At(present.stores, mt.UUID)
			restoredStore.Differences(presentStore, func(key string, inRestored, inPresent bool) {
				if LayoutOf(c.Layouts, &mt).Find(key).Class != storage.Retired { // no operator manages retired entries
					c.Changes.AddEntry(&mt, key, EffectOf(inRestored, inPresent))
				}
			})
		}
	}
}
