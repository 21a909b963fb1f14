package core

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/namespace"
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

	recentTeamShare = 8 // the part of each bound that one team gets, as a divisor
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

	// Team is set if a team has sent the revocation. One without a prefix or a filter selects all of its tokens.
	Team namespace.ID `cbor:"8,keyasint,omitempty"`

	Bounded *filter.Filter `cbor:"-" json:"-"` // nil for a prefix
}

// RecentRevocations is in time order. Entries are never overwritten, so a Frozen can share them.
type RecentRevocations []RecentRevocation

// RevokeUsedUp ends the free repeats of the used-up tokens that r selects. After too many
// revocations of one team, it ends those of that team's tokens, and after too many in all, those of all tokens.
func (ts *Tokens) RevokeUsedUp(r RecentRevocation) {
	if !ts.Receipts.HasUsedUp() {
		return
	}
	namespaces := &ts.machine.Namespaces
	r.At = ts.Meta.At
	r.Team = namespaces.Table.TeamOf(namespaces.Acting())
	ts.Recent = ts.Recent.with(r)
	if !ts.Meta.Supports(recentRevocationVersion) || ts.Recent.TooMany() {
		ts.Receipts.RevokeAll()
		ts.Recent = nil
	}
}

// with appends r. If its team exceeds its share with that, one revocation replaces all of the team's.
func (rs RecentRevocations) with(r RecentRevocation) RecentRevocations {
	if r.Team == "" {
		return append(rs, r)
	}
	own, others := RecentRevocations{r}, RecentRevocations(nil)
	for _, earlier := range rs {
		if earlier.Team == r.Team {
			own = append(own, earlier)
		} else {
			others = append(others, earlier)
		}
	}
	if own.exceed(recentTeamShare) {
		return append(others, RecentRevocation{At: r.At, Team: r.Team})
	}
	return append(rs, r)
}

// TooMany reports whether the revocations exceed one of their bounds.
func (rs RecentRevocations) TooMany() bool { return rs.exceed(1) }

func (rs RecentRevocations) exceed(divisor int) bool {
	var conditions, searches, bytes int
	for _, r := range rs {
		bytes += len(r.Prefix) + len(r.Filter)
		for _, c := range r.Bounded.Conditions() {
			conditions++
			if c.Searches() {
				searches++
			}
		}
	}
	tooLarge := len(rs) > maxRecentRevocations/divisor || bytes > maxRecentBytes/divisor
	tooCostly := conditions > maxRecentConditions/divisor || searches > maxRecentSearches/divisor
	return tooLarge || tooCostly
}

// Revokes reports whether a revocation since the last use of t has selected it.
func (rs RecentRevocations) Revokes(t *detachedToken, usedUp token.Instant) bool {
	return slices.ContainsFunc(rs, func(r RecentRevocation) bool {
		if r.At < usedUp {
			return false
		}
		if r.Team != "" && r.Prefix == "" && r.Bounded == nil {
			home := namespace.Of(t.Record.Path)
			team := t.Namespaces.TeamOf(home)
			return team == r.Team || (team == "" && home != namespace.Root) // a deleted namespace has no team
		}
		if r.Bounded == nil {
			return IsAtOrBelow(t.Record.Path, r.Prefix)
		}
		then := *t
		then.now, then.LastUsed = r.At, usedUp
		return then.Matches(r.Bounded)
	})
}

// Sweep forgets the revocations that are older than every valid receipt.
func (rs *RecentRevocations) Sweep(m *Machine) {
	for len(*rs) > 0 && (*rs)[0].At.Add(receipt.Lifetime) <= m.Meta.At {
		*rs = (*rs)[1:]
	}
}

// Check has nothing to do: RevokeUsedUp and restore enforce the bounds.
func (*RecentRevocations) Check(*Machine) error { return nil }

// BelongsTo lets a restore take the revocations of the snapshot, which belong to its receipts.
func (*RecentRevocations) BelongsTo() Side { return Data }
func (*RecentRevocations) Scoped()         {}

// Memory counts nothing: recent revocations are few and small.
func (*RecentRevocations) Memory() []MemoryCount { return nil }

// RowRecentRevocation is the kind of the snapshot rows of recent revocations.
const RowRecentRevocation RowKind = 180

func (rs *RecentRevocations) RowTypes(*Restorer) []RowType {
	return []RowType{NewRowType(RowRecentRevocation, "recent_revocations", rs.Restore)}
}

// Restore adds the next row of a snapshot.
func (rs *RecentRevocations) Restore(r RecentRevocation) error {
	if r.Filter != "" {
		f, err := r.Dialect.Parse(r.Filter)
		if err != nil {
			return err
		}
		r.Bounded = f.Bounded()
	}
	*rs = append(*rs, r)
	if rs.TooMany() {
		return fmt.Errorf("%d recent revocations exceed their bounds", len(*rs))
	}
	return nil
}

func (rs *RecentRevocations) Freeze(*Machine) FrozenArea { return *rs }
func (rs RecentRevocations) Rows() []RowSet              { return []RowSet{RowsOf(RowRecentRevocation, rs)} }
func (rs RecentRevocations) Portable() FrozenArea        { return rs }

// IsAtOrBelow reports whether path starts with the whole segments of prefix.
func IsAtOrBelow(path, prefix string) bool {
	rest, ok := strings.CutPrefix(path, prefix)
	return ok && (rest == "" || rest[0] == '/')
}
