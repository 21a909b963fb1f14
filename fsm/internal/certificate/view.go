package certificate

import (
	"iter"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// View is the part of a Table that readers need. A copy is immutable.
type View struct {
	byID, byExpiry ordered.Tree[*Record]
	ties           ordered.Tree[*Record] // the tied certificates that are not listed, by Record.tieKey
	lists          ordered.Tree[List]    // by IssuerID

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
}

// List is the revocation list of one issuer. It is immutable.
type List struct {
	// Version is the time of the last change, unless that would not have increased it.
	Version token.Instant
	entries ordered.Tree[Entry] // by serial
}

// Entry is a revoked certificate.
type Entry struct{ RevokedAt, NotAfter token.Instant }

// Len returns the number of entries.
func (l List) Len() int { return ordered.Len(l.entries) }

// All yields the entries in the order of their serials.
func (l List) All(yield func(serial string, e Entry) bool) { ordered.From(l.entries, "", yield) }

// Len returns the number of certificates and issuers, including those that await Reclaim.
func (v *View) Len() int { return ordered.Len(v.byID) }

// Ties returns the number of tied certificates that are in no revocation list.
func (v *View) Ties() int { return ordered.Len(v.ties) }

// Tied yields the certificates that Ties counts.
func (v *View) Tied(yield func(*Record) bool) { below(v.ties, "", "")(yield) }

// ListedLen returns the number of entries in all revocation lists.
func (v *View) ListedLen() int { return ordered.Weight(v.lists) }

// Find returns a certificate, even if it has expired, or nil.
func (v *View) Find(id ID) *Record { return ordered.At(v.byID, string(id)) }

// Mounts yields the UUIDs of the mounts with certificates or issuers, also those of removed mounts.
func (v *View) Mounts(yield func(uuid string) bool) {
	for from, more := "", true; more; {
		more = false
		ordered.From(v.byID, from, func(_ string, c *Record) bool {
			from, more = c.Mount()+"\x01", yield(c.Mount())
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
	return ordered.At(v.List(c.Mount(), c.Issuer()).entries, c.Serial()).RevokedAt
}

// Roots yields the certificates that a mount has both as a self-signed issuer and under their serial,
// in the second form.
func (v *View) Roots(mount string) iter.Seq[*Record] {
	return func(yield func(*Record) bool) {
		for issuer := range below(v.byID, mount+ofIssuer, "") {
			c := v.Find(SerialID(mount, issuer.Serial()))
			if c != nil && c.Issuer() == issuer.Issuer() && c.data[c.end:] == issuer.data[issuer.end:] && !yield(c) {
				return
			}
		}
	}
}

// Serials returns at most limit serials of a mount's unexpired certificates, starting behind after.
func (v *View) Serials(mount, after string, limit int, now token.Instant) (serials []string) {
	for c := range below(v.byID, string(SerialID(mount, "")), after) {
		if len(serials) == limit {
			break
		}
		if !c.Expired(now) {
			serials = append(serials, c.Serial())
		}
	}
	return serials
}

// ListedSerials is Serials for the entries of a mount's revocation lists.
func (v *View) ListedSerials(mount, after string, limit int, now token.Instant) (serials []string) {
	for l := range v.Lists(mount) {
		n := 0
		ordered.From(l.entries, after+"\x00", func(serial string, e Entry) bool {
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
func (v *View) OfMount(mount string) iter.Seq[*Record] { return below(v.byID, mount+"\x00", "") }

// HasMount reports whether a mount has certificates, issuers or lists.
func (v *View) HasMount(mount string) bool {
	return hasPrefix(v.byID, mount+"\x00") || hasPrefix(v.lists, mount+"\x00")
}

// ByExpiry yields the certificates and issuers in the order of Record.ExpiryKey.
func (v *View) ByExpiry(yield func(*Record) bool) { below(v.byExpiry, "", "")(yield) }

// NextExpiry returns the earliest NotAfter, 0 if there is no certificate.
func (v *View) NextExpiry() token.Instant {
	for c := range v.ByExpiry {
		return c.NotAfter()
	}
	return 0
}

// NextDeadline returns the time from which Reclaim has an expired certificate to remove, or 0.
func (v *View) NextDeadline() token.Instant {
	if next := v.NextExpiry(); next != 0 {
		return next.Add(lastSecond)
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
