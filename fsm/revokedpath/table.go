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
	entries    ordered.Map[Entry]  // by number, which follows the order of versions
	byPrefix   ordered.Map[string] // number by prefix
	number     uint64              // of the newest entry
	last       Version             // of the newest entry
	lostRanges []LostRange         // sorted and disjoint
}

// Len returns the number of entries.
func (b *Table) Len() int { return b.entries.Len() }

// All returns the entries, oldest first.
func (b *Table) All() []Entry {
	all := make([]Entry, 0, b.entries.Len())
	b.entries.From("", func(_ string, x Entry) bool {
		all = append(all, x)
		return true
	})
	return all
}

// Add records the revocation of a prefix without a trailing slash. It drops the entries that n
// covers, and those older than Retention.
func (b *Table) Add(n Entry) {
	if len(n.Prefix) > MaxPath {
		return
	}
	for number, old, ok := b.oldest(); ok && old.At.Add(Retention) <= n.At; number, old, ok = b.oldest() {
		b.remove(number, old.Prefix)
	}
	b.removeBelow(n.Prefix)
	b.put(n)
	if b.entries.Len() > MaxEntries {
		b.mergeOldest()
	}
}

// put appends an entry.
func (b *Table) put(n Entry) {
	b.number++
	b.set(string(binary.BigEndian.AppendUint64(nil, b.number)), n)
	b.last = n.Version
}

func (b *Table) set(number string, n Entry) {
	b.entries, b.byPrefix = b.entries.Put(number, n, 0), b.byPrefix.Put(n.Prefix, number, 0)
}

func (b *Table) remove(number, prefix string) {
	b.entries, b.byPrefix = b.entries.Delete(number), b.byPrefix.Delete(prefix)
}

// oldest returns the first entry and its number, false if there is none.
func (b *Table) oldest() (number string, first Entry, ok bool) {
	b.entries.From("", func(n string, x Entry) bool {
		number, first, ok = n, x, true
		return false
	})
	return number, first, ok
}

// removeBelow deletes the entries at path and below it, and returns the newest of them.
func (b *Table) removeBelow(path string) (number string, newest Entry) {
	below := path + "/"
	if path == "" {
		below = "" // every path
	}
	rest, cut := b.byPrefix.Cut(below)
	if n, ok := rest.Get(path); ok {
		rest, cut = rest.Delete(path), cut.Put(path, n, 0)
	}
	b.byPrefix = rest
	cut.From("", func(_, n string) bool {
		if n > number {
			number = n
			newest, _ = b.entries.Get(n)
		}
		b.entries = b.entries.Delete(n)
		return true
	})
	return number, newest
}

// mergeOldest drops the oldest entry and widens the next one to all paths, which covers it.
func (b *Table) mergeOldest() {
	number, first, _ := b.oldest()
	b.remove(number, first.Prefix)
	number, first, _ = b.oldest()
	b.remove(number, first.Prefix)
	first.Prefix = ""
	b.set(number, first)
}

// MergeLargestMount makes room in a full table. It merges the entries of the mount with the most
// entries into one, so that many revocations at one mount do not affect other mounts.
func (b *Table) MergeLargestMount() {
	if b.entries.Len() < MaxEntries {
		return
	}
	counts, most := map[string]int{}, ""
	b.byPrefix.From("", func(prefix, _ string) bool {
		m := mountOf(prefix)
		if counts[m]++; counts[m] > counts[most] {
			most = m
		}
		return true
	})
	if counts[most] > 1 && most != "" {
		number, newest := b.removeBelow(most)
		newest.Prefix = most
		b.set(number, newest)
	}
}

// mountOf returns the part of a path that names a mount.
func mountOf(path string) string {
	first, rest, _ := strings.Cut(path, "/")
	if first != "auth" || rest == "" {
		return first
	}
	second, _, _ := strings.Cut(rest, "/")
	return first + "/" + second
}

