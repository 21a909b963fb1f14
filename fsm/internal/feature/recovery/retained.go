package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Retained holds disabled mounts for core.RetentionTime, where no request sees them, so that an undo needs
// no archive. Their values stay encrypted as they were. Their certificates stay in the table of
// certificates, which hides them as those of a removed mount.
//
// A deleted namespace is retained as its token store, together with the row of the namespace.
type Retained struct {
	byMount ordered.Tree[*retainedMount] // by UUID
	byAge   ordered.Tree[*retainedMount] // by ageKey, so the mounts of one request are neighbors
}

// retainedMount is immutable once it is in the area.
type retainedMount struct {
	retainedRow
	entries storage.Store
	secrets kv.Table
}

// retainedRow is the header of a retained mount. The CBOR keys are on disk: never reuse one.
type retainedRow struct {
	Mount      mount.Mount    `cbor:"1,keyasint"`
	Request    string         `cbor:"2,keyasint"`
	At         token.Instant  `cbor:"3,keyasint"`
	Caller     token.Accessor `cbor:"4,keyasint,omitempty"`
	CallerName string         `cbor:"5,keyasint,omitempty"`
	// HomePath is the path that the namespace of the mount had. That namespace may be deleted by now.
	HomePath    string             `cbor:"6,keyasint,omitempty"`
	Settings    kv.Settings        `cbor:"7,keyasint,omitzero"`
	RateQuotas  []quota.Rate       `cbor:"8,keyasint,omitempty"`
	LeaseQuotas []leasecount.Quota `cbor:"9,keyasint,omitempty"`
	// Namespace and Default are set if the mount is the token store of a deleted namespace.
	Namespace *namespace.Namespace `cbor:"10,keyasint,omitempty"`
	Default   *policy.Policy       `cbor:"11,keyasint,omitempty"`
}

func (r *retainedRow) home() namespace.ID      { return namespace.Of(r.Mount.Path) }
func (r *retainedRow) deadline() token.Instant { return r.At.Add(core.RetentionTime) }
func (r *retainedRow) ageKey() string {
	return fmt.Sprintf("%016x%s/%s", uint64(r.At), r.Request, r.Mount.UUID)
}

// container returns the namespace that must exist before r can return.
func (r *retainedRow) container() namespace.ID {
	if r.Namespace != nil {
		return r.Namespace.Parent
	}
	return r.home()
}

func (r *retainedMount) footprint() int {
	const headerBytes, quotaBytes = 512, 512
	n := headerBytes + mount.Footprint(r.Mount) + footprint.Texts(r.CallerName, r.HomePath) +
		(len(r.RateQuotas)+len(r.LeaseQuotas))*quotaBytes + r.entries.Footprint() + r.secrets.Usage().Memory
	if r.Namespace != nil {
		n += headerBytes + footprint.Map(r.Namespace.Metadata, footprint.Texts) + r.Namespace.Allowance.Footprint()
	}
	if r.Default != nil {
		n += policy.Footprint(*r.Default)
	}
	return n
}

// RetainedOf returns the retained mounts.
func RetainedOf(m *core.Machine) *Retained { return core.AreaOf[*Retained](m) }

func (rs *Retained) Init(m *core.Machine) {
	leases.CertificatesOf(m).Table.Retains = func(uuid string) bool { return ordered.At(rs.byMount, uuid) != nil }
}

func (rs *Retained) put(r *retainedMount) {
	rs.remove(r.Mount.UUID)
	core.PutCounted(&rs.byMount, r.Mount.UUID, r, (*retainedMount).footprint)
	rs.byAge = ordered.Put(rs.byAge, r.ageKey(), r, 0)
}

// remove drops a mount but keeps its certificates, which a returning mount needs.
func (rs *Retained) remove(uuid string) {
	if r := ordered.At(rs.byMount, uuid); r != nil {
		rs.byMount = ordered.Delete(rs.byMount, uuid)
		rs.byAge = ordered.Delete(rs.byAge, r.ageKey())
	}
}

// erase drops a mount and its certificates.
func (rs *Retained) erase(m *core.Machine, r *retainedMount) {
	rs.remove(r.Mount.UUID)
	if certificates := &leases.CertificatesOf(m).Table; certificates.IsRemoved(r.Mount.UUID) {
		certificates.KeepMount(r.Mount.UUID) // an unfinished sweep must start over
		certificates.RemoveMount(r.Mount.UUID)
	}
}

// NextDeadline returns the time at which the next mount is erased, 0 if there is none.
func (rs *Retained) NextDeadline() token.Instant {
	for _, r := range ordered.All(rs.byAge) {
		return r.deadline()
	}
	return 0
}

