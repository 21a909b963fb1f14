// Package revokedpath records which source paths were revoked, and when. Batch tokens are not
// stored, so their revocation is decided from the path and version that they contain.
//
// Contract: a token is dead if its path, or a path above it, was revoked after the token was
// issued. It is also dead if a restore has discarded the state that issued it (LostRange). A Table
// is bounded: when it overflows, the oldest entry is widened to all paths. That never revives a
// token, and additionally revokes only tokens that are older than all entries.
package revokedpath

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of a Table. Longer prefixes are ignored, because no batch token has a longer path.
const (
	MaxEntries = 16_384
	MaxPath    = 1024 // bytes
)

// Retention is the time for which an entry is kept. No batch token lives longer.
const Retention = 366 * 24 * time.Hour

// Version is a position in the history of the state: the number of restores and a log index. It
// never decreases.
type Version struct {
	Restores uint64 `cbor:"1,keyasint,omitempty"`
	Index    uint64 `cbor:"2,keyasint"`
}

// Before reports whether p comes before q.
func (p Version) Before(q Version) bool {
	return p.Restores < q.Restores || (p.Restores == q.Restores && p.Index < q.Index)
}

// Compare orders versions.
func (p Version) Compare(q Version) int {
	return cmp.Or(cmp.Compare(p.Restores, q.Restores), cmp.Compare(p.Index, q.Index))
}

// Entry revokes the tokens that were issued at Prefix or below it before Version. The empty prefix
// covers all paths. The CBOR keys are on disk: never reuse one.
type Entry struct {
	Prefix  string        `cbor:"1,keyasint,omitempty"`
	Version Version       `cbor:"2,keyasint"`
	At      token.Instant `cbor:"3,keyasint"`
}

// Table holds the revoked paths and lost ranges. The zero Table is empty. Changing a Table does not
// affect its copies.
type Table struct {
	entries    ordered.Tree[Entry]  // by number, which follows the order of versions
	byPrefix   ordered.Tree[string] // number by prefix
	number     uint64               // of the newest entry
	last       Version              // of the newest entry
	lostRanges []LostRange          // sorted and disjoint
}

// Len returns the number of entries.
func (t *Table) Len() int { return ordered.Len(t.entries) }

// Footprint returns the estimated memory of the entries.
func (t *Table) Footprint() int {
	return ordered.Len(t.entries)*2*footprint.TreeEntry + footprint.Text(ordered.Weight(t.entries))
}

// All returns the entries, oldest first.
func (t *Table) All() []Entry {
	all := make([]Entry, 0, ordered.Len(t.entries))
	ordered.From(t.entries, "", func(_ string, x Entry) bool {
		all = append(all, x)
		return true
	})
	return all
}

// Add records the revocation of a prefix without a trailing slash. It drops the entries that n
// covers, and those older than Retention.
func (t *Table) Add(n Entry) {
	if len(n.Prefix) > MaxPath {
		return
	}
	for number, old, ok := t.oldest(); ok && old.At.Add(Retention) <= n.At; number, old, ok = t.oldest() {
		t.remove(number, old.Prefix)
	}
	t.removeBelow(n.Prefix)
	t.put(n)
	if ordered.Len(t.entries) > MaxEntries {
		t.mergeOldest()
	}
}

// ClearEntries removes all entries, and keeps the lost ranges.
func (t *Table) ClearEntries() { *t = Table{lostRanges: t.lostRanges} }

// put appends an entry.
func (t *Table) put(n Entry) {
	t.number++
	t.set(string(binary.BigEndian.AppendUint64(nil, t.number)), n)
	t.last = n.Version
}

func (t *Table) set(number string, n Entry) {
	t.entries, t.byPrefix = ordered.Put(t.entries, number, n, len(n.Prefix)), ordered.Put(t.byPrefix, n.Prefix, number, 0)
}

func (t *Table) remove(number, prefix string) {
	t.entries, t.byPrefix = ordered.Delete(t.entries, number), ordered.Delete(t.byPrefix, prefix)
}

// oldest returns the first entry and its number, false if there is none.
func (t *Table) oldest() (number string, first Entry, ok bool) {
	ordered.From(t.entries, "", func(n string, x Entry) bool {
		number, first, ok = n, x, true
		return false
	})
	return number, first, ok
}

// removeBelow deletes the entries at path and below it, and returns the newest of them.
func (t *Table) removeBelow(path string) (number string, newest Entry) {
	below := path + "/"
	if path == "" {
		below = "" // every path
	}
	rest, cut := ordered.Cut(t.byPrefix, below)
	if n, ok := ordered.Get(rest, path); ok {
		rest, cut = ordered.Delete(rest, path), ordered.Put(cut, path, n, 0)
	}
	t.byPrefix = rest
	ordered.From(cut, "", func(_, n string) bool {
		if n > number {
			number = n
			newest, _ = ordered.Get(t.entries, n)
		}
		t.entries = ordered.Delete(t.entries, n)
		return true
	})
	return number, newest
}

