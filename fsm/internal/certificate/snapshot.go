package certificate

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Header holds the counter and the unfinished work of a Table. The CBOR keys are on disk: never reuse
// one.
type Header struct {
	LastHolder    uint64           `cbor:"1,keyasint,omitempty"`
	RemovedMounts []string         `cbor:"2,keyasint,omitempty"`
	LastSwept     []byte           `cbor:"3,keyasint,omitempty"`
	SweptMounts   []string         `cbor:"4,keyasint,omitempty"`
	NextChecked   uint64           `cbor:"5,keyasint,omitempty"`
	Paths         []PathRevocation `cbor:"6,keyasint,omitempty"`
	EndedIssuers  []EndedIssuer    `cbor:"7,keyasint,omitempty"`
	Retention     *Retention       `cbor:"8,keyasint,omitempty"`
}

// ListVersion is the version of a revocation list. The CBOR keys are on disk: never reuse one.
type ListVersion struct {
	Mount   string        `cbor:"1,keyasint"`
	Issuer  string        `cbor:"2,keyasint"`
	Version token.Instant `cbor:"3,keyasint"`
}

// Header returns the header, and false if it is empty.
func (v *View) Header() (Header, bool) {
	h := Header{
		LastHolder: v.lastHolder, RemovedMounts: ordered.Keys(v.removedMounts), LastSwept: []byte(v.lastSwept),
		SweptMounts: ordered.Keys(v.sweptMounts), NextChecked: v.nextChecked,
		Paths:        slices.Collect(below(v.paths, "", "")),
		EndedIssuers: v.endedIssuers,
	}
	if r := v.retention; r.Until != 0 {
		h.Retention = &r
	}
	return h, v.lastHolder > 0 || h.Retention != nil || len(h.RemovedMounts)+len(h.SweptMounts)+len(h.EndedIssuers) > 0
}

// ListVersions yields the versions of all lists, sorted by mount and issuer.
func (v *View) ListVersions(yield func(ListVersion) bool) {
	ordered.From(v.lists, "", func(id string, l List) bool {
		mount, issuer, _ := strings.Cut(id, ofIssuer)
		return yield(ListVersion{mount, issuer, l.Version})
	})
}

// Records yields all certificates and issuers, sorted by ID.
func (v *View) Records(yield func(*Record) bool) { v.byID("", "")(yield) }

// Rows yields the rows of Records.
func (v *View) Rows(yield func(Row) bool) {
	v.Records(func(c *Record) bool {
		r := c.Row()
		r.Listed = v.Listed(c)
		return yield(r)
	})
}

// RestoreHeader adds the header of a snapshot, which precedes the other rows.
func (t *Table) RestoreHeader(h Header) error {
	if _, exists := t.Header(); exists {
		return errors.New("a second header of certificates")
	}
	t.lastHolder, t.lastSwept, t.nextChecked = h.LastHolder, string(h.LastSwept), h.NextChecked
	t.SetEndedIssuers(h.EndedIssuers)
	if h.Retention != nil {
		t.retention = *h.Retention
	}
	for _, p := range h.Paths {
		t.paths = ordered.Put(t.paths, string(p.Path), p, 0)
	}
	for _, uuid := range h.SweptMounts {
		t.sweptMounts = ordered.Put(t.sweptMounts, uuid, struct{}{}, 0)
	}
	for _, uuid := range h.RemovedMounts {
		t.removedMounts = ordered.Put(t.removedMounts, uuid, struct{}{}, 0)
	}
	return nil
}

// RestoreHolder adds a holder of a snapshot, before its certificates.
func (t *Table) RestoreHolder(h Holder) error {
	if h.Number == 0 || h.Number > t.lastHolder || t.Holder(h.Number).Number != 0 ||
		h.Ended == 0 && ordered.At(t.numbers, string(h.Token[:])) != 0 {
		return fmt.Errorf("holder %d of certificates is unknown or a duplicate", h.Number)
	}
	t.addHolder(h)
	return nil
}