func (rs *Retained) Sweep(m *core.Machine) {
	if ordered.Len(rs.byAge) == 0 {
		return
	}
	left := core.ClearStep
	for _, r := range ordered.All(rs.byAge) {
		if left == 0 || r.deadline() > m.Meta.At {
			return
		}
		rs.erase(m, r)
		left--
	}
}

// ofRequest returns the unexpired mounts of a request. It reads all retained mounts.
func (rs *Retained) ofRequest(id string, now token.Instant) (mounts []*retainedMount) {
	for _, r := range ordered.All(rs.byAge) {
		if r.Request == id && r.deadline() > now {
			mounts = append(mounts, r)
		}
	}
	return mounts
}

func (*Retained) BelongsTo() core.Side { return core.Data }

// Merge keeps the mounts that the present state retains, because a restore removes no key. A mount that the
// restored state has enabled is no longer retained, and gets the keys that were added since.
func (rs *Retained) Merge(mg *core.RestoreMerge) {
	m := mg.Restored
	enabled := map[string]bool{}
	for _, mt := range ordered.All(m.Mounts.Enabled) {
		enabled[mt.UUID] = m.Namespaces.Table.Get(namespace.Of(mt.Path)) != nil
	}
	for uuid, r := range ordered.All(rs.byMount) {
		if enabled[uuid] {
			rs.remove(uuid)
		} else if !mg.Preview {
			capped := *r
			capped.entries = r.entries.CapVersions(m.Meta.Index)
			rs.put(&capped)
		}
	}
	if !mg.SameCluster {
		return
	}
	for uuid, r := range ordered.All(RetainedOf(mg.Present).byMount) {
		if enabled[uuid] {
			m.Mounts.KeepEntries(mg, &r.Mount, r.entries)
			continue
		}
		rs.put(r)
		mg.KeepNamespaceOf(r.container().Key(""))
		if !mg.Preview {
			keepCertificates(mg, uuid)
		}
	}
}

// keepCertificates copies the unrevoked certificates of a retained mount into the restored state.
// Certificates.Merge has taken the revoked and the tied ones.
func keepCertificates(mg *core.RestoreMerge, uuid string) {
	present, restored := &leases.CertificatesOf(mg.Present).Table, &leases.CertificatesOf(mg.Restored).Table
	if !present.HasMount(uuid) {
		return
	}
	for c := range present.OfMount(uuid) {
		if c.Holder() == 0 && present.Listed(c) == 0 && restored.Find(c.ID()) == nil {
			restored.Add(c.Row())
		}
	}
	if !isEnabled(mg.Restored, uuid) {
		restored.RemoveMount(uuid)
	}
}

func (rs *Retained) Check(m *core.Machine) error {
	if ordered.Len(rs.byMount) != ordered.Len(rs.byAge) {
		return fmt.Errorf("%d retained mounts, but %d by age", ordered.Len(rs.byMount), ordered.Len(rs.byAge))
	}
	for uuid, r := range ordered.All(rs.byMount) {
		if !m.Meta.Supports(core.RetentionVersion) {
			return fmt.Errorf("a retained mount at cluster version %d", m.Meta.Version)
		}
		if err := r.entries.Check(m.Meta.Index); err != nil {
			return fmt.Errorf("retained mount %q: %w", uuid, err)
		}
	}
	return core.CheckCounted("retained mounts", rs.byMount, (*retainedMount).footprint)
}

func (rs *Retained) Memory() []core.MemoryCount {
	return core.CountedAs("retained_mounts", func() int { return ordered.Weight(rs.byMount) })
}

// Account counts a retained mount for its namespace. Otherwise a team could fill the cluster by disabling
// one mount after the other.
func (rs *Retained) Account(a *core.Accounting) {
	core.Follow(a, func() ordered.Tree[*retainedMount] { return rs.byMount },
		func(_ string, r *retainedMount, weight int) (namespace.ID, int) { return r.home(), weight })
}

// The kinds of the snapshot rows of retained mounts.
const (
	RowRetainedMount  core.RowKind = 143
	RowRetainedEntry  core.RowKind = 144
	RowRetainedSecret core.RowKind = 149
)

