package leases

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// LeaseStep is the number of leases that one log entry moves to the revocation queue, because of
// dead tokens, revoked prefixes and deadlines. Each takes about ten microseconds.
const LeaseStep = 512

// Leases holds the leases of secrets engines and their pending revocations. A lease is alive only
// while its token is, and keeps the storage of its mount until it is revoked.
type Leases struct {
	Table lease.Table

	machine      *core.Machine
	meta         *core.Metadata
	tokens       *core.Tokens
	mounts       *core.MountTable
	quotas       *LeaseQuotas
	certificates *Certificates
}

// Of returns the leases and their revocations.
func Of(m *core.Machine) *Leases { return core.AreaOf[*Leases](m) }

func (ls *Leases) Init(m *core.Machine) {
	*ls = Leases{
		machine: m, meta: &m.Meta, tokens: &m.Tokens, mounts: &m.Mounts,
		quotas: QuotasOf(m), certificates: CertificatesOf(m),
	}
	ls.Table.OnChange = func(old, l *lease.Lease) {
		ls.addEvent(old, l)
		ls.certificates.leaseChanged(l)
	}
}

func (ls *Leases) RemoveToken(h token.Hash) { ls.Table.OwnerRemoved(h) }

func (ls *Leases) Reclaim() {
	ls.continueTakeover()
	ls.Table.Reclaim(ls.meta.At, LeaseStep)
}

func (ls *Leases) ReclaimPending() bool {
	return ls.Table.Pending() || ls.quotas.Recounting() || ls.takeoverPending()
}

// addEvent adds the event for a change of a lease; see lease.Table.OnChange.
func (ls *Leases) addEvent(old, l *lease.Lease) {
	var e core.Event
	switch {
	case l == nil:
		e.Type, l = core.EventLeaseRevoked, old
	case l.State == lease.Intended:
		return
	case l.State == lease.Active && (old == nil || old.State == lease.Intended):
		e.Type = core.EventLeaseIssued
	case l.State == lease.Active:
		e.Type = core.EventLeaseRenewed
	case l.Revocation.Parked && !l.IsHeld():
		e.Type = core.EventLeaseParked
	case l.Revocation.Attempts > old.Revocation.Attempts:
		e.Type = core.EventLeaseFailed
	default:
		e.Type = core.EventLeaseRevoking
	}
	e.Detail = &core.EventDetail{Lease: l.ID}
	if owner := ls.tokens.Forest.Find(l.Owner); owner != 0 {
		e.Token = ls.tokens.Forest.Token(owner).Copy()
	}
	ls.meta.Events.Add(e)
}

// LeaseDraft is a lease as proposed. Its owner is the caller, and Apply sets the times.
type LeaseDraft struct {
	ID        string        `cbor:"1,keyasint"` // path of the request and a random name
	TTL       time.Duration `cbor:"2,keyasint"`
	MaxTTL    time.Duration `cbor:"3,keyasint"`
	Renewable bool          `cbor:"4,keyasint,omitempty"`
	Resource  string        `cbor:"5,keyasint,omitempty"`
	Data      []byte        `cbor:"6,keyasint,omitempty"` // encrypted
}

// addLease adds a lease of the caller and writes the storage of the engine. For certificate, see lease.Lease.
func addLease(
	m *core.Machine, x *core.ApplyContext, step *core.Transact, d *LeaseDraft, state lease.State, certificate []byte,
) core.Result {
	ls := Of(m)
	mt, r, ok := x.ResolveMount(m, step.Mount, step.UUID)
	switch {
	case !ok:
		return r
	case x.Caller == 0:
		return core.Refuse(core.Invalid, refusal.LeaseWithoutCaller)
	case step.Login != nil || step.Renew != nil:
		return core.Refuse(core.Invalid, refusal.SeveralEffects)
	case mt.Auth() || !strings.HasPrefix(d.ID, mt.Path):
		return core.Refuse(core.Invalid, refusal.LeaseOutsideMount, mt.Path)
	case d.TTL <= 0 || d.MaxTTL < d.TTL:
		return core.Refuse(core.Invalid, refusal.InvalidLeaseTTL, d.TTL, d.MaxTTL)
	}
	after, err := step.StorageAfterWrites(ls.mounts.Storage(mt.UUID), ls.meta)
	if err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	if ls.meta.Supports(core.MaxLifeVersion) {
		d.TTL, d.MaxTTL = min(d.TTL, core.MaxLife), min(d.MaxTTL, core.MaxLife)
	}
	// scope: the ID is new, and lies below the resolved mount.
	l := lease.Lease{
		ID: d.ID, Owner: step.Caller.Token, Mount: mt.UUID, State: state, Resource: d.Resource, Data: d.Data,
		Certificate: certificate,
		Lifetime: lease.Lifetime{
			Issued: x.At, Expires: x.At.Add(d.TTL), TTL: d.TTL, MaxTTL: d.MaxTTL, Renewable: d.Renewable,
		},
	}
	ls.fitIntoOwner(&l.Lifetime, x.Caller)
	if state == lease.Intended {
		l.Until = x.At.Add(lease.IntentLife)
	}
	if r, ok := ls.quotas.admitFor(x.Caller,
		leasecount.OfLease(l.Path(), ls.tokens.Forest.Token(x.Caller).Login())); !ok {
		return r
	}
	switch err := addRow(m, l); err {
	case nil:
	case lease.ErrFull, lease.ErrTeamFull, lease.ErrTooMany:
		return core.RefuseFor(core.Unavailable, err)
	default:
		return core.RefuseFor(core.Invalid, err)
	}
	ls.mounts.SetStorage(mt.UUID, after)
	return core.Result{Granted: l.TTL}
}

