package fsm

import (
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// leaseStep is the number of leases that one log entry moves to the revocation queue, because of
// dead tokens, revoked prefixes and deadlines. Each takes about ten microseconds.
const leaseStep = 512

// Leases holds the leases of secrets engines and their pending revocations. A lease is alive only
// while its token is, and keeps the storage of its mount until it is revoked.
type Leases struct {
	table lease.Table

	meta         *metadata
	tokens       *Tokens
	mounts       *MountTable
	quotas       *LeaseQuotas
	certificates *Certificates
}

func (ls *Leases) init(m *Machine) {
	*ls = Leases{
		meta: &m.meta, tokens: &m.tokens, mounts: &m.mounts, quotas: &m.leaseQuotas, certificates: &m.certificates,
	}
	ls.table.OnChange = func(old, l *lease.Lease) {
		ls.addEvent(old, l)
		ls.certificates.leaseChanged(l)
	}
}

func (ls *Leases) removeToken(h token.Hash) { ls.table.OwnerRemoved(h) }

// LeaseDraft is a lease as proposed. Its owner is the caller, and apply sets the times.
type LeaseDraft struct {
	ID        string        `cbor:"1,keyasint"` // path of the request and a random name
	TTL       time.Duration `cbor:"2,keyasint"`
	MaxTTL    time.Duration `cbor:"3,keyasint"`
	Renewable bool          `cbor:"4,keyasint,omitempty"`
	Resource  string        `cbor:"5,keyasint,omitempty"`
	Data      []byte        `cbor:"6,keyasint,omitempty"` // encrypted
}

// add adds a lease of the caller and writes the storage of the engine. For certificate, see lease.Lease.
func (ls *Leases) add(step *Transact, d *LeaseDraft, state lease.State, certificate []byte, x *applyContext) Result {
	mt := ordered.At(ls.mounts.byPath, step.Mount)
	switch {
	case x.caller == 0:
		return refuse(Invalid, refusal.LeaseWithoutCaller)
	case step.Login != nil || step.Renew != nil:
		return refuse(Invalid, refusal.SeveralEffects)
	case mt.Auth() || !strings.HasPrefix(d.ID, mt.Path):
		return refuse(Invalid, refusal.LeaseOutsideMount, mt.Path)
	case d.TTL <= 0 || d.MaxTTL < d.TTL:
		return refuse(Invalid, refusal.InvalidLeaseTTL, d.TTL, d.MaxTTL)
	}
	after, err := step.storageAfterWrites(ordered.At(ls.mounts.stores, step.UUID), ls.meta)
	if err != nil {
		return refuseFor(Invalid, err)
	}
	if ls.meta.supports(maxLifeVersion) {
		d.TTL, d.MaxTTL = min(d.TTL, MaxLife), min(d.MaxTTL, MaxLife)
	}
	l := lease.Lease{
		ID: d.ID, Owner: step.Caller.Token, Mount: mt.UUID, State: state, Resource: d.Resource, Data: d.Data,
		Certificate: certificate,
		Lifetime: lease.Lifetime{
			Issued: x.at, Expires: x.at.Add(d.TTL), TTL: d.TTL, MaxTTL: d.MaxTTL, Renewable: d.Renewable,
		},
	}
	if state == lease.Intended {
		l.Until = x.at.Add(lease.IntentLife)
	}
	if r, ok := ls.quotas.admitFor(x.caller,
		leasecount.OfLease(l.Path(), ls.tokens.forest.Token(x.caller).Login())); !ok {
		return r
	}
	switch err := ls.table.Add(l); err {
	case nil:
	case lease.ErrFull, lease.ErrTooMany:
		return refuseFor(Unavailable, err)
	default:
		return refuseFor(Invalid, err)
	}
	ls.mounts.setStorage(step.UUID, after)
	return Result{Granted: d.TTL}
}

// findLive returns the lease with that ID if it is alive at now.
func (ls *Leases) findLive(id string, now token.Instant) (*lease.Lease, bool) {
	l, ok := ls.table.Row(id)
	return l, ok && ls.alive(l, now)
}

// alive reports whether l is a lease that has not expired, and whose ID prefix and token are
// not revoked.
func (ls *Leases) alive(l *lease.Lease, now token.Instant) bool {
	return ls.table.Holds(l, now) && ls.tokens.forest.Alive(ls.tokens.forest.Find(l.Owner), now)
}

// revokeBelow revokes the leases below path, and the lease with the ID path.
func (ls *Leases) revokeBelow(path string, forced bool) {
	if ls.table.Len() == 0 {
		return
	}
	if l, ok := ls.table.Row(path); ok && l.State == lease.Active {
		ls.table.Revoke(l, ls.meta.at, forced)
	}
	if ls.meta.supports(singleLeasePrefixVersion) {
		ls.table.RevokePrefixOnce(path+"/", forced)
	} else {
		ls.table.RevokePrefix(path+"/", forced)
	}
}

// finishDisabledMount deletes a disabled mount and its storage after its last lease was revoked.
func (ls *Leases) finishDisabledMount(uuid string) {
	if _, ok := ordered.Get(ls.mounts.disabled, uuid); ok && ls.table.OfMount(uuid) == 0 {
		ls.mounts.disabled = ordered.Delete(ls.mounts.disabled, uuid)
		ls.mounts.setStorage(uuid, storage.Store{})
	}
}

// Get returns the live lease with that ID.
func (ls *Leases) Get(id string, now token.Instant) (lease.Lease, bool) {
	l, ok := ls.findLive(id, ls.meta.now(now))
	if !ok {
		return lease.Lease{}, false
	}
	return *l, true
}

// OwnedBy returns at most limit live leases of a live token, oldest first, starting behind the
// lease whose Seq is after.
func (ls *Leases) OwnedBy(owner token.Hash, after uint64, limit int, now token.Instant) (rows []lease.Lease) {
	ls.table.WalkOwned(owner, after, func(l *lease.Lease) bool {
		if ls.table.Holds(l, ls.meta.now(now)) {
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
	if ls.table.OfMount(uuid) == 0 {
		return false, "", false
	}
	ls.table.Walk("", after, func(l *lease.Lease) bool {
		found, next = l.Mount == uuid && l.Issued < before, l.ID
		limit--
		more = limit == 0
		return !found && !more
	})
	return found, next, more
}

// CountByMount counts the live leases of each mount, by path. It inspects all leases.
func (ls *Leases) CountByMount(now token.Instant) map[string]int {
	now = ls.meta.now(now)
	counts, paths := map[string]int{}, map[string]string{}
	for _, mt := range ordered.All(ls.mounts.byPath) {
		paths[mt.UUID] = mt.Path
	}
	ls.table.Walk("", "", func(l *lease.Lease) bool {
		if ls.alive(l, now) {
			counts[paths[l.Mount]]++
		}
		return true
	})
	return counts
}

// Empty reports whether there is no lease, intent or pending revocation.
func (ls *Leases) Empty() bool { return ls.table.Len() == 0 }

// NextDeadline returns the earliest deadline of all leases and intents, 0 if there is none.
func (ls *Leases) NextDeadline() token.Instant { return ls.table.NextDeadline() }

// check verifies that the owners of leases are tokens and that their mounts exist.
func (ls *Leases) check(*Machine) error {
	if err := ls.table.Check(ls.meta.at); err != nil {
		return err
	}
	for h := range ls.table.Owners {
		if ls.tokens.forest.Find(h) == 0 {
			return fmt.Errorf("leases of token %s, which is gone", h)
		}
	}
	known := map[string]bool{}
	for _, mt := range ordered.All(ls.mounts.byPath) {
		known[mt.UUID] = true
	}
	for uuid, mt := range ordered.All(ls.mounts.disabled) {
		if known[uuid] || mt.UUID != uuid || ls.table.OfMount(uuid) == 0 {
			return fmt.Errorf("disabled mount %s has %d leases; also enabled: %v",
				uuid, ls.table.OfMount(uuid), known[uuid])
		}
		known[uuid] = true
	}
	var wrong error
	ls.table.Walk("", "", func(l *lease.Lease) bool {
		if !known[l.Mount] {
			wrong = fmt.Errorf("lease %s of mount %s, which is gone", l.ID, l.Mount)
		}
		return wrong == nil
	})
	return wrong
}

func (ls *Leases) memory() []memoryCount {
	return []memoryCount{{"leases", ls.footprint}}
}

// smallLeaseVersion is the cluster version from which a lease counts without largeIndexBytes, the
// memory that its index entries need on nodes of earlier releases.
const smallLeaseVersion, largeIndexBytes = 7, 1024

func (ls *Leases) footprint() int {
	if !ls.meta.supports(smallLeaseVersion) {
		return ls.table.Footprint() + ls.table.Len()*largeIndexBytes
	}
	return ls.table.Footprint()
}

func (ls *Leases) merge(mg *restoreMerge) {
	if !mg.preview {
		ls.revokeIssuedSince(&mg.present.leases)
	}
}

// revokeIssuedSince revokes all leases of the present state now that are missing in ls, the
// restored snapshot. They were issued after the snapshot.
func (ls *Leases) revokeIssuedSince(now *Leases) {
	enabled := ls.mounts.uuids()
	ls.table.RevokeUnknown(&now.table, ls.meta.at, func(uuid string) {
		if _, disabled := ordered.Get(ls.mounts.disabled, uuid); enabled[uuid] || disabled {
			return
		}
		mt, ok := ordered.Get(now.mounts.disabled, uuid)
		if !ok {
			mt = now.mounts.mountByUUID(uuid)
		}
		putCounted(&ls.mounts.disabled, uuid, mt, mount.Footprint)
		ls.mounts.setStorage(uuid, ordered.At(now.mounts.stores, uuid))
	})
	for _, mt := range append(ordered.Values(ls.mounts.byPath), ordered.Values(ls.mounts.disabled)...) {
		if now.meta.supports(KeptStorageVersion) && ls.table.OfMount(mt.UUID) > 0 {
			restored, present := ordered.At(ls.mounts.stores, mt.UUID), ordered.At(now.mounts.stores, mt.UUID)
			ls.mounts.setStorage(mt.UUID, keepMeansOfRevocation(layoutOf(ls.mounts.layouts, &mt), restored, present, ls.meta.at))
		}
	}
}

// compare lists the live leases that the restore ends. Their revocation cannot be taken back.
func (f frozenLeases) compare(c *restoreComparison) {
	isLive := func(l *lease.Lease) bool { return l.State == lease.Active && l.Expires > c.now }
	stays := map[string]bool{}
	f.table.Leases(func(l *lease.Lease) error { stays[l.ID] = isLive(l); return nil })
	frozenOf[frozenLeases](c.present).table.Leases(func(l *lease.Lease) error {
		if isLive(l) && !stays[l.ID] && l.Certificate == nil {
			c.changes.add(changeOfLease, RestoreRemoves, l.ID)
		}
		return nil
	})
}

// The kinds of the snapshot rows of leases.
const (
	RowLeases                RowKind = 110 // header of the leases
	RowLease                 RowKind = 111
	RowRemovedOwner          RowKind = 112 // removed token with unrevoked leases
	RowLeasePrefixRevocation RowKind = 113
)

func (ls *Leases) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowLeases, "lease_header", decoding(ls.table.RestoreHeader)},
		{RowLease, "leases", decoding(ls.table.RestoreLease)},
		{RowRemovedOwner, "removed_lease_owners", decoding(ls.table.RestoreRemovedOwner)},
		{RowLeasePrefixRevocation, "lease_prefix_revocations", decoding(ls.table.RestorePrefixRevocation)},
	}
}

func (ls *Leases) link(*Restorer) error {
	if err := ls.table.BuildIndexes(); err != nil {
		return fmt.Errorf("restoring leases: %w", err)
	}
	return nil
}

// frozenLeases is an immutable copy of Leases.
type frozenLeases struct{ table *lease.Frozen }

func (ls *Leases) freeze(*Machine) frozenArea { return frozenLeases{ls.table.Freeze()} }
func (f frozenLeases) portable() frozenArea   { return f }

func (f frozenLeases) rows() []rowSet {
	return []rowSet{
		rowIf(f.table.Header() != lease.Header{}, RowLeases, f.table.Header()),
		{RowLease, func(yield func(any) error) error {
			return f.table.Leases(func(l *lease.Lease) error { return yield(*l) })
		}},
		rowsOf(RowRemovedOwner, f.table.RemovedOwners()),
		rowsOf(RowLeasePrefixRevocation, f.table.PrefixRevocations()),
	}
}
