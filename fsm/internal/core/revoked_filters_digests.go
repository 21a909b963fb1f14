package core

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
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

func digestOf(value batchHolder) uint64 {
	sum := sha256.Sum256([]byte(value.Value))
	return binary.BigEndian.Uint64(sum[:])
}

// asDigests returns the digests that end the same tokens as r, or nil if r needs its filter.
func (r *RevokedFilter) asDigests() []valueDigest {
	if r.Filter == "" {
		return r.Digests
	}
	conditions := slices.DeleteFunc(slices.Clone(r.bounded.Conditions()), confinesToNamespace)
	if len(conditions) != 1 || r.isLock() || r.Own.Below != "" || r.Team != "" {
		return nil
	}
	c := conditions[0]
	isSealedInToken := slices.Contains([]filter.Field{filter.MetaValue, filter.DisplayName, filter.Role, filter.Path}, c.Field)
	lists := r.listsRequiredBy(c)
	if !isSealedInToken || lists == nil || !slices.Contains(r.bounded.Required(), c) {
		return nil
	}
	return []valueDigest{{digestOf(lists[0]), r.Version}}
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
func (r *RevokedFilter) hasDigestOf(b *BatchToken) bool {
	has := func(field, value string) bool {
		i, found := slices.BinarySearchFunc(r.Digests, digestOf(valueHolder(field, value, "")),
			func(d valueDigest, digest uint64) int { return cmp.Compare(d.Digest, digest) })
		return found && b.Issued.Before(r.Digests[i].Version)
	}
	for key, value := range b.Meta { // order: any match suffices
		if has(metaField+key, value) {
			return true
		}
	}
	return has(displayNameField, b.DisplayName) || has(roleField, b.Role) || has(pathField, namespace.NameOf(b.Path))
}
