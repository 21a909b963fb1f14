package core

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// BatchFilterVersion is the cluster version from which a revocation by filter ends the batch tokens
// that match.
const BatchFilterVersion = 11

// The bounds of the revoked filters, in units of RevokedFilter.cost. A check of a batch token
// evaluates those that are younger than the token, of the root namespace and of the token's team.
const (
	MaxRevokedFilterCost = 16_384
	maxTeamFilterCost    = MaxRevokedFilterCost / 8
)

// RevokedFilter ends the batch tokens that were issued before Version, and that matched Filter at
// that moment. Batch tokens are not stored, so each check of one evaluates the filter. The CBOR keys
// are on disk: never reuse one.
type RevokedFilter struct {
	Team    namespace.ID        `cbor:"1,keyasint,omitempty"` // that has sent the revocation; "" for the root namespace
	Version revokedpath.Version `cbor:"2,keyasint"`
	At      token.Instant       `cbor:"3,keyasint"`
	Filter  string              `cbor:"4,keyasint,omitempty"` // "" selects all tokens
	Dialect filter.Dialect      `cbor:"5,keyasint,omitempty"`

	// Locks and Owners hold what the filter has read besides the token. Without them, the removal of
	// a lock or of a group's member would revive a token.
	Locks  []Lock         `cbor:"6,keyasint,omitempty"`
	Owners []selectedName `cbor:"7,keyasint,omitempty"`

	bounded *filter.Filter   `cbor:"-"`
	locks   []*filter.Filter `cbor:"-"`
}

// parse derives the filters that a check evaluates.
func (r *RevokedFilter) parse() error {
	if r.Filter == "" {
		return nil
	}
	f, err := r.Dialect.Parse(r.Filter)
	if err != nil {
		return err
	}
	r.bounded = f.Bounded()
	for _, l := range r.Locks {
		if f, err = l.Compile(); err != nil {
			return err
		}
		r.locks = append(r.locks, f)
	}
	return nil
}

// The estimated memory of a RevokedFilter without its lists, and of one parsed condition.
const revokedFilterBytes, conditionBytes = 320, 320

func (r *RevokedFilter) footprint() int {
	n := revokedFilterBytes + footprint.Texts(r.Filter) + len(r.bounded.Conditions())*conditionBytes
	for _, name := range r.Owners {
		n += footprint.Texts(name.Key) + footprint.Lists(name.Entities)
	}
	return n + len(r.Locks)*lockBytes
}

// cost counts the conditions, and adds to them for searches in texts and for memory.
func (r *RevokedFilter) cost() int {
	const perSearch, bytesPerUnit = 16, 2048
	n := r.footprint() / bytesPerUnit
	for _, f := range append([]*filter.Filter{r.bounded}, r.locks...) {
		for _, c := range f.Conditions() {
			n++
			if c.Searches() {
				n += perSearch
			}
		}
	}
	return n
}

// matches reports whether a token matched at the moment of the revocation. It modifies t.
func (r *RevokedFilter) matches(t *detachedToken) bool {
	t.now, t.LastUsed = r.At, r.At
	if len(r.Owners) > 0 {
		t.Owners = formerOwners{r.Owners, t.Owners}
	}
	t.Locked = slices.ContainsFunc(r.locks, t.matchesByOwnDeadline)
	return t.matchesByOwnDeadline(r.bounded)
}

// matchesByOwnDeadline is Matches without the deadlines of the ancestors, which a renewal changes.
func (t *detachedToken) matchesByOwnDeadline(f *filter.Filter) bool {
	t.TooDeep = t.parent != nil && f.Uses(filter.Ancestor) && t.parent.Depth(filter.DepthLimit) == filter.DepthLimit
	return f.Match(&t.Token, t.now)
}

// MayMatchBatchTokens is false for a filter that only service tokens can match, such as one that names
// an accessor or selects idle tokens.
func MayMatchBatchTokens(f *filter.Filter, calendar token.Calendar, now token.Instant) bool {
	sameForAll := []filter.Field{filter.Accessor, filter.Type, filter.Renewable, filter.NumUses, filter.LastUsed}
	anyBatchToken := &filter.Token{
		Record: &token.Record{Type: token.Batch}, LastUsed: now, Calendar: calendar,
		Unknown: func(c *filter.Condition) bool { return !slices.Contains(sameForAll, c.Field) },
	}
	return f.Dialect() == filter.Original || f.Bounded().Match(anyBatchToken, now)
}

// revokedFilters holds the lists of the teams by RevokedFilter.Team, each in the order of its versions.
// The lists are apart, so that a team cannot displace the entries of others. A copy is immutable.
type revokedFilters struct {
	byTeam ordered.Tree[[]*RevokedFilter]
}