// fitIntoOwner shortens a new lease to the token.Record.LeaseLimit of its live owner. The shorter MaxTTL
// bounds all renewals.
func (ls *Leases) fitIntoOwner(l *lease.Lifetime, owner forest.Ref) {
	if ls.tokens.Forest.Token(owner).Limits() == "" { // spares most leases the copy of the record
		return
	}
	if limit := new(ls.tokens.Forest.Record(owner)).LeaseLimit(); limit != 0 {
		l.MaxTTL = min(l.MaxTTL, limit.Sub(l.Issued))
		l.TTL = min(l.TTL, l.MaxTTL)
		l.Expires = l.Issued.Add(l.TTL)
	}
}

// addRow stores a new lease or intent.
func addRow(m *core.Machine, l lease.Lease) error {
	table := &Of(m).Table
	if l.State == lease.Intended {
		if err := table.CheckTeamIntents(m.Namespaces.Table, l.ID); err != nil {
			return err
		}
	}
	if !m.Meta.Supports(core.WideBoundsVersion) {
		if err := table.CheckEarlierBounds(&l); err != nil {
			return err
		}
	}
	if m.Meta.Prechecking {
		return errPrechecked
	}
	return table.Add(l)
}

// errPrechecked ends a precheck that has found room for a lease.
var errPrechecked = errors.New("the lease has room")

// resolveLease returns the lease that a command names, in any state; see core.ApplyContext.ResolveToken.
func resolveLease(m *core.Machine, _ *core.ApplyContext, id string) (*lease.Lease, bool) {
	return Of(m).Table.Row(id)
}

// alive reports whether l is a lease that has not expired, and whose ID prefix and token are
// not revoked.
func (ls *Leases) alive(l *lease.Lease, now token.Instant) bool {
	return ls.Table.Holds(l, now) && ls.tokens.Forest.Alive(ls.tokens.Forest.Find(l.Owner), now)
}

// revokeBelow revokes the leases below path, and the lease with the ID path.
func (ls *Leases) revokeBelow(path string, forced bool) {
	if ls.Table.Len() == 0 {
		return
	}
	if l, ok := ls.Table.Row(path); ok && l.State == lease.Active {
		ls.Table.Revoke(l, ls.meta.At, forced)
	}
	if ls.meta.Supports(core.SingleLeasePrefixVersion) {
		ls.Table.RevokePrefixOnce(path+"/", forced)
	} else {
		ls.Table.RevokePrefix(path+"/", forced)
	}
}

// leaveMount revokes the leases at the former path of a mount. A disabled mount loses its certificates,
// and keeps its storage as long as there are leases, because revoking them needs it.
func leaveMount(m *core.Machine, mt mount.Mount, to string) {
	ls := Of(m)
	if ls.revokeBelow(strings.TrimSuffix(mt.Path, "/"), false); to != "" {
		return
	}
	ls.certificates.removeMount(&mt, m.Mounts.Storage(mt.UUID))
	if ls.Table.OfMount(mt.UUID) > 0 {
		core.PutCounted(&m.Mounts.Disabled, mt.UUID, mt, mount.Footprint)
	}
}

// needsMount reports whether a disabled mount has a lease to revoke, or a running call.
func (ls *Leases) needsMount(uuid string) bool {
	drains := func(hook func(*core.Machine, string) bool) bool { return hook(ls.machine, uuid) }
	return ls.Table.OfMount(uuid) > 0 || slices.ContainsFunc(ls.machine.Hooks.MountDrains, drains)
}

// FinishDisabledMount deletes a disabled mount and its storage, unless they are still needed.
func (ls *Leases) FinishDisabledMount(uuid string) {
	if _, ok := ordered.Get(ls.mounts.Disabled, uuid); ok && !ls.needsMount(uuid) {
		ls.mounts.Disabled = ordered.Delete(ls.mounts.Disabled, uuid)
		ls.mounts.SetStorage(uuid, storage.Store{})
	}
}