// mergeOldest drops the oldest entry, and widens the next one to all paths so that it covers the
// dropped one.
func (t *Table) mergeOldest() {
	number, first, _ := t.oldest()
	t.remove(number, first.Prefix)
	number, first, _ = t.oldest()
	t.remove(number, first.Prefix)
	first.Prefix = ""
	t.set(number, first)
}

// MergeLargestMount makes room in a full table. It merges the entries of the mount with the most
// entries into one, so that many revocations at one mount do not affect other mounts.
func (t *Table) MergeLargestMount() {
	if ordered.Len(t.entries) < MaxEntries {
		return
	}
	counts, most := map[string]int{}, ""
	ordered.From(t.byPrefix, "", func(prefix, _ string) bool {
		m := mountOf(prefix)
		counts[m]++
		if counts[m] > counts[most] {
			most = m
		}
		return true
	})
	if counts[most] > 1 && most != "" {
		t.merge(most)
	}
}

// merge replaces the entries at and below a path with one.
func (t *Table) merge(path string) {
	number, newest := t.removeBelow(path)
	newest.Prefix = path
	t.set(number, newest)
}

// MakeRoom is MergeLargestMount for a cluster with namespaces. It first drops the entries of namespaces that
// are gone, because their batch tokens are refused anyway. The namespaces of a team then count together, so a
// team cannot escape the merge by spreading its revocations over children.
func (t *Table) MakeRoom(namespaces namespace.Table) {
	if ordered.Len(t.entries) < MaxEntries {
		return
	}
	var mounts []string
	counts, ofGroup := map[string]int{}, map[string]int{}
	groupOf := func(mount string) string { return cmp.Or(string(namespaces.TeamOf(namespace.Of(mount+"/"))), mount) }
	for prefix := range ordered.All(t.byPrefix) {
		m := mountOf(prefix + "/")
		counts[m]++
		if counts[m] == 1 {
			mounts = append(mounts, m)
		}
	}
	for _, m := range mounts {
		if id := namespace.Of(m + "/"); id != namespace.Root && !namespaces.Used(id) {
			t.removeBelow(m)
		}
		ofGroup[groupOf(m)] += counts[m]
	}
	mounts = slices.DeleteFunc(mounts, func(m string) bool { return counts[m] < 2 })
	if ordered.Len(t.entries) == MaxEntries && len(mounts) > 0 {
		most := slices.MaxFunc(mounts, func(a, b string) int {
			return cmp.Or(cmp.Compare(ofGroup[groupOf(a)], ofGroup[groupOf(b)]), cmp.Compare(counts[a], counts[b]))
		})
		if strings.HasPrefix(most, namespace.Mark) {
			t.merge(most)
		}
	}
	t.MergeLargestMount()
}

// mountOf returns the part of a path that names a mount. All paths of a namespace count as one mount, so
// that a team cannot spread its revocations over many.
func mountOf(path string) string {
	if home := namespace.Of(path); home != namespace.Root {
		return strings.TrimSuffix(home.Prefix(), "/")
	}
	first, rest, _ := strings.Cut(path, "/")
	if first != "auth" || rest == "" {
		return first
	}
	second, _, _ := strings.Cut(rest, "/")
	return first + "/" + second
}

// Revokes reports whether a token that was issued at path and version p is revoked.
func (t *Table) Revokes(path string, p Version) bool {
	if t.IsLost(p) {
		return true
	}
	if ordered.Len(t.entries) == 0 || !p.Before(t.last) {
		return false // issued after all revocations
	}
	if t.revokesPrefix("", p) || t.revokesPrefix(path, p) {
		return true
	}
	for i := 1; i < len(path); i++ {
		if path[i] == '/' && t.revokesPrefix(path[:i], p) {
			return true
		}
	}
	return false
}

func (t *Table) revokesPrefix(prefix string, p Version) bool {
	number, ok := ordered.Get(t.byPrefix, prefix)
	if !ok {
		return false
	}
	x, _ := ordered.Get(t.entries, number)
	return p.Before(x.Version)
}

// LostRange is a part of the history that a restore has discarded: the snapshot was taken at From
// and restored at To. All tokens issued in between are dead. The CBOR keys are on disk: never reuse
// one.
type LostRange struct {
	From Version       `cbor:"1,keyasint"`
	To   Version       `cbor:"2,keyasint"`
	At   token.Instant `cbor:"3,keyasint"`
	// Since, unless it is 0, also revokes the tokens that have a version up to From and were issued
	// from that time on. The version alone does not tell when a batch token was issued: such a
	// token needs no log entry, so one state can issue them for hours, and also while the next
	// entries are being committed.
	Since token.Instant `cbor:"4,keyasint,omitempty"`
	// FromAt is the time of the state From. It is 0 before cluster version 11.
	FromAt token.Instant `cbor:"5,keyasint,omitempty"`
}