// RevokeBatchMatches ends the batch tokens that have been issued and match f.
func (m *Machine) RevokeBatchMatches(f *filter.Filter) {
	now := m.Meta.At
	if !m.Meta.Supports(BatchFilterVersion) || !MayMatchBatchTokens(f, m.Calendar(), now) {
		return
	}
	r := &RevokedFilter{
		Team: m.Namespaces.Table.TeamOf(m.Namespaces.Acting()), Version: m.StateVersion(), At: now,
		Filter: f.String(), Dialect: f.Dialect(), bounded: f.Bounded(),
	}
	if f.Uses(filter.Locked) {
		for _, l := range m.Tokens.FilterLocks {
			r.Locks, r.locks = append(r.Locks, l.Lock), append(r.locks, l.Selector.Filter)
		}
	}
	r.Owners = m.selectNames(append([]*filter.Filter{f}, r.locks...))
	m.RevokedPaths.filters.add(r)
}

// JustRevokedFilter returns the entry that the latest command has added for a filter, or nil.
func (m *Machine) JustRevokedFilter(text string) *RevokedFilter {
	for _, list := range ordered.All(m.RevokedPaths.filters.byTeam) {
		if newest := list[len(list)-1]; newest.Version == m.StateVersion() && newest.Filter == text {
			return newest
		}
	}
	return nil
}

// KeepRevokedFilter adds an entry of a later state.
func (m *Machine) KeepRevokedFilter(r *RevokedFilter) { m.RevokedPaths.filters.add(r) }

// add appends r, and drops the entries that r covers or that are older than every batch token. If the
// list then costs too much, one entry for all tokens replaces its oldest ones. That revives no token,
// and ends only further tokens that are older than all other entries.
func (t *revokedFilters) add(r *RevokedFilter) {
	isExpired := func(old *RevokedFilter) bool { return old.At.Add(revokedpath.Retention) <= r.At }
	t.byTeam = ordered.DeleteFunc(t.byTeam, func(list []*RevokedFilter) bool { return isExpired(list[len(list)-1]) })

	isConstant := r.bounded.Variable() == nil
	list := slices.DeleteFunc(slices.Clone(ordered.At(t.byTeam, string(r.Team))), func(old *RevokedFilter) bool {
		return isExpired(old) || (isConstant && old.Filter == r.Filter && old.Dialect == r.Dialect)
	})
	excess := r.cost() - MaxRevokedFilterCost
	if r.Team != "" {
		excess = r.cost() - maxTeamFilterCost
	}
	bytes := r.footprint()
	for _, old := range list {
		excess += old.cost()
	}
	merged := 0
	for ; excess > 0 && merged < len(list); merged++ {
		excess -= list[merged].cost()
	}
	if merged > 0 {
		list = list[merged-1:]
		list[0] = &RevokedFilter{Team: r.Team, Version: list[0].Version, At: list[0].At}
	}
	for _, old := range list {
		bytes += old.footprint()
	}
	t.byTeam = ordered.Put(t.byTeam, string(r.Team), append(list, r), bytes)
}

// restore adds the next row of a snapshot.
func (t *revokedFilters) restore(r RevokedFilter) error {
	if err := r.parse(); err != nil {
		return fmt.Errorf("revoked filter %q: %w", r.Filter, err)
	}
	list := ordered.At(t.byTeam, string(r.Team))
	if len(list) > 0 && r.Version.Before(list[len(list)-1].Version) {
		return fmt.Errorf("revoked filter %q out of order", r.Filter)
	}
	others := ordered.Weight(ordered.Delete(t.byTeam, string(r.Team)))
	t.byTeam = ordered.Put(t.byTeam, string(r.Team), append(list, &r), ordered.Weight(t.byTeam)-others+r.footprint())
	return nil
}

func (t *revokedFilters) rows() (all []RevokedFilter) {
	for _, list := range ordered.All(t.byTeam) {
		for _, r := range list {
			all = append(all, *r)
		}
	}
	return all
}

// since returns the entries of a team that are younger than a version.
func (t *revokedFilters) since(team namespace.ID, v revokedpath.Version) []*RevokedFilter {
	list := ordered.At(t.byTeam, string(team))
	first := len(list)
	for first > 0 && v.Before(list[first-1].Version) {
		first--
	}
	return list[first:]
}

// batchMatchedFilter reports whether a revocation by filter has ended a batch token.
func (m *Machine) batchMatchedFilter(b *BatchToken, now token.Instant) bool {
	table := &m.RevokedPaths.filters
	if ordered.Len(table.byTeam) == 0 {
		return false
	}
	ofRoot := table.since("", b.Issued)
	var ofTeam []*RevokedFilter
	if team := m.Namespaces.Table.TeamOf(namespace.Of(b.Path)); team != "" {
		ofTeam = table.since(team, b.Issued)
	}
	if len(ofRoot) == 0 && len(ofTeam) == 0 {
		return false
	}
	t := m.Tokens.Detach(new(m.Tokens.batchRecord(b, token.Hash{})), b.Parent, now)
	var then detachedToken // one copy for all entries spares an allocation for each
	matches := func(r *RevokedFilter) bool {
		then = *t
		return r.matches(&then)
	}
	return slices.ContainsFunc(ofRoot, matches) || slices.ContainsFunc(ofTeam, matches)
}
