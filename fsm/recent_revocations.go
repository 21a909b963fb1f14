package fsm

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/token"
)

// recentRevocationVersion is the cluster version from which a revocation by filter or path ends the
// free repeats of only those used-up tokens that it selects. Before, it ends all of them.
const recentRevocationVersion = 4

// The bounds of the recent revocations, which each repeat of a last use evaluates.
const (
	maxRecentRevocations = 1024
	maxRecentConditions  = 1024
	maxRecentSearches    = 64
	maxRecentBytes       = 1 << 20
)

// RecentRevocation is a revocation by filter or path that may concern used-up tokens. Holders
// choose the number of those tokens, so Apply does not visit them: a repeat checks the revocations
// instead. The CBOR keys are on disk: never reuse one.
type RecentRevocation struct {
	At      token.Instant  `cbor:"1,keyasint"`
	Prefix  string         `cbor:"2,keyasint,omitempty"`
	Filter  string         `cbor:"3,keyasint,omitempty"`
	Dialect filter.Dialect `cbor:"4,keyasint,omitempty"`

	// Only the revocations of an adoption have these fields, since MigrationVersion. BarsOnly is set outside
	// of the adoption: a sweep then revokes nothing at the old server. Entity limits the revocation of a
	// holder, and Number is its AdoptionHold.LastUnswept.
	BarsOnly bool   `cbor:"5,keyasint,omitempty"`
	Entity   string `cbor:"6,keyasint,omitempty"`
	Number   uint64 `cbor:"7,keyasint,omitempty"`

	bounded *filter.Filter // nil for a prefix
}

// recentRevocations is in time order. Entries are never overwritten, so a Frozen can share them.
type recentRevocations []RecentRevocation

// revokeUsedUp ends the free repeats of the used-up tokens that r selects. After too many
// revocations, it ends those of all tokens.
func (ts *Tokens) revokeUsedUp(r RecentRevocation) {
	if !ts.receipts.HasUsedUp() {
		return
	}
	r.At = ts.meta.at
	if ts.recent = append(ts.recent, r); !ts.meta.supports(recentRevocationVersion) || ts.recent.tooMany() {
		ts.receipts.RevokeAll()
		ts.recent = nil
	}
}

func (rs recentRevocations) tooMany() bool {
	var conditions, searches, bytes int
	for _, r := range rs {
		bytes += len(r.Prefix) + len(r.Filter)
		for _, c := range r.bounded.Conditions() {
			if conditions++; c.Searches() {
				searches++
			}
		}
	}
	return len(rs) > maxRecentRevocations || conditions > maxRecentConditions || searches > maxRecentSearches ||
		bytes > maxRecentBytes
}

// revokes reports whether a revocation since the last use of t has selected it.
func (rs recentRevocations) revokes(t *detachedToken, usedUp token.Instant) bool {
	return slices.ContainsFunc(rs, func(r RecentRevocation) bool {
		if r.At < usedUp {
			return false
		}
		if r.bounded == nil {
			return isAtOrBelow(t.Record.Path, r.Prefix)
		}
		then := *t
		then.now, then.LastUsed = r.At, usedUp
		return then.matches(r.bounded)
	})
}

// sweep forgets the revocations that are older than every valid receipt.
func (rs *recentRevocations) sweep(m *Machine) {
	for len(*rs) > 0 && (*rs)[0].At.Add(receipt.Lifetime) <= m.meta.at {
		*rs = (*rs)[1:]
	}
}

// check has nothing to do: revokeUsedUp and restore enforce the bounds.
func (*recentRevocations) check(*Machine) error { return nil }

// merge keeps the revocations of the snapshot, which belong to its receipts.
func (*recentRevocations) merge(*restoreMerge) {}

// memory counts nothing: recent revocations are few and small.
func (*recentRevocations) memory() []memoryCount { return nil }

// RowRecentRevocation is the kind of the snapshot rows of recent revocations.
const RowRecentRevocation RowKind = 180

func (rs *recentRevocations) rowTypes(*Restorer) []rowType {
	return []rowType{{RowRecentRevocation, "recent_revocations", decoding(rs.restore)}}
}

// restore adds the next row of a snapshot.
func (rs *recentRevocations) restore(r RecentRevocation) error {
	if r.Filter != "" {
		f, err := r.Dialect.Parse(r.Filter)
		if err != nil {
			return err
		}
		r.bounded = f.Bounded()
	}
	if *rs = append(*rs, r); rs.tooMany() {
		return fmt.Errorf("%d recent revocations exceed their bounds", len(*rs))
	}
	return nil
}

func (rs *recentRevocations) freeze(*Machine) frozenArea { return *rs }
func (rs recentRevocations) rows() []rowSet              { return []rowSet{rowsOf(RowRecentRevocation, rs)} }
func (rs recentRevocations) portable() frozenArea        { return rs }