// MaxLostRanges is small because each check of a batch token inspects all ranges.
const MaxLostRanges = 64

func (g LostRange) contains(p Version) bool { return g.From.Before(p) && p.Before(g.To) }

// IsLost reports whether a restore has discarded the state of version p.
func (t *Table) IsLost(p Version) bool {
	for _, g := range t.lostRanges {
		if g.contains(p) {
			return true
		}
	}
	return false
}

// LostRangeOf returns the range that has the version p, false if there is none.
func (t *Table) LostRangeOf(p Version) (LostRange, bool) {
	for _, g := range t.lostRanges {
		if g.contains(p) {
			return g, true
		}
	}
	return LostRange{}, false
}

// LostAtStart reports whether the field Since of a lost range revokes a token with the version p
// and the time of issue issued.
func (t *Table) LostAtStart(p Version, issued token.Instant) bool {
	return slices.ContainsFunc(t.lostRanges, func(g LostRange) bool {
		if g.Since == 0 || p.Restores != g.From.Restores {
			return false
		}
		if p == g.From {
			return issued >= g.Since
		}
		return p.Before(g.From) && issued > g.Since
	})
}

// LostRanges returns the ranges, oldest first. The caller must not modify them.
func (t *Table) LostRanges() []LostRange { return t.lostRanges }

// AddLostRange adds a range that ends after all others. It drops the ranges that n covers, and
// those older than Retention. On overflow it merges the two oldest, which may revoke more tokens
// but never fewer.
func (t *Table) AddLostRange(n LostRange) {
	ranges := slices.DeleteFunc(slices.Clone(t.lostRanges), func(g LostRange) bool {
		return g.At.Add(Retention) <= n.At || !g.From.Before(n.From)
	})
	ranges = append(ranges, n)
	if len(ranges) > MaxLostRanges {
		ranges[1].From, ranges[1].FromAt, ranges[1].Since = ranges[0].From, ranges[0].FromAt, ranges[0].Since
		ranges = ranges[1:]
	}
	t.lostRanges = ranges
}

// Restore adds the next entry of a snapshot.
func (t *Table) Restore(n Entry) error {
	if n.Version.Compare(t.last) < 0 {
		return fmt.Errorf("revoked path %q out of order", n.Prefix)
	}
	if _, ok := ordered.Get(t.byPrefix, n.Prefix); ok {
		return fmt.Errorf("duplicate revoked path %q", n.Prefix)
	}
	t.put(n)
	return nil
}

// RestoreLostRange adds the next range of a snapshot.
func (t *Table) RestoreLostRange(n LostRange) error {
	t.lostRanges = append(t.lostRanges, n)
	return nil // Check verifies the order
}

// Check verifies that entries and ranges are sorted, within their bounds, and not later than last.
func (t *Table) Check(last Version) error {
	if err := t.checkLostRanges(last); err != nil {
		return err
	}
	if ordered.Len(t.entries) > MaxEntries || ordered.Len(t.byPrefix) != ordered.Len(t.entries) {
		return fmt.Errorf("%d revoked paths with %d prefixes, at most %d",
			ordered.Len(t.entries), ordered.Len(t.byPrefix), MaxEntries)
	}
	before := Version{}
	for _, x := range t.All() {
		number, _ := ordered.Get(t.byPrefix, x.Prefix)
		known, _ := ordered.Get(t.entries, number)
		switch {
		case len(x.Prefix) > MaxPath || strings.HasSuffix(x.Prefix, "/"):
			return fmt.Errorf("invalid revoked path %q", x.Prefix)
		case known != x || last.Before(x.Version):
			return fmt.Errorf("revoked path %q at %v, known at %v, the state is at %v",
				x.Prefix, x.Version, known.Version, last)
		case x.Version.Before(before):
			return fmt.Errorf("revoked path %q out of order", x.Prefix)
		}
		before = x.Version
	}
	return nil
}

func (t *Table) checkLostRanges(last Version) error {
	if len(t.lostRanges) > MaxLostRanges {
		return fmt.Errorf("%d lost ranges, at most %d", len(t.lostRanges), MaxLostRanges)
	}
	for i, g := range t.lostRanges {
		isEmpty := !g.From.Before(g.To)
		endsInFuture := last.Before(g.To)
		overlapsPrevious := i > 0 && g.From.Before(t.lostRanges[i-1].To)
		if isEmpty || endsInFuture || overlapsPrevious {
			return fmt.Errorf("lost range from %v to %v, number %d; the state is at %v", g.From, g.To, i+1, last)
		}
	}
	return nil
}
