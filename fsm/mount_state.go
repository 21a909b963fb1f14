package fsm

import (
	"errors"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
)

// MaxMounts is the largest number of mounts.
const MaxMounts = 1 << 14

// maxMountPath is the largest length of a mount's path, in bytes.
const maxMountPath = 512

// MountTable holds the mounts with their storage and failed logins.
type MountTable struct {
	byPath ordered.Map[mount.Mount]
	// disabled are the disabled mounts with unrevoked leases, by UUID. Their storage is kept,
	// because revoking the leases needs it.
	disabled ordered.Map[mount.Mount]
	stores   ordered.Map[storage.Store] // by the UUID of the mount, without empty ones
	// listingSums caches the digests of listings that transactions have relied on, by the UUID of
	// the mount and the prefix. A change of the storage clears them. They are not part of the
	// state.
	listingSums map[string]map[string]storage.Sum
	lockouts    Lockouts

	meta  *metadata
	rules *Rules
}

func newMountTable(meta *metadata, rules *Rules) MountTable {
	return MountTable{
		listingSums: map[string]map[string]storage.Sum{},
		lockouts:    Lockouts{failures: lockout.New(), meta: meta}, meta: meta, rules: rules,
	}
}

// Get returns the mount at path, which ends in a slash.
func (t *MountTable) Get(path string) (mount.Mount, bool) { return t.byPath.Get(path) }

// All returns all mounts, sorted by path.
func (t *MountTable) All() []mount.Mount { return t.byPath.Values() }

func (t *MountTable) mountByUUID(uuid string) mount.Mount {
	for _, mt := range t.byPath.All {
		if mt.UUID == uuid {
			return mt
		}
	}
	return mount.Mount{}
}