// Revokes reports whether a token that was issued at path and version p is revoked.
func (b *Table) Revokes(path string, p Version) bool {
	for _, g := range b.lostRanges {
		if g.contains(p) {
			return true
		}
	}
	if b.entries.Len() == 0 || !p.Before(b.last) {
		return false // issued after all revocations
	}
	if b.revokesPrefix("", p) || b.revokesPrefix(path, p) {
		return true
	}
	for i := 1; i < len(path); i++ {
		if path[i] == '/' && b.revokesPrefix(path[:i], p) {
			return true
		}
	}
	return false
}

func (b *Table) revokesPrefix(prefix string, p Version) bool {
	number, ok := b.byPrefix.Get(prefix)
	if !ok {
		return false
	}
	x, _ := b.entries.Get(number)
	return p.Before(x.Version)
}

// LostRange is a part of the history that a restore has discarded: the snapshot was taken at From
// and restored at To. All tokens issued in between are dead. The CBOR keys are on disk: never reuse
// one.
type LostRange struct {
	From Version       `cbor:"1,keyasint"`
	To   Version       `cbor:"2,keyasint"`
	At   token.Instant `cbor:"3,keyasint"`
}

// MaxLostRanges is small because each check of a batch token inspects all ranges.
const MaxLostRanges = 64

func (g LostRange) contains(p Version) bool { return g.From.Before(p) && p.Before(g.To) }

// LostRanges returns the ranges, oldest first. The caller must not modify them.
func (b *Table) LostRanges() []LostRange { return b.lostRanges }

// AddLostRange adds a range that ends after all others. It drops the ranges that n covers, and
// those older than Retention. On overflow it merges the two oldest, which may revoke more tokens
// but never fewer.
func (b *Table) AddLostRange(n LostRange) {
	gaps := slices.DeleteFunc(slices.Clone(b.lostRanges), func(g LostRange) bool { return g.At.Add(Retention) <= n.At || !g.From.Before(n.From) })
	gaps = append(gaps, n)
	if len(gaps) > MaxLostRanges {
		gaps[1].From = gaps[0].From
		gaps = gaps[1:]
	}
	b.lostRanges = gaps
}

// Restore adds the next entry of a snapshot.
func (b *Table) Restore(n Entry) error {
	if n.Version.Compare(b.last) < 0 {
		return fmt.Errorf("ban of %q out of order", n.Prefix)
	}
	if _, ok := b.byPrefix.Get(n.Prefix); ok {
		return fmt.Errorf("a second ban of %q", n.Prefix)
	}
	b.put(n)
	return nil
}

// RestoreLostRange adds the next range of a snapshot.
func (b *Table) RestoreLostRange(n LostRange) error {
	b.lostRanges = append(b.lostRanges, n)
	return nil // Check verifies the order
}

// Check verifies that entries and ranges are sorted, within their bounds, and not later than last.
func (b *Table) Check(last Version) error {
	if err := b.checkLostRanges(last); err != nil {
		return err
	}
	if b.entries.Len() > MaxEntries || b.byPrefix.Len() != b.entries.Len() {
		return fmt.Errorf("%d bans by %d prefixes, at most %d", b.entries.Len(), b.byPrefix.Len(), MaxEntries)
	}
	before := Version{}
	for _, x := range b.All() {
		number, _ := b.byPrefix.Get(x.Prefix)
		known, _ := b.entries.Get(number)
		switch {
		case len(x.Prefix) > MaxPath || strings.HasSuffix(x.Prefix, "/"):
			return fmt.Errorf("ban of %q", x.Prefix)
		case known != x || last.Before(x.Version):
			return fmt.Errorf("ban of %q at %v, known at %v, the state is at %v", x.Prefix, x.Version, known.Version, last)
		case x.Version.Before(before):
			return fmt.Errorf("ban of %q out of order", x.Prefix)
		}
		before = x.Version
	}
	return nil
}

func (b *Table) checkLostRanges(last Version) error {
	if len(b.lostRanges) > MaxLostRanges {
		return fmt.Errorf("%d gaps of the history, at most %d", len(b.lostRanges), MaxLostRanges)
	}
	for i, g := range b.lostRanges {
		if !g.From.Before(g.To) || last.Before(g.To) || i > 0 && g.From.Before(b.lostRanges[i-1].To) {
			return fmt.Errorf("gap of the history from %v to %v, number %d; the state is at %v", g.From, g.To, i+1, last)
		}
	}
	return nil
}