// RestoreList adds a list of a snapshot, before its certificates.
func (t *Table) RestoreList(l ListVersion) error {
	if l.Version <= 0 || !validMount(l.Mount) || t.List(l.Mount, l.Issuer).Version != 0 {
		return fmt.Errorf("revocation list %q of mount %q is invalid or a duplicate", l.Issuer, l.Mount)
	}
	t.putList(IssuerID(l.Mount, l.Issuer), List{Version: l.Version})
	return nil
}

func validMount(uuid string) bool { return uuid != "" && !strings.Contains(uuid, "\x00") }

// RestoreRow adds a certificate of a snapshot.
func (t *Table) RestoreRow(r Row) error {
	switch {
	case !r.Valid() || !validMount(r.Mount) || t.Find(r.ID()) != nil || r.IsIssuer && (r.Holder != 0 || r.Listed != 0):
		return fmt.Errorf("certificate %x of mount %q is invalid or a duplicate", r.Serial, r.Mount)
	case r.Listed != 0:
		t.putList(IssuerID(r.Mount, r.Issuer), t.listWith(t.insert(&r), r.Listed))
	case r.Holder != 0 && t.Holder(r.Holder).Number == 0:
		return fmt.Errorf("certificate %x has the unknown holder %d", r.Serial, r.Holder)
	default:
		t.Add(r)
	}
	return nil
}

// RaiseVersions gives each list of the mounts a version above those in t and in other.
func (t *Table) RaiseVersions(other *View, mounts map[string]bool, now token.Instant) {
	for _, source := range []View{t.View, *other} {
		for v := range source.ListVersions {
			if l := t.List(v.Mount, v.Issuer); mounts[v.Mount] {
				l.Version = max(l.Version, v.Version)
				t.changeList(IssuerID(v.Mount, v.Issuer), l, now)
			}
		}
	}
}

// Check verifies the invariants of the package.
func (t *Table) Check() error {
	var ties, listed, bytes int
	tiesOf, shares := map[uint64]int{}, map[Requester]int64{}
	for c := range t.ByExpiry {
		isListed, isTied := t.Listed(c) != 0, c.Holder() != 0 && t.ties.Has(c.tieKey())
		indexed, _ := t.ids.Get(string(c.ID()))
		if indexed.Header != c.key[:numberBytes] || isTied != (c.Holder() != 0 && !isListed) {
			return fmt.Errorf("certificate %q: the indexes by ID or of ties are wrong", c.ID())
		}
		if isTied {
			ties++
			tiesOf[c.Holder()]++
		} else if isListed {
			listed++
		}
		bytes += c.footprint()
		shares[c.requester()] += int64(c.footprint())
	}
	if t.ids.Len() != t.Len() || ties != t.Ties() || listed != t.ListedLen() ||
		bytes != t.bytes || !maps.Equal(shares, t.shares) {
		return fmt.Errorf("%d certificates, %d tied and %d listed, disagree with their indexes or counts",
			t.Len(), ties, listed)
	}
	for l := range t.ListVersions {
		if l.Version <= 0 {
			return fmt.Errorf("revocation list %q of mount %s has no version", l.Issuer, l.Mount)
		}
	}
	return t.checkHolders(tiesOf)
}

func (t *Table) checkHolders(tiesOf map[uint64]int) error {
	for h := range t.Holders {
		indexed := ordered.At(t.numbers, string(h.Token[:]))
		if h.Ended != 0 {
			indexed = ordered.At(t.ended, h.endedKey())
		}
		if h.Ties == 0 || h.Ties != tiesOf[h.Number] || indexed != h.Number {
			return fmt.Errorf("holder %d counts %d of %d ties, and is indexed as %d",
				h.Number, h.Ties, tiesOf[h.Number], indexed)
		}
	}
	if n := ordered.Len(t.holders); n != len(tiesOf) || n != ordered.Len(t.numbers)+ordered.Len(t.ended) {
		return fmt.Errorf("%d holders, but %d have ties and %d are indexed",
			n, len(tiesOf), ordered.Len(t.numbers)+ordered.Len(t.ended))
	}
	return nil
}