// Get returns the live lease with that ID.
func (ls *Leases) Get(id string, now token.Instant) (lease.Lease, bool) {
	l, ok := ls.Table.Row(id)
	if !ok || !ls.alive(l, ls.meta.Now(now)) {
		return lease.Lease{}, false
	}
	return *l, true
}

// OwnedBy returns at most limit live leases of a live token, oldest first, starting behind the
// lease whose Seq is after.
func (ls *Leases) OwnedBy(owner token.Hash, after uint64, limit int, now token.Instant) (rows []lease.Lease) {
	ls.Table.WalkOwned(owner, after, func(l *lease.Lease) bool {
		if ls.Table.Holds(l, ls.meta.Now(now)) {
			rows = append(rows, *l)
		}
		return len(rows) < limit
	})
	return rows
}

// IssuedBefore searches for an unrevoked lease, dead or alive, that a mount issued before the
// given time. It inspects at most limit leases, in the order of their IDs, starting behind after.
// If more is true, the search continues behind next.
func (ls *Leases) IssuedBefore(
	uuid string, before token.Instant, after string, limit int,
) (found bool, next string, more bool) {
	if ls.Table.OfMount(uuid) == 0 {
		return false, "", false
	}
	ls.Table.Walk("", after, func(l *lease.Lease) bool {
		found, next = l.Mount == uuid && l.Issued < before, l.ID
		limit--
		more = limit == 0
		return !found && !more
	})
	return found, next, more
}

// CountByMount counts the live leases of each mount, by path. It inspects all leases.
func (ls *Leases) CountByMount(now token.Instant) map[string]int {
	now = ls.meta.Now(now)
	counts, paths := map[string]int{}, map[string]string{}
	for _, mt := range ordered.All(ls.mounts.Enabled) {
		paths[mt.UUID] = mt.Path
	}
	ls.Table.Walk("", "", func(l *lease.Lease) bool {
		if ls.alive(l, now) {
			counts[paths[l.Mount]]++
		}
		return true
	})
	return counts
}

// Empty reports whether there is no lease, intent or pending revocation.
func (ls *Leases) Empty() bool { return ls.Table.Len() == 0 }

// NextDeadline returns the earliest deadline of all leases and intents, 0 if there is none.
func (ls *Leases) NextDeadline() token.Instant { return ls.Table.NextDeadline() }

// Check verifies that the owners of leases are tokens and that their mounts exist.
func (ls *Leases) Check(*core.Machine) error {
	if err := ls.Table.Check(ls.meta.At); err != nil {
		return err
	}
	for h := range ls.Table.Owners {
		if ls.tokens.Forest.Find(h) == 0 {
			return fmt.Errorf("leases of token %s, which is gone", h)
		}
	}
	known := map[string]bool{}
	for _, mt := range ordered.All(ls.mounts.Enabled) {
		known[mt.UUID] = true
	}
	for uuid, mt := range ordered.All(ls.mounts.Disabled) {
		if known[uuid] || mt.UUID != uuid || !ls.needsMount(uuid) {
			return fmt.Errorf("disabled mount %s has %d leases; also enabled: %v",
				uuid, ls.Table.OfMount(uuid), known[uuid])
		}
		known[uuid] = true
	}
	var wrong error
	ls.Table.Walk("", "", func(l *lease.Lease) bool {
		if !known[l.Mount] {
			wrong = fmt.Errorf("lease %s of mount %s, which is gone", l.ID, l.Mount)
		}
		return wrong == nil
	})
	return wrong
}

func (ls *Leases) Memory() []core.MemoryCount {
	return core.CountedAs("leases", ls.footprint)
}

func (ls *Leases) Account(a *core.Accounting) { a.Hear(&ls.Table) }

// smallLeaseVersion is the cluster version from which a lease counts without largeIndexBytes, the
// memory that its index entries need on nodes of earlier releases.
const smallLeaseVersion, largeIndexBytes = 7, 1024

func (ls *Leases) footprint() int {
	if !ls.meta.Supports(smallLeaseVersion) {
		return ls.Table.Footprint() + ls.Table.Len()*largeIndexBytes
	}
	return ls.Table.Footprint()
}

func (*Leases) BelongsTo() core.Side { return core.Data }
func (*Leases) Scoped()              {}

func (ls *Leases) Merge(mg *core.RestoreMerge) {
	ls.keepRenewals(Of(mg.Present))
	if mg.SameCluster { // the keys of another cluster could not decrypt the data
		ls.keepAmendments(Of(mg.Present))
	}
	if !mg.Preview {
		if mg.Inherits {
			ls.InheritAll()
		}
		ls.revokeIssuedSince(Of(mg.Present), &mg.Snapshot)
		keepAllowances(mg)
	}
}

