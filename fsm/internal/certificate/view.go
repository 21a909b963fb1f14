package certificate

import (
	"iter"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/paged"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// View is the part of a Table that readers need. A copy is immutable.
type View struct {
	store
	lists ordered.Tree[List] // by IssuerID

	holders    ordered.Tree[Holder] // by number
	numbers    ordered.Tree[uint64] // by the hashes of the tokens that are not removed
	ended      ordered.Tree[uint64] // the numbers of the other holders, by the time of their end
	lastHolder uint64

	nextChecked uint64                       // the holder at which CheckHolders continues, or 0
	paths       ordered.Tree[PathRevocation] // by path

	removedMounts ordered.Tree[struct{}] // by UUID, until Reclaim has visited their certificates
	lastSwept     string                 // the ID of the last one that it has visited
	sweptMounts   ordered.Tree[struct{}] // by UUID, from then until their revoked certificates have expired
	endedIssuers  []EndedIssuer          // is replaced, never changed

	retention Retention
}

// List is the revocation list of one issuer. It is immutable.
type List struct {
	// Version is the time of the last change, unless that would not have increased it.
	Version token.Instant
	entries paged.Map // by serial
}

// Entry is a revoked certificate.
type Entry struct{ RevokedAt, NotAfter token.Instant }

func (e Entry) pack() string { return numberKey(uint64(e.RevokedAt)) + numberKey(uint64(e.NotAfter)) }

func unpackEntry(s string) Entry {
	return Entry{token.Instant(numberAt(s)), token.Instant(numberAt(s[numberBytes:]))}
}

// Len returns the number of entries.
func (l List) Len() int { return l.entries.Len() }

// All yields the entries in the order of their serials.
func (l List) All(yield func(serial string, e Entry) bool) { l.from("", yield) }

func (l List) from(serial string, yield func(string, Entry) bool) {
	l.entries.From(serial, func(r paged.Row) bool { return yield(r.Key, unpackEntry(r.Header)) })
}

// Len returns the number of certificates and issuers, including those that await Reclaim.
func (v *View) Len() int { return v.records.Len() }

// Ties returns the number of tied certificates that are in no revocation list.
func (v *View) Ties() int { return v.ties.Len() }

// Tied yields the certificates that Ties counts.
func (v *View) Tied(yield func(*Record) bool) { v.byTie("", "")(yield) }

// ListedLen returns the number of entries in all revocation lists.
func (v *View) ListedLen() int { return ordered.Weight(v.lists) }

// Find returns a certificate, even if it has expired, or nil.
func (v *View) Find(id ID) *Record { return v.find(id) }

// Mounts yields the UUIDs of the mounts with certificates or issuers, also those of removed mounts.
func (v *View) Mounts(yield func(uuid string) bool) {
	for from, more := "", true; more; {
		more = false
		v.ids.From(from, func(r paged.Row) bool {
			mount, _, _ := strings.Cut(r.Key, "\x00")
			from, more = mount+"\x01", yield(mount)
			return false
		})
	}
}

// List returns the revocation list of an issuer.
func (v *View) List(mount, issuer string) List {
	return ordered.At(v.lists, string(IssuerID(mount, issuer)))
}

// Listed returns the time in the revocation list, 0 if the certificate is not in it.
func (v *View) Listed(c *Record) token.Instant {
	if c.IsIssuer() {
		return 0
	}
	if r, ok := v.List(c.Mount(), c.Issuer()).entries.Get(c.Serial()); ok {
		return unpackEntry(r.Header).RevokedAt
	}
	return 0
}

// Roots yields the certificates that a mount has both as a self-signed issuer and under their serial,
// in the second form.
func (v *View) Roots(mount string) iter.Seq[*Record] {
	return func(yield func(*Record) bool) {
		for issuer := range v.byID(mount+ofIssuer, "") {
			c := v.Find(SerialID(mount, issuer.Serial()))
			if c != nil && c.Issuer() == issuer.Issuer() && c.bytes() == issuer.bytes() && !yield(c) {
				return
			}
		}
	}
}

// Serials returns at most limit serials of a mount's unexpired certificates, starting behind after.
func (v *View) Serials(mount, after string, limit int, now token.Date) (serials []string) {
	prefix := string(SerialID(mount, ""))
	rowsBelow(v.ids, prefix, after, func(r paged.Row) bool {
		if len(serials) == limit {
			return false
		}
		if token.Instant(numberAt(r.Header)).Add(lastSecond) > now {
			serials = append(serials, r.Key[len(prefix):])
		}
		return true
	})
	return serials
}

// ListedSerials is Serials for the entries of a mount's revocation lists.
func (v *View) ListedSerials(mount, after string, limit int, now token.Date) (serials []string) {
	for l := range v.Lists(mount) {
		n := 0
		l.from(after+"\x00", func(serial string, e Entry) bool {
			if e.NotAfter.Add(lastSecond) > now {
				serials, n = append(serials, serial), n+1
			}
			return n < limit
		})
	}
	slices.Sort(serials)
	return serials[:min(limit, len(serials))]
}

// Lists yields the revocation lists of a mount.
func (v *View) Lists(mount string) iter.Seq[List] { return below(v.lists, mount+ofIssuer, "") }

// OfMount yields the certificates and issuers of a mount, sorted by ID.
func (v *View) OfMount(mount string) iter.Seq[*Record] { return v.byID(mount+"\x00", "") }

// HasMount reports whether a mount has certificates, issuers or lists.
func (v *View) HasMount(mount string) bool {
	return v.hasRecords(mount) || hasPrefix(v.lists, mount+"\x00")
}

// ByExpiry yields the certificates and issuers in the order of Record.ExpiryKey.
func (v *View) ByExpiry(yield func(*Record) bool) {
	v.records.From("", func(r paged.Row) bool { return yield(recordOf(r)) })
}

// NextExpiry returns the earliest NotAfter, 0 if there is no certificate.
func (v *View) NextExpiry() token.Date {
	for c := range v.ByExpiry {
		return c.NotAfter()
	}
	return 0
}

// below yields the values whose keys start with prefix and sort behind prefix+after.
func below[V any](m ordered.Tree[V], prefix, after string) iter.Seq[V] {
	return func(yield func(V) bool) {
		ordered.From(m, prefix+after+"\x00", func(key string, v V) bool { return strings.HasPrefix(key, prefix) && yield(v) })
	}
}

func hasPrefix[V any](m ordered.Tree[V], prefix string) bool {
	for range below(m, prefix, "") {
		return true
	}
	return false
}
