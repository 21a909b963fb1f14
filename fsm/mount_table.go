package fsm

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
)

// MaxMounts is the largest number of mounts.
const MaxMounts = 1 << 14

// MountTable holds the mounts with their storage.
type MountTable struct {
	byPath ordered.Tree[mount.Mount]
	// disabled are the disabled mounts with unrevoked leases, by UUID. Their storage is kept,
	// because revoking the leases needs it.
	disabled ordered.Tree[mount.Mount]
	stores   ordered.Tree[storage.Store] // by the UUID of the mount, without empty ones
	// listingSums caches the digests of listings that transactions have relied on, by the UUID of
	// the mount and the prefix. A change of the storage clears them. They are not part of the
	// state.
	listingSums map[string]map[string]storage.Sum

	meta  *metadata
	rules *Rules

	layouts storage.Layouts // not part of the state; see Machine.SetLayouts
}

func (t *MountTable) init(m *Machine) {
	*t = MountTable{listingSums: map[string]map[string]storage.Sum{}, meta: &m.meta, rules: &m.rules}
}

// Get returns the mount at path, which ends in a slash.
func (t *MountTable) Get(path string) (mount.Mount, bool) { return ordered.Get(t.byPath, path) }

// All returns all mounts, sorted by path.
func (t *MountTable) All() []mount.Mount { return ordered.Values(t.byPath) }

// ByPath returns an immutable copy of the mounts, by their paths.
func (t *MountTable) ByPath() ordered.Map[mount.Mount] { return ordered.Map[mount.Mount](t.byPath) }

func (t *MountTable) mountByUUID(uuid string) mount.Mount {
	for _, mt := range ordered.All(t.byPath) {
		if mt.UUID == uuid {
			return mt
		}
	}
	return mount.Mount{}
}

