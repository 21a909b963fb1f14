package certificate

import (
	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/paged"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Table holds the certificates of all mounts. The zero Table is empty and ready for use.
type Table struct {
	View
	// OnRevoke, if set, receives each certificate that enters its revocation list. It must not use the
	// Table.
	OnRevoke func(*Record)
	// Calendar, if set, gives Reclaim the real time, by which certificates expire.
	Calendar func() token.Calendar
	// Retains, if set, reports the removed mounts whose issuers and untied certificates must stay.
	Retains func(mount string) bool

	shares  map[Requester]int64   // the footprints of the certificates
	watcher leasecount.TieWatcher // may be nil
	ledger  *namespace.Ledger     // may be nil
}

// Requester is the entity for which a certificate was stored, or else the token for which the
// request counts. All batch tokens that have neither are one requester.
type Requester [token.AccessorLength]byte

// RequesterOf returns the Requester for Row.Owner, and Row.Account or else Row.Accessor.
func RequesterOf(owner identity.ID, accessor token.Accessor) (r Requester) {
	if owner.IsZero() {
		copy(r[:], accessor)
	} else {
		copy(r[:], owner[:])
	}
	return r
}

// Share returns the estimated memory of a requester's certificates, revoked ones included.
func (t *Table) Share(r Requester) int64 { return t.shares[r] }

func (t *Table) addToShare(c *Record, bytes int) {
	if t.shares == nil {
		t.shares = map[Requester]int64{}
	}
	t.ledger.AddMemory(c.Path(), bytes)
	r := c.requester()
	if t.shares[r] += int64(bytes); t.shares[r] == 0 {
		delete(t.shares, r)
	}
}

// ReportTo makes the table add each later change to l. A certificate counts for the namespace of its request, also
// when its mount is gone.
func (t *Table) ReportTo(l *namespace.Ledger) { t.ledger = l }

// CountInto adds all certificates to l.
func (t *Table) CountInto(l *namespace.Ledger) {
	for c := range t.byExpiryAfter("") {
		l.AddMemory(c.Path(), c.footprint())
	}
}

// Footprint returns the estimated memory of the table.
func (t *Table) Footprint() int {
	const shareBytes, holderBytes, listBytes = 72, 3 * footprint.TreeEntry, 3 * footprint.TreeEntry
	return t.bytes + len(t.shares)*shareBytes +
		ordered.Len(t.holders)*holderBytes + ordered.Len(t.lists)*listBytes
}

// Add stores a valid row whose ID is not taken. It ignores Row.Listed.
func (t *Table) Add(r Row) {
	if c := t.insert(&r); r.Holder != 0 {
		t.tie(c)
	}
}

func (t *Table) insert(r *Row) *Record {
	c := pack(r)
	t.put(c)
	t.addToShare(c, c.footprint())
	return c
}

// Remove deletes a certificate, if it exists. now is the time of the change.
func (t *Table) Remove(id ID, now token.Instant) {
	c := t.Find(id)
	if c == nil {
		return
	}
	if t.Listed(c) != 0 {
		l := t.List(c.Mount(), c.Issuer())
		l.entries.Delete(c.Serial())
		t.changeList(IssuerID(c.Mount(), c.Issuer()), l, now)
	}
	t.untie(c)
	t.delete(c)
	t.addToShare(c, -c.footprint())
	t.forgetEmptyMount(c.Mount())
}

// Revoke adds a certificate to its revocation list with the time at, unless it is there already.
// now is the time of the change.
func (t *Table) Revoke(c *Record, at, now token.Instant) {
	if t.Listed(c) != 0 {
		return
	}
	t.untie(c)
	t.changeList(IssuerID(c.Mount(), c.Issuer()), t.listWith(c, at), now)
	if t.OnRevoke != nil {
		t.OnRevoke(c)
	}
}

func (t *Table) listWith(c *Record, revokedAt token.Instant) List {
	l := t.List(c.Mount(), c.Issuer())
	l.entries.Put(paged.Row{Key: c.Serial(), Header: Entry{revokedAt, c.NotAfter()}.pack()})
	return l
}

func (t *Table) changeList(id ID, l List, now token.Instant) {
	l.Version = max(l.Version+1, now)
	t.putList(id, l)
}

func (t *Table) putList(id ID, l List) { t.lists = ordered.Put(t.lists, string(id), l, l.Len()) }

// Pending reports whether Reclaim or CheckHolders has work other than expired certificates.
func (t *Table) Pending() bool {
	return ordered.Len(t.ended) > 0 || ordered.Len(t.removedMounts) > 0 || ordered.Len(t.paths) > 0 || t.ChecksHolders()
}

// Reclaim changes at most limit certificates. It revokes those of ended holders in the order of their
// ends, deletes expired ones that no Retention keeps, and then continues RevokeBelow and RemoveMount.
func (t *Table) Reclaim(now token.Instant, limit int) {
	for _, number := range ordered.All(t.ended) {
		ended := t.Holder(number).Ended
		for c := range t.byTie(numberKey(number), "") {
			if limit--; limit < 0 {
				return
			}
			t.Revoke(c, ended, now)
		}
	}
	date := now
	if t.Calendar != nil {
		date = t.Calendar().Date(now)
	}
	if limit = t.removeExpired(Moment{now, date}, limit); limit < 0 {
		return
	}
	t.sweepMounts(now, t.sweepPaths(now, limit*visitsPerChange))
}
