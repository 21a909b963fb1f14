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
// free repeats of only those used-up tokens that it selects. Before, it ends those of all used-up
// tokens. A free repeat is a retry of a token's last use, which its receipt admits without a charge.
const recentRevocationVersion = 4

// The bounds of the recent revocations. Each repeat of a last use evaluates all these revocations.
const (
	maxRecentRevocations = 1024
	maxRecentConditions  = 1024
	maxRecentSearches    = 64
	maxRecentBytes       = 1 << 20

	recentTeamShare = 8 // the part of each bound that one team gets, as a divisor
)

// RecentRevocation is a revocation by filter or path that may concern used-up tokens. Holders can
// create any number of used-up tokens, so Apply does not visit them. Instead, each repeat of a last
// use checks the recent revocations. The CBOR keys are on disk: never reuse one.
type RecentRevocation struct {
	At      token.Instant  `cbor:"1,keyasint"`
	Prefix  string         `cbor:"2,keyasint,omitempty"`
	Filter  string         `cbor:"3,keyasint,omitempty"`
	Dialect filter.Dialect `cbor:"4,keyasint,omitempty"`

	// Only the revocations that an adoption remembers have these fields, since MigrationVersion.
	// BarsOnly is set if the adoption was not active: the revocation then only prevents later
	// adoptions, and a sweep revokes nothing at the old server. Entity limits a holder's revocation
	// to the tokens of that entity, and Number is the AdoptionHold.LastUnswept of that revocation.
	BarsOnly bool   `cbor:"5,keyasint,omitempty"`
	Entity   string `cbor:"6,keyasint,omitempty"`
	Number   uint64 `cbor:"7,keyasint,omitempty"`

	// Team is set if a team has sent the revocation. A revocation with a Team, and with neither a
	// prefix nor a filter, selects all tokens of that team.
	Team namespace.ID `cbor:"8,keyasint,omitempty"`

	Bounded *filter.Filter `cbor:"-" json:"-"` // nil for a prefix
}

// RecentRevocations is in time order. Entries are never overwritten, so a Frozen can share them.
type RecentRevocations []RecentRevocation

// RevokeUsedUp ends the free repeats of the used-up tokens that r selects. If one team has sent too
// many revocations, it ends the free repeats of all tokens of that team. If there are too many
// revocations in all, it ends those of all tokens.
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

// with appends r. If the team of r then exceeds its share of the bounds, one revocation of all the
// team's tokens replaces the team's revocations.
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