func (rs *Retained) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowRetainedMount, "retained_mounts", func(row retainedRow) error {
			if ordered.At(rs.byMount, row.Mount.UUID) != nil {
				return fmt.Errorf("duplicate retained mount %q", row.Mount.UUID)
			}
			rs.put(&retainedMount{retainedRow: row})
			return nil
		}),
		core.NewRowType(RowRetainedEntry, "retained_entries", func(row core.StorageRow) error {
			return rs.restoreContent(row.Mount, func(r *retainedMount) bool {
				r.entries = r.entries.Put(row.Key, storage.Entry{Value: row.Value, Version: row.Version})
				return true
			})
		}),
		core.NewRowType(RowRetainedSecret, "retained_secrets", func(row kvstore.SecretRow) error {
			return rs.restoreContent(row.Mount, func(r *retainedMount) (ok bool) {
				r.secrets, ok = kvstore.AddRows(r.secrets, []kvstore.SecretRow{row})
				return ok
			})
		}),
	}
}

// restoreContent adds a row of a snapshot. No copy of the area exists yet, so add may change the mount.
func (rs *Retained) restoreContent(uuid string, add func(*retainedMount) bool) error {
	r := ordered.At(rs.byMount, uuid)
	if r == nil || !add(r) {
		return fmt.Errorf("a retained row of mount %q is invalid, or has no mount", uuid)
	}
	core.PutCounted(&rs.byMount, uuid, r, (*retainedMount).footprint)
	return nil
}

// FrozenRetained is an immutable copy of Retained.
type FrozenRetained struct {
	byAge       ordered.Tree[*retainedMount]
	unversioned bool // see core.FrozenMounts
}

// Frozen returns an immutable copy.
func (rs *Retained) Frozen() FrozenRetained               { return FrozenRetained{byAge: rs.byAge} }
func (rs *Retained) Freeze(*core.Machine) core.FrozenArea { return rs.Frozen() }

func (f FrozenRetained) Portable() core.FrozenArea {
	f.unversioned = true
	return f
}

func (f FrozenRetained) Rows() []core.RowSet {
	return []core.RowSet{
		core.RowsFrom(RowRetainedMount, f.headers), core.RowsFrom(RowRetainedEntry, f.entries),
		core.RowsFrom(RowRetainedSecret, f.secrets),
	}
}

func (f FrozenRetained) headers(yield func(retainedRow) bool) {
	ordered.From(f.byAge, "", func(_ string, r *retainedMount) bool { return yield(r.retainedRow) })
}

func (f FrozenRetained) entries(yield func(core.StorageRow) bool) {
	ordered.From(f.byAge, "", func(_ string, r *retainedMount) bool {
		return core.YieldEntries(r.Mount.UUID, r.entries, f.unversioned, yield)
	})
}

func (f FrozenRetained) secrets(yield func(kvstore.SecretRow) bool) {
	ordered.From(f.byAge, "", func(_ string, r *retainedMount) bool {
		return kvstore.YieldSecrets(r.Mount.UUID, r.secrets, yield)
	})
}

// RetainedRequest describes what is retained of one request.
type RetainedRequest struct {
	ID           string
	At, Deadline token.Instant
	Caller       token.Accessor
	CallerName   string
	// HomePath is the path of the namespace of the mounts. DeletedHome reports that the request has deleted it.
	HomePath    string
	DeletedHome bool
	// Mount is the path of one of the mounts within that namespace, and "" if only the namespace is retained.
	Mount string
	Bytes int
}

// Requests returns the requests whose mounts have not expired, the newest first.
func (f FrozenRetained) Requests(now token.Instant) (all []RetainedRequest) {
	for _, r := range ordered.All(f.byAge) {
		if r.deadline() <= now {
			continue
		}
		if len(all) == 0 || all[len(all)-1].ID != r.Request {
			all = append(all, RetainedRequest{
				ID: r.Request, At: r.At, Deadline: r.deadline(), Caller: r.Caller, CallerName: r.CallerName, HomePath: r.HomePath,
			})
		}
		last := &all[len(all)-1]
		last.Bytes += r.footprint()
		if r.Namespace != nil {
			last.DeletedHome = true
		} else {
			last.Mount = cmp.Or(last.Mount, namespace.NameOf(r.Mount.Path))
		}
	}
	slices.Reverse(all)
	return all
}

// Has reports whether something of a request is retained.
func (f FrozenRetained) Has(request string, now token.Instant) bool {
	return f.any(func(r *retainedMount) bool { return r.Request == request && r.deadline() > now })
}

// HasBelow reports whether something is retained in or below the namespace with that path.
func (f FrozenRetained) HasBelow(path string) bool {
	return f.any(func(r *retainedMount) bool { return strings.HasPrefix(r.HomePath, path) })
}

func (f FrozenRetained) any(match func(*retainedMount) bool) bool {
	for _, r := range ordered.All(f.byAge) {
		if match(r) {
			return true
		}
	}
	return false
}
