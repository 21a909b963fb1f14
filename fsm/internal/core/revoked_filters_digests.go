package core

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/internal/unicode15"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/revokedpath"
)

// A runner that cleans up after each job revokes by a new value each time, as in meta.job == "17". When its
// list is full, one entry with the digests of those values replaces their filters, and ends the same tokens.

// MaxHolderDigests bounds the digests of one holder, which take digestBytes each.
const MaxHolderDigests, digestBytes = 65_536, 24

// valueDigest stands for a revocation by one equality. The CBOR keys are on disk: never reuse one.
type valueDigest struct {
	Digest  uint64              `cbor:"1,keyasint"`
	Version revokedpath.Version `cbor:"2,keyasint"`
}

// digestOf hashes a field of a token in a namespace. A folded value stands for all its spellings.
func digestOf(home namespace.ID, field, value string, folded bool) uint64 {
	if folded {
		value = unicode15.ToLower(value)
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %t %d %s%s", home, folded, len(field), field, value))
	return binary.BigEndian.Uint64(sum[:])
}

// asDigests returns the digests that end the same tokens as r, or nil if r needs its filter.
func (r *RevokedFilter) asDigests() []valueDigest {
	if r.Filter == "" {
		return r.Digests
	}
	conditions := r.bounded.Required()
	if len(conditions) != len(r.bounded.Conditions()) || r.isLock() || r.Own.Below != "" {
		return nil
	}
	home := namespace.Root // a name without a condition on the namespace selects only there
	if first := conditions[0]; len(conditions) == 2 && first.Field == filter.NamespaceID && first.Operator == filter.Equal {
		home, conditions = namespace.ID(first.Value), conditions[1:] // as filter.Confine writes it
	}
	c := conditions[0]
	field := map[filter.Field]string{
		filter.MetaValue: metaField + c.Key, filter.DisplayName: displayNameField, filter.Role: roleField,
	}[c.Field]
	if len(conditions) != 1 || field == "" || c.Operator != filter.Equal || c.Value == "" {
		return nil
	}
	digests := []valueDigest{{digestOf(home, field, c.Value, false), r.Version}}
	if c.MatchesIfLogin(c.Value) {
		digests = append(digests, valueDigest{digestOf(home, field, c.Value, true), r.Version})
	}
	return digests
}

// withDigests replaces the entries of a holder's list that digests can stand for. Of too many digests, an entry
// for all tokens replaces the older half, and overflowed is true.
func withDigests(list []*RevokedFilter) (short []*RevokedFilter, overflowed bool) {
	var digests []valueDigest
	var newest *RevokedFilter
	sources := 0
	for _, r := range list {
		if more := r.asDigests(); more != nil {
			digests = append(digests, more...)
			newest = r
			sources++
		} else {
			short = append(short, r)
		}
	}
	if sources < 2 {
		return list, false
	}
	if overflowed = len(digests) > MaxHolderDigests; overflowed {
		slices.SortStableFunc(digests, func(a, b valueDigest) int { return a.Version.Compare(b.Version) })
		dropped := len(digests) - MaxHolderDigests/2
		forOlder := newest.forAllTokens()
		forOlder.Version = digests[dropped-1].Version
		short = insertByVersion(short, forOlder)
		digests = digests[dropped:]
	}
	slices.SortFunc(digests, func(a, b valueDigest) int {
		return cmp.Or(cmp.Compare(a.Digest, b.Digest), b.Version.Compare(a.Version))
	})
	entry := newest.forAllTokens()
	entry.Digests = slices.Clone(slices.CompactFunc(digests, func(a, b valueDigest) bool { return a.Digest == b.Digest }))
	return insertByVersion(short, entry), overflowed
}

// hasDigestOf reports whether r has the digest of a value of b, from after the issue of b.
func (r *RevokedFilter) hasDigestOf(b *BatchToken, fromLogin bool) bool {
	hasDigest := func(digest uint64) bool {
		i, found := slices.BinarySearchFunc(r.Digests, digest, func(d valueDigest, digest uint64) int {
			return cmp.Compare(d.Digest, digest)
		})
		return found && b.Issued.Before(r.Digests[i].Version)
	}
	home := namespace.Of(b.Path)
	has := func(field, value string) bool {
		return hasDigest(digestOf(home, field, value, false)) || (fromLogin && hasDigest(digestOf(home, field, value, true)))
	}
	for key, value := range b.Meta { // order: any match suffices
		if has(metaField+key, value) {
			return true
		}
	}
	return has(displayNameField, b.DisplayName) || has(roleField, b.Role)
}