// setStorage replaces the storage of a mount.
func (t *MountTable) setStorage(uuid string, s storage.Store) {
	if ordered.At(t.stores, uuid) == s {
		return
	}
	delete(t.listingSums, uuid)
	if s.Len() == 0 {
		t.stores = ordered.Delete(t.stores, uuid)
	} else {
		putCounted(&t.stores, uuid, s, storage.Store.Footprint)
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
	sum := ordered.At(t.stores, uuid).SumOf(prefix)
	t.listingSums[uuid][prefix] = sum
	return sum
}

// remove deletes a mount with its storage, but not its tokens, leases and failed logins.
// The storage stays as long as there are leases, because revoking them needs it.
func (t *MountTable) remove(mt *mount.Mount, hasLeases bool) {
	t.byPath = ordered.Delete(t.byPath, mt.Path)
	if hasLeases {
		putCounted(&t.disabled, mt.UUID, *mt, mount.Footprint)
	} else {
		t.setStorage(mt.UUID, storage.Store{})
	}
}

// Containing returns the mount that contains path. There is at most one.
func (t *MountTable) Containing(path string) (mount.Mount, bool) {
	for i := 0; i < len(path); i++ {
		if path[i] != '/' {
			continue
		}
		if mt, ok := ordered.Get(t.byPath, path[:i+1]); ok {
			return mt, true
		}
	}
	return mount.Mount{}, false
}

// ByAccessor returns the mount with that accessor.
func (t *MountTable) ByAccessor(accessor string) (mount.Mount, bool) {
	for _, mt := range ordered.All(t.byPath) {
		if mt.Accessor == accessor {
			return mt, true
		}
	}
	return mount.Mount{}, false
}

// mountAt returns the mount at path if it has that UUID.
func (t *MountTable) mountAt(path, uuid string) (mount.Mount, bool) {
	mt, ok := ordered.Get(t.byPath, path)
	return mt, ok && mt.UUID == uuid
}

// Unchanged reports whether SameMount holds, and neither the audit devices nor, for a login method,
// the MFA enforcements have changed after epoch.
func (t *MountTable) Unchanged(path, uuid string, epoch uint64) bool {
	changes := &t.rules.changes
	return t.SameMount(path, uuid, epoch) && !changes.Since(auditKey, epoch) &&
		!(strings.HasPrefix(path, "auth/") && changes.Since(enforcementsKey, epoch))
}

// SameMount reports whether the mount with that UUID is still at path, and has not changed after
// epoch.
func (t *MountTable) SameMount(path, uuid string, epoch uint64) bool {
	_, ok := t.mountAt(path, uuid)
	return ok && epoch >= t.rules.changes.Floor && epoch <= t.rules.epoch &&
		!t.rules.changes.Since(mountKey(path), epoch)
}

// Storage returns the storage of a mount. It may be read without the machine's lock.
func (t *MountTable) Storage(uuid string) storage.Store { return ordered.At(t.stores, uuid) }

// uuids returns the set of the UUIDs of the enabled mounts.
func (t *MountTable) uuids() map[string]bool {
	set := make(map[string]bool, ordered.Len(t.byPath))
	for _, mt := range ordered.All(t.byPath) {
		set[mt.UUID] = true
	}
	return set
}

// check verifies that the paths of mounts do not overlap, and that all storage belongs to a mount.
func (t *MountTable) check(*Machine) error {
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
	for uuid := range ordered.All(t.disabled) {
		known[uuid] = true
	}
	for uuid, s := range ordered.All(t.stores) {
		if err := checkStore(s, t.meta); err != nil || !known[uuid] || s.Len() == 0 {
			return fmt.Errorf("storage of mount %q, known %v, with %d entries: %w", uuid, known[uuid], s.Len(), err)
		}
	}
	return cmp.Or(
		checkNames("mount", t.byPath, func(mt mount.Mount) string { return mt.Path }),
		checkCounted("mounts", t.byPath, mount.Footprint),
		checkCounted("disabled mounts", t.disabled, mount.Footprint),
		checkCounted("stored entries", t.stores, storage.Store.Footprint),
	)
}

// exceedsMountLimit reports whether a storage is larger than the cluster version allows.
func (md *metadata) exceedsMountLimit(s storage.Store) bool {
	return !md.supports(SecretsVersion) && s.Bytes() > storage.MaxBytes
}

func checkStore(s storage.Store, md *metadata) error {
	if md.exceedsMountLimit(s) {
		return fmt.Errorf("%d bytes, at most %d", s.Bytes(), storage.MaxBytes)
	}
	return s.Check(md.index)
}

func (t *MountTable) memory() []memoryCount {
	return []memoryCount{
		{"mounts", func() int { return ordered.Weight(t.byPath) + ordered.Weight(t.disabled) }},
		{"mount_storage", func() int { return ordered.Weight(t.stores) }},
	}
}

// merge keeps the entries that a restore must not lose, and lowers the versions of those that come
// from a longer log.
func (t *MountTable) merge(mg *restoreMerge) {
	t.keepStorage(mg)
	if mg.preview {
		return
	}
	for uuid, s := range ordered.All(t.stores) {
		putCounted(&t.stores, uuid, s.CapVersions(t.meta.index), storage.Store.Footprint)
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

func (t *MountTable) rowTypes(*Restorer) []rowType {
	return []rowType{
		{
			RowMount, "mounts",
			decoding(func(mt mount.Mount) error { return putUnique(&t.byPath, mt.Path, mt, mount.Footprint) }),
		},
		{RowStorage, "stored", decoding(t.restoreStorage)},
		{
			RowDisabledMount, "disabled_mounts",
			decoding(func(mt mount.Mount) error { return putUnique(&t.disabled, mt.UUID, mt, mount.Footprint) }),
		},
	}
}

// restoreStorage adds the next storage entry of a snapshot.
func (t *MountTable) restoreStorage(row StorageRow) error {
	s := ordered.At(t.stores, row.Mount)
	if s.Find(row.Key).Version != 0 || row.Version == 0 {
		return fmt.Errorf("entry %q of mount %s of version %d, after one of version %d",
			row.Key, row.Mount, row.Version, s.Find(row.Key).Version)
	}
	putCounted(&t.stores, row.Mount, s.Put(row.Key, storage.Entry{Value: row.Value, Version: row.Version}),
		storage.Store.Footprint)
	return nil
}

// frozenMounts is an immutable copy of a MountTable.
type frozenMounts struct {
	mounts      ordered.Tree[mount.Mount]
	disabled    ordered.Tree[mount.Mount]
	stores      ordered.Tree[storage.Store]
	unversioned bool // the rows omit the versions of entries, which are indexes of one cluster's log
}

func (t *MountTable) freeze(*Machine) frozenArea {
	return frozenMounts{mounts: t.byPath, disabled: t.disabled, stores: t.stores}
}

// Mounts yields the mounts with their storage, sorted by path.
func (f *Frozen) Mounts(yield func(mount.Mount, storage.Store) bool) {
	t := frozenOf[frozenMounts](f)
	ordered.From(t.mounts, "", func(_ string, mt mount.Mount) bool { return yield(mt, ordered.At(t.stores, mt.UUID)) })
}

func (f frozenMounts) portable() frozenArea {
	f.unversioned = true
	return f
}

func (f frozenMounts) rows() []rowSet {
	return []rowSet{
		rowsOf(RowMount, ordered.Values(f.mounts)), rowsFrom(RowStorage, f.entries),
		rowsOf(RowDisabledMount, ordered.Values(f.disabled)),
	}
}

// entries yields the storage entries of all mounts, sorted by UUID and key.
func (f frozenMounts) entries(yield func(StorageRow) bool) {
	more := true
	ordered.From(f.stores, "", func(uuid string, s storage.Store) bool {
		s.Walk("", func(key string, e storage.Entry) bool {
			if f.unversioned {
				e.Version = 0
			}
			more = yield(StorageRow{Mount: uuid, Key: key, Value: e.Value, Version: e.Version})
			return more
		})
		return more
	})
}

// compare compares the mounts, and the data of those that both states have.
func (f frozenMounts) compare(c *restoreComparison) {
	present := frozenOf[frozenMounts](c.present)
	compareByName(&c.changes, "mount", ordered.Values(f.mounts), ordered.Values(present.mounts),
		func(mt mount.Mount) (string, string) { return mt.Path, encoded(mt) })
	enabled := make(map[string]bool, ordered.Len(present.mounts))
	for _, mt := range ordered.All(present.mounts) {
		enabled[mt.UUID] = true
	}
	for _, mt := range ordered.All(f.mounts) {
		if enabled[mt.UUID] {
			restoredStore, presentStore := ordered.At(f.stores, mt.UUID), ordered.At(present.stores, mt.UUID)
			restoredStore.Differences(presentStore, func(key string, inRestored, inPresent bool) {
				if layoutOf(c.layouts, &mt).Find(key).Class != storage.Retired { // no operator manages those
					c.changes.addEntry(&mt, key, effectOf(inRestored, inPresent))
				}
			})
		}
	}
}