// setStorage replaces the storage of a mount.
func (t *MountTable) setStorage(uuid string, s storage.Store) {
	if t.stores.At(uuid) == s {
		return
	}
	delete(t.listingSums, uuid)
	if s.Len() == 0 {
		t.stores = t.stores.Delete(uuid)
	} else {
		putCounted(&t.stores, uuid, s, storageFootprint)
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
	sum := t.stores.At(uuid).SumOf(prefix)
	t.listingSums[uuid][prefix] = sum
	return sum
}

// capVersions lowers the versions of storage entries that are above index.
func (t *MountTable) capVersions(index uint64) {
	for uuid, s := range t.stores.All {
		putCounted(&t.stores, uuid, s.CapVersions(index), storageFootprint)
	}
}

// remove deletes a mount with its storage and failed logins, but not its tokens and leases.
// The storage stays as long as there are leases, because revoking them needs it.
func (t *MountTable) remove(mt *mount.Mount, hasLeases bool) {
	t.byPath = t.byPath.Delete(mt.Path)
	if hasLeases {
		putCounted(&t.disabled, mt.UUID, *mt, mountFootprint)
	} else {
		t.setStorage(mt.UUID, storage.Store{})
	}
	t.lockouts.failures.ClearMount(mt.UUID)
}

// check verifies that the paths of mounts do not overlap, and that storage and failed logins
// belong to a mount.
func (t *MountTable) check() error {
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
	for uuid := range t.disabled.All {
		known[uuid] = true
	}
	for uuid, s := range t.stores.All {
		if err := checkStore(s, t.meta.index); err != nil || !known[uuid] || s.Len() == 0 {
			return fmt.Errorf("storage of mount %q, known %v, with %d entries: %w", uuid, known[uuid], s.Len(), err)
		}
	}
	for _, f := range t.lockouts.failures.All() {
		if !known[f.User.Mount] || f.Last > t.meta.at || f.Count == 0 {
			return fmt.Errorf("%d failures of %q at mount %q, known %v, at %d, the machine is at %d", f.Count, f.User.Alias, f.User.Mount, known[f.User.Mount], f.Last, t.meta.at)
		}
	}
	return checkNames("mount", t.byPath, func(mt mount.Mount) string { return mt.Path })
}

func checkStore(s storage.Store, index uint64) error {
	size := 0
	var wrong error
	s.Walk("", func(key string, e storage.Entry) bool {
		size += len(key) + len(e.Value)
		if e.Version == 0 || e.Version > index {
			wrong = errors.Join(wrong, fmt.Errorf("%q has version %d at index %d", key, e.Version, index))
		}
		return true
	})
	if size != s.Bytes() || size > storage.MaxBytes {
		wrong = errors.Join(wrong, fmt.Errorf("%d bytes, counted %d, at most %d", size, s.Bytes(), storage.MaxBytes))
	}
	return wrong
}

// Containing returns the mount that contains path. There is at most one.
func (t *MountTable) Containing(path string) (mount.Mount, bool) {
	for i := 0; i < len(path); i++ {
		if path[i] != '/' {
			continue
		}
		if mt, ok := t.byPath.Get(path[:i+1]); ok {
			return mt, true
		}
	}
	return mount.Mount{}, false
}

// ByAccessor returns the mount with that accessor.
func (t *MountTable) ByAccessor(accessor string) (mount.Mount, bool) {
	for _, mt := range t.byPath.All {
		if mt.Accessor == accessor {
			return mt, true
		}
	}
	return mount.Mount{}, false
}

// mountAt returns the mount at path if it has that UUID.
func (t *MountTable) mountAt(path, uuid string) (mount.Mount, bool) {
	mt, ok := t.byPath.Get(path)
	return mt, ok && mt.UUID == uuid
}

// Unchanged reports whether the mount with that UUID is still at path, and neither it nor the
// audit devices have changed after epoch.
func (t *MountTable) Unchanged(path, uuid string, epoch uint64) bool {
	_, ok := t.mountAt(path, uuid)
	return ok && epoch >= t.rules.changes.floor && epoch <= t.rules.epoch && !t.rules.changes.changedSince(mountKey(path), epoch) && !t.rules.changes.changedSince(auditKey, epoch)
}

// Storage returns the storage of a mount. It may be read without the machine's lock.
func (t *MountTable) Storage(uuid string) storage.Store { return t.stores.At(uuid) }

// shortPath returns the path of a mount without "auth/", as the API shows it.
func shortPath(path string) string { return strings.TrimPrefix(path, "auth/") }

// EnableMount adds a mount. The proposer has generated its UUID and accessor.
type EnableMount struct {
	Caller Caller      `cbor:"1,keyasint"`
	Mount  mount.Mount `cbor:"2,keyasint"`
}

func (*EnableMount) Kind() Kind       { return KindEnableMount }
func (c *EnableMount) caller() Caller { return c.Caller }

func (c *EnableMount) apply(m *Machine, _ *applyContext) Result {
	if c.Mount.Type == "" || c.Mount.UUID == "" || c.Mount.Accessor == "" {
		return refuse(Invalid, "a mount needs a type, a UUID and an accessor")
	}
	if r, ok := m.mounts.checkPath(c.Mount.Path, ""); !ok {
		return r
	}
	for _, mt := range m.mounts.byPath.All {
		if mt.UUID == c.Mount.UUID || mt.Accessor == c.Mount.Accessor {
			return refuse(Invalid, "this UUID or accessor is that of another mount")
		}
	}
	if _, disabled := m.mounts.disabled.Get(c.Mount.UUID); disabled {
		return refuse(Invalid, "this UUID is that of another mount")
	}
	if m.mounts.byPath.Len()+m.mounts.disabled.Len() >= MaxMounts {
		return refuse(Invalid, "%d mounts are there, and no more are allowed: disable some first", MaxMounts)
	}
	putCounted(&m.mounts.byPath, c.Mount.Path, c.Mount, mountFootprint)
	return m.rules.bumpEpoch(mountKey(c.Mount.Path))
}

// checkPath refuses an invalid or reserved path, and one that overlaps with a mount other than
// that at except.
func (t *MountTable) checkPath(path, except string) (r Result, ok bool) {
	switch {
	case len(path) > maxMountPath:
		return refuse(Invalid, "a mount's path has at most %d bytes, this one has %d", maxMountPath, len(path)), false
	case !strings.HasSuffix(path, "/") || path == "auth/" || strings.HasPrefix(path, "/") || strings.Contains(path, "//"):
		return refuse(Invalid, "a mount's path has segments that are not empty and a slash at its end: %q", path), false
	}
	for _, p := range mount.Reserved {
		if strings.HasPrefix(path, p) {
			return refuse(Invalid, "nothing can be mounted at %q: %s belongs to the server", path, p), false
		}
	}
	for _, mt := range t.All() {
		if mt.Path != except && mount.Conflict(mt.Path, path) {
			return refuse(Invalid, "path is already in use at %s", shortPath(mt.Path)), false
		}
	}
	return r, true
}

// TuneMount changes the settings of a mount. Its path, type, accessor and UUID cannot change.
type TuneMount struct {
	Caller Caller      `cbor:"1,keyasint"`
	Mount  mount.Mount `cbor:"2,keyasint"`
}

func (*TuneMount) Kind() Kind       { return KindTuneMount }
func (c *TuneMount) caller() Caller { return c.Caller }

// stale reports a change of the mount, which the proposer read before writing it.
func (c *TuneMount) stale(m *Machine, epoch uint64) bool {
	return m.rules.changes.changedSince(mountKey(c.Mount.Path), epoch)
}

func (c *TuneMount) apply(m *Machine, _ *applyContext) Result {
	old, ok := m.mounts.mountAt(c.Mount.Path, c.Mount.UUID)
	if !ok {
		return refuse(NotFound, "no mount at %s", shortPath(c.Mount.Path))
	}
	if old.Type != c.Mount.Type || old.Accessor != c.Mount.Accessor {
		return refuse(Invalid, "type and accessor of a mount do not change")
	}
	putCounted(&m.mounts.byPath, c.Mount.Path, c.Mount, mountFootprint)
	return m.rules.bumpEpoch(mountKey(c.Mount.Path))
}

// DisableMount removes a mount. In the same step it revokes the tokens that were issued below its
// path, with their descendants, and the leases, and deletes the storage and failed logins. A
// missing mount is no error.
type DisableMount struct {
	Caller Caller `cbor:"1,keyasint"`
	Path   string `cbor:"2,keyasint"`
}

func (*DisableMount) Kind() Kind       { return KindDisableMount }
func (c *DisableMount) caller() Caller { return c.Caller }

func (c *DisableMount) apply(m *Machine, _ *applyContext) Result {
	if c.Path == tokenMount {
		return refuse(Invalid, "token credential backend cannot be disabled")
	}
	mt, ok := m.mounts.byPath.Get(c.Path)
	if !ok {
		return Result{}
	}
	m.leases.revokeBelow(strings.TrimSuffix(c.Path, "/"), false)
	m.mounts.remove(&mt, m.leases.table.OfMount(mt.UUID) > 0)
	r := m.rules.bumpEpoch(mountKey(c.Path))
	r.Count = m.revokeTokensBelow(strings.TrimSuffix(c.Path, "/"))
	return r
}

// MoveMount changes the path of a mount. Its storage stays. Like Vault, it revokes everything that
// was issued at the old path.
type MoveMount struct {
	Caller Caller `cbor:"1,keyasint"`
	From   string `cbor:"2,keyasint"`
	To     string `cbor:"3,keyasint"`
}

func (*MoveMount) Kind() Kind       { return KindMoveMount }
func (c *MoveMount) caller() Caller { return c.Caller }

func (c *MoveMount) apply(m *Machine, _ *applyContext) Result {
	mt, ok := m.mounts.byPath.Get(c.From)
	switch {
	case !ok:
		return refuse(Invalid, "no matching mount at %q", c.From)
	case c.From == tokenMount:
		return refuse(Invalid, "cannot remount %q", c.From)
	case mt.Auth() != strings.HasPrefix(c.To, "auth/"):
		return refuse(Invalid, "an auth mount stays below auth/, and nothing else goes there: from %q to %q", c.From, c.To)
	}
	if r, ok := m.mounts.checkPath(c.To, c.From); !ok {
		return r
	}
	m.leases.revokeBelow(strings.TrimSuffix(c.From, "/"), false)
	m.mounts.byPath = m.mounts.byPath.Delete(c.From)
	mt.Path = c.To
	putCounted(&m.mounts.byPath, c.To, mt, mountFootprint)
	m.rules.bumpEpoch(mountKey(c.From))
	r := m.rules.bumpEpoch(mountKey(c.To))
	r.Count = m.revokeTokensBelow(strings.TrimSuffix(c.From, "/"))
	return r
}

// PutMount writes a mount and increments the authorisation epoch.
type PutMount struct {
	Caller Caller      `cbor:"1,keyasint"`
	Mount  mount.Mount `cbor:"2,keyasint"`
}

func (*PutMount) Kind() Kind       { return KindPutMount }
func (c *PutMount) caller() Caller { return c.Caller }

// stale reports a change of the mount, which the proposer read before writing it.
func (c *PutMount) stale(m *Machine, epoch uint64) bool {
	return m.rules.changes.changedSince(mountKey(c.Mount.Path), epoch)
}

func (c *PutMount) apply(m *Machine, _ *applyContext) Result {
	if !strings.HasSuffix(c.Mount.Path, "/") || c.Mount.Type == "" {
		return refuse(Invalid, "a mount needs a type and a path that ends in a slash")
	}
	if old, ok := m.mounts.byPath.Get(c.Mount.Path); ok && old.UUID != c.Mount.UUID {
		return refuse(Invalid, "another mount is at %s", shortPath(c.Mount.Path))
	} else if !ok {
		if r, ok := m.mounts.checkPath(c.Mount.Path, ""); !ok {
			return r
		}
	}
	putCounted(&m.mounts.byPath, c.Mount.Path, c.Mount, mountFootprint)
	return m.rules.bumpEpoch(mountKey(c.Mount.Path))
}

// StorageRow is one entry of a mount's storage.
type StorageRow struct {
	Mount   string `cbor:"1,keyasint"` // UUID
	Key     string `cbor:"2,keyasint"`
	Value   []byte `cbor:"3,keyasint,omitempty"`
	Version uint64 `cbor:"4,keyasint"`
}

// frozenMounts is an immutable copy of a MountTable.
type frozenMounts struct {
	mounts   ordered.Map[mount.Mount]
	stores   ordered.Map[storage.Store]
	failures ordered.Map[lockout.Failures]
}

func (t *MountTable) freeze() frozenMounts {
	return frozenMounts{t.byPath, t.stores, t.lockouts.failures.Freeze()}
}

// Mounts yields the mounts with their storage, sorted by path.
func (f *Frozen) Mounts(yield func(mount.Mount, storage.Store) bool) {
	f.mounts.mounts.All(func(_ string, mt mount.Mount) bool { return yield(mt, f.mounts.stores.At(mt.UUID)) })
}

// storageRows yields the storage entries of all mounts, sorted by UUID and key.
func (f *frozenMounts) storageRows(yield func(RowKind, any) error) error {
	for uuid, store := range f.stores.All {
		var err error
		store.Walk("", func(key string, e storage.Entry) bool {
			err = yield(RowStorage, StorageRow{Mount: uuid, Key: key, Value: e.Value, Version: e.Version})
			return err == nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// restoreStorage adds the next storage entry of a snapshot.
func (t *MountTable) restoreStorage(row StorageRow) error {
	s := t.stores.At(row.Mount)
	if s.Find(row.Key).Version != 0 || row.Version == 0 {
		return fmt.Errorf("entry %q of mount %s of version %d, after one of version %d", row.Key, row.Mount, row.Version, s.Find(row.Key).Version)
	}
	putCounted(&t.stores, row.Mount, s.Put(row.Key, storage.Entry{Value: row.Value, Version: row.Version}), storageFootprint)
	return nil
}