// keepAllowances lets the revocations in a namespace that the restore removes reach the addresses that it was allowed.
func keepAllowances(mg *core.RestoreMerge) {
	restored := &mg.Restored.Namespaces.Table
	for _, mt := range ordered.All(mg.Restored.Mounts.Disabled) {
		id := namespace.Of(mt.Path)
		if present := mg.Present.Namespaces.Table.AllowanceOf(id); restored.Get(id) == nil && !present.IsZero() {
			*restored = restored.KeepAllowance(id, present)
		}
	}
}

// revokeIssuedSince revokes all leases of the present state now that are missing in ls, the
// restored snapshot. They were issued after the snapshot.
func (ls *Leases) revokeIssuedSince(now *Leases, snapshot *core.Metadata) {
	enabled := ls.mounts.UUIDs()
	ended := func(l *lease.Lease) bool { return endedAtOrigin(l, snapshot, now.meta) }
	ls.Table.RevokeUnknownExcept(&now.Table, ls.meta.At, ended, func(uuid string) {
		if _, disabled := ordered.Get(ls.mounts.Disabled, uuid); enabled[uuid] || disabled {
			return
		}
		mt, ok := ordered.Get(now.mounts.Disabled, uuid)
		if !ok {
			mt = now.mounts.MountByUUID(uuid)
		}
		core.PutCounted(&ls.mounts.Disabled, uuid, mt, mount.Footprint)
		ls.mounts.SetStorage(uuid, ordered.At(now.mounts.Stores, uuid))
	})
	for _, mt := range append(ordered.Values(ls.mounts.Enabled), ordered.Values(ls.mounts.Disabled)...) {
		if ls.meta.Supports(core.KeptStorageVersion) && ls.Table.OfMount(mt.UUID) > 0 {
			restored, present := ordered.At(ls.mounts.Stores, mt.UUID), ordered.At(now.mounts.Stores, mt.UUID)
			ls.mounts.SetStorage(mt.UUID, keepMeansOfRevocation(core.LayoutOf(ls.mounts.Layouts, &mt), restored, present, ls.meta.At))
		}
	}
}

// Compare lists the live leases that the restore ends. Their revocation cannot be taken back.
func (f FrozenLeases) Compare(c *core.RestoreComparison) {
	isLive := func(l *lease.Lease) bool { return l.State == lease.Active && l.Expires > c.Now }
	stays := map[string]bool{}
	f.Table.Leases(func(l *lease.Lease) error { stays[l.ID] = isLive(l); return nil })
	core.FrozenOf[FrozenLeases](c.Present).Table.Leases(func(l *lease.Lease) error {
		if isLive(l) && !stays[l.ID] && l.Certificate == nil {
			c.Changes.Add(ChangeOfLease, core.RestoreRemoves, l.ID)
		}
		return nil
	})
}

// The kinds of the snapshot rows of leases.
const (
	RowLeases                core.RowKind = 110 // header of the leases
	RowLease                 core.RowKind = 111
	RowRemovedOwner          core.RowKind = 112 // removed token with unrevoked leases
	RowLeasePrefixRevocation core.RowKind = 113
)

func (ls *Leases) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowLeases, "lease_header", ls.Table.RestoreHeader),
		core.NewRowType(RowLease, "leases", ls.Table.RestoreLease),
		core.NewRowType(RowRemovedOwner, "removed_lease_owners", ls.Table.RestoreRemovedOwner),
		core.NewRowType(RowLeasePrefixRevocation, "lease_prefix_revocations", ls.Table.RestorePrefixRevocation),
	}
}

func (ls *Leases) Link(*core.Restorer) error {
	if err := ls.Table.BuildIndexes(); err != nil {
		return fmt.Errorf("restoring leases: %w", err)
	}
	return nil
}

// FrozenLeases is an immutable copy of Leases.
type FrozenLeases struct{ Table *lease.Frozen }

func (ls *Leases) Freeze(*core.Machine) core.FrozenArea { return FrozenLeases{ls.Table.Freeze()} }
func (f FrozenLeases) Portable() core.FrozenArea        { return f }

func (f FrozenLeases) Rows() []core.RowSet {
	return []core.RowSet{
		core.RowIf(f.Table.Header() != lease.Header{}, RowLeases, f.Table.Header()),
		{Kind: RowLease, Each: func(yield func(any) error) error {
			return f.Table.Leases(func(l *lease.Lease) error { return yield(*l) })
		}},
		core.RowsOf(RowRemovedOwner, f.Table.RemovedOwners()),
		core.RowsOf(RowLeasePrefixRevocation, f.Table.PrefixRevocations()),
	}
}
