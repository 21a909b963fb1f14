package core

import (
	"cmp"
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

// MaxRevokedFilterCost bounds the list of a team or of a value, in units of RevokedFilter.cost. A check of a batch
// token evaluates the entries that are younger than the token, of the root namespace and of the token's team.
const MaxRevokedFilterCost = 16_384

// RevokedFilter ends the batch tokens that were issued before Version, and that matched Filter at
// that moment. Batch tokens are not stored, so each check of one evaluates the filter. The CBOR keys
// are on disk: never reuse one.
type RevokedFilter struct {
	Team    namespace.ID        `cbor:"1,keyasint,omitempty"` // that has sent the revocation; "" for the root namespace
	Version revokedpath.Version `cbor:"2,keyasint"`
	At      token.Instant       `cbor:"3,keyasint"`
	Filter  string              `cbor:"4,keyasint,omitempty"` // "" selects all tokens
	Dialect filter.Dialect      `cbor:"5,keyasint,omitempty"`

	// Locks, Owners and Eras hold what the filter has read besides the token. Without them, the removal of
	// a lock or of a group's member, or a correction of the clocks, would revive a token.
	Locks  []Lock         `cbor:"6,keyasint,omitempty"`
	Owners []selectedName `cbor:"7,keyasint,omitempty"`
	Eras   []token.Era    `cbor:"8,keyasint,omitempty"`

	// Holder, unless it is zero, limits the entry to the batch tokens of one holder or value. The memory of
	// such an entry counts for the namespace Home.
	Holder batchHolder  `cbor:"9,keyasint,omitzero"`
	Home   namespace.ID `cbor:"10,keyasint,omitempty"`
	Own    OwnFilter    `cbor:"11,keyasint,omitzero"`
	// Lost are the named ancestors that the tokens have lost through a RevokeOrphan. They still count.
	Lost []token.Accessor `cbor:"12,keyasint,omitempty"`
	// Digests, sorted by their field Digest, select the tokens in place of Filter; see withDigests.
	Digests []valueDigest `cbor:"13,keyasint,omitempty"`

	bounded  *filter.Filter   `cbor:"-"`
	locks    []*filter.Filter `cbor:"-"`
	calendar token.Calendar   `cbor:"-"`
}

// newRevokedFilter returns an entry for the present moment, without its locks and owners.
func (m *Machine) newRevokedFilter(f *filter.Filter) *RevokedFilter {
	r := &RevokedFilter{Version: m.StateVersion(), At: m.Meta.At, Filter: f.String(), Dialect: f.Dialect(), bounded: f.Bounded()}
	if f.Uses(filter.Created) || f.Uses(filter.Expires) || f.Uses(filter.LastUsed) {
		r.Eras, r.calendar = m.Calendar().Eras(), m.Calendar()
	}
	return r
}

// forAllTokens returns an entry that ends every token that r could concern.
func (r *RevokedFilter) forAllTokens() *RevokedFilter {
	return &RevokedFilter{Team: r.Team, Version: r.Version, At: r.At, Holder: r.Holder, Home: r.Home}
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
	if len(r.Eras) > 0 {
		r.calendar, err = token.CalendarOf(r.Eras)
	}
	return err
}

// The estimated memory of a RevokedFilter without its lists, of one parsed condition, and of an era.
const revokedFilterBytes, conditionBytes, eraBytes = 640, 320, 16

func (r *RevokedFilter) footprint() int {
	n := revokedFilterBytes + footprint.Texts(r.Filter, r.Own.Lock.Name, r.Own.Lock.Reason)
	n += 3 * len(r.Holder.Value) // also in the keys of byHolder and byAge
	for _, c := range r.bounded.Conditions() {
		n += conditionBytes + c.PatternBytes()
	}
	for _, name := range r.Owners {
		n += footprint.Texts(name.Key) + footprint.Lists(name.Entities, name.Pinnable, name.Mounts)
	}
	return n + len(r.Locks)*lockBytes + len(r.Eras)*eraBytes + len(r.Digests)*digestBytes
}

// cost counts the conditions, and adds to them for searches in texts and for memory.
func (r *RevokedFilter) cost() int {
	const perSearch, bytesPerUnit = 16, 2048
	if r.Digests != nil {
		return perSearch
	}
	n := 1 + r.footprint()/bytesPerUnit
	for _, f := range append([]*filter.Filter{r.bounded}, r.locks...) {
		for _, c := range f.Conditions() {
			if c.Field == filter.NamespaceID {
				continue // filter.Confine adds one to each filter of a team
			}
			n++
			if c.Searches() {
				n += perSearch
			}
		}
	}
	return n
}

// matches reports whether a token matched at the moment of the revocation. It changes a copy of the
// token in scratch, which spares an allocation for each entry.
//
// A later change must never end a match. The entry therefore supplies all that can change, and the
// deadlines and the number of the token's ancestors do not count. Only the ancestors themselves come from the
// present state; see Tokens.RevokeOrphan and Tokens.AttachTree.
func (r *RevokedFilter) matches(t *detachedToken, scratch *filter.Token) bool {
	*scratch = t.Token
	scratch.LastUsed, scratch.Calendar, scratch.Owners = r.At, r.calendar, (*formerOwners)(&r.Owners)
	if len(r.Lost) > 0 || len(r.Own.Foreign) > 0 {
		scratch.HasAncestor = func(a token.Accessor) bool { return !slices.Contains(r.Own.Foreign, a) && r.isBelow(t, a) }
	}
	if r.Own.Below != "" && !r.isBelow(t, r.Own.Below) {
		return false
	}
	if r.Own.ByHolder {
		scratch.Unknown = isUnknownToHolders
	}
	scratch.Locked = slices.ContainsFunc(r.locks, func(f *filter.Filter) bool { return f.Match(scratch, r.At) })
	return r.bounded.Match(scratch, r.At)
}

func (r *RevokedFilter) isBelow(t *detachedToken, a token.Accessor) bool {
	if t.parent == nil {
		return false
	}
	return t.Ancestors[0] == a || slices.Contains(r.Lost, a) || t.HasAncestor(a)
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

// revokedFilters holds lists of entries, each in the order of its versions. The lists are apart, so that
// a team or a holder cannot displace the entries of others. A copy is immutable.
type revokedFilters struct {
	byTeam   ordered.Tree[[]*RevokedFilter] // by RevokedFilter.Team
	byHolder ordered.Tree[[]*RevokedFilter] // by batchHolder.key
	byAge    ordered.Tree[batchHolder]      // by the ageKey of the last entry of each list in byHolder
	// lastRootValue is the latest At that an entry of the root namespace in the list of a value has had.
	lastRootValue token.Instant
}

// RevokeBatchMatches ends the batch tokens that have been issued and match f. It reports whether a list has
// overflowed, which ends older batch tokens that do not match.
func (m *Machine) RevokeBatchMatches(f *filter.Filter) (overflowed bool) {
	if !m.Meta.Supports(BatchFilterVersion) || !MayMatchBatchTokens(f, m.Calendar(), m.Meta.At) {
		return false
	}
	r := m.newRevokedFilter(f)
	r.Team = m.Namespaces.Table.TeamOf(m.Namespaces.Acting())
	if f.Uses(filter.Locked) {
		for _, l := range m.Tokens.FilterLocks {
			r.Locks, r.locks = append(r.Locks, l.Lock), append(r.locks, l.Selector.Filter)
		}
	}
	r.Owners = m.selectNames(append([]*filter.Filter{f}, r.locks...), nil)
	table := &m.RevokedPaths.filters
	lists := table.chooseValueLists(r)
	if lists == nil || m.isMemoryFull() {
		return table.add(r)
	}
	for _, h := range lists {
		entry := *r
		entry.Holder, entry.Home = h, m.Namespaces.Acting()
		overflowed = table.add(&entry) || overflowed
	}
	return overflowed
}

// JustRevokedFilters returns the entries that the latest command has added for an administrator's filter.
func (m *Machine) JustRevokedFilters(text string) (found []*RevokedFilter) {
	table := &m.RevokedPaths.filters
	lists := ordered.Values(table.byTeam)
	ordered.From(table.byAge, agePrefix(m.Meta.At), func(_ string, h batchHolder) bool {
		if h.Value != "" {
			lists = append(lists, table.of(h))
		}
		return true
	})
	for _, list := range lists {
		if newest := list[len(list)-1]; newest.Version == m.StateVersion() && newest.Filter == text {
			found = append(found, newest)
		}
	}
	return found
}

// KeepRevokedFilter adds an entry of another state, unless the token of its holder is unknown here.
func (m *Machine) KeepRevokedFilter(r *RevokedFilter) {
	if r.Holder.Token.IsZero() || m.Tokens.Forest.Find(r.Holder.Token) != 0 {
		m.RevokedPaths.filters.add(r)
	}
}

// listOf returns the list to which r belongs.
func (t *revokedFilters) listOf(r *RevokedFilter) []*RevokedFilter {
	if r.Holder == (batchHolder{}) {
		return ordered.At(t.byTeam, string(r.Team))
	}
	return t.of(r.Holder)
}

// put stores a list that is not empty.
func (t *revokedFilters) put(list []*RevokedFilter) {
	bytes := 0
	for _, r := range list {
		bytes += r.footprint()
	}
	t.drop(list[0])
	t.insert(list, bytes)
}

// insert stores a list that is neither empty nor present, with its footprint.
func (t *revokedFilters) insert(list []*RevokedFilter, bytes int) {
	last := list[len(list)-1]
	if last.Holder == (batchHolder{}) {
		t.byTeam = ordered.Put(t.byTeam, string(last.Team), list, bytes)
		return
	}
	t.byHolder = ordered.Put(t.byHolder, last.Holder.key(), list, bytes)
	t.byAge = ordered.Put(t.byAge, last.ageKey(), last.Holder, 0)
	if last.Holder.Value != "" && last.Team == "" {
		t.lastRootValue = max(t.lastRootValue, last.At)
	}
}

// drop deletes the list to which r belongs.
func (t *revokedFilters) drop(r *RevokedFilter) {
	if r.Holder == (batchHolder{}) {
		t.byTeam = ordered.Delete(t.byTeam, string(r.Team))
	} else {
		t.dropHolder(r.Holder)
	}
}

func (t *revokedFilters) footprint() int {
	return ordered.Weight(t.byTeam) + ordered.Weight(t.byHolder)
}

// account charges each list to its team, or to the namespace of its latest entry.
func (t *revokedFilters) account(a *Accounting) {
	charge := func(_ string, list []*RevokedFilter, weight int) (namespace.ID, int) {
		last := list[len(list)-1]
		return cmp.Or(last.Home, last.Team, namespace.Root), weight
	}
	Follow(a, at(&t.byTeam), charge)
	Follow(a, at(&t.byHolder), charge)
}

// isOutlived reports whether the entry is older than every batch token, or is a lock that has ended.
func (r *RevokedFilter) isOutlived(now token.Instant) bool {
	return r.At.Add(revokedpath.Retention) <= now || r.Own.Lock.expired(now)
}

// repeats reports whether r ends all tokens that the earlier entry old concerns.
func (r *RevokedFilter) repeats(old *RevokedFilter) bool {
	if r.isLock() || r.Digests != nil || r.Version.Before(old.Version) {
		return false
	}
	isSame := old.Filter == r.Filter && old.Dialect == r.Dialect && old.Own.Below == r.Own.Below
	return r.Filter == "" || (isSame && !old.isLock() && r.bounded.Variable() == nil && slices.Equal(old.Eras, r.Eras))
}

// add inserts r, and drops the entries that r repeats or that are outlived. If the list then costs too
// much, one entry for all tokens replaces its oldest ones. That revives no token, and ends only further
// tokens that are older than all other entries. add reports whether that has happened.
func (t *revokedFilters) add(r *RevokedFilter) (overflowed bool) {
	// An administrator's latest entry always stays, but that of a holder only if it fits.
	list, maxCost, mergeable := t.listOf(r), MaxRevokedFilterCost, -1
	if r.Holder == (batchHolder{}) {
		t.byTeam = ordered.DeleteFunc(t.byTeam, func(l []*RevokedFilter) bool { return l[len(l)-1].isOutlived(r.At) })
	} else if r.Holder.Value == "" {
		maxCost, mergeable = MaxHolderFilterCost, 0
	}
	list = slices.DeleteFunc(slices.Clone(list), func(old *RevokedFilter) bool { return old.isOutlived(r.At) || r.repeats(old) })
	list = insertByVersion(list, r)
	if maxCost == MaxHolderFilterCost && costOf(list) > maxCost {
		list, overflowed = withDigests(list)
	}
	mergeable += len(list)

	excess, merged := costOf(list)-maxCost, 0
	for ; excess > 0 && merged < mergeable; merged++ {
		excess -= list[merged].cost()
	}
	if merged > 0 {
		overflowed = overflowed || list[merged-1].Filter != "" || list[merged-1].Digests != nil
		list = slices.Replace(list, 0, merged, list[merged-1].forAllTokens())
	}
	t.put(list)
	return overflowed
}

func insertByVersion(list []*RevokedFilter, r *RevokedFilter) []*RevokedFilter {
	return slices.Insert(list, len(list)-len(youngerThan(list, r.Version)), r)
}

func costOf(list []*RevokedFilter) (n int) {
	for _, r := range list {
		n += r.cost()
	}
	return n
}

// restore adds the next row of a snapshot.
func (t *revokedFilters) restore(r RevokedFilter) error {
	if err := r.parse(); err != nil {
		return fmt.Errorf("revoked filter %q: %w", r.Filter, err)
	}
	list := t.listOf(&r)
	if len(youngerThan(list, r.Version)) > 0 {
		return fmt.Errorf("revoked filter %q out of order", r.Filter)
	}
	before := t.footprint()
	t.drop(&r)
	ofList := before - t.footprint() // a sum over the list for each row would be quadratic
	t.insert(append(list, &r), ofList+r.footprint())
	return nil
}

func (t *revokedFilters) rows() (all []RevokedFilter) {
	for _, list := range slices.Concat(ordered.Values(t.byTeam), ordered.Values(t.byHolder)) {
		for _, r := range list {
			all = append(all, *r)
		}
	}
	return all
}

// youngerThan returns the entries of a list that are younger than a version.
func youngerThan(list []*RevokedFilter, v revokedpath.Version) []*RevokedFilter {
	first := len(list)
	for first > 0 && v.Before(list[first-1].Version) {
		first--
	}
	return list[first:]
}

// batchMatchedFilter reports whether a revocation by filter has ended a batch token.
func (m *Machine) batchMatchedFilter(b *BatchToken, now token.Instant) bool {
	table := &m.RevokedPaths.filters
	if ordered.Len(table.byTeam) == 0 && ordered.Len(table.byHolder) == 0 {
		return false
	}
	ofHolders, fits := m.Tokens.holderFiltersOf(b)
	if !fits || m.Tokens.batchMatchedValue(b, "", now) {
		return true
	}
	ofRoot := youngerThan(ordered.At(table.byTeam, ""), b.Issued)
	var ofTeam []*RevokedFilter
	if team := m.Namespaces.Table.TeamOf(namespace.Of(b.Path)); team != "" {
		if m.Tokens.batchMatchedValue(b, team, now) {
			return true
		}
		ofTeam = youngerThan(ordered.At(table.byTeam, string(team)), b.Issued)
	}
	if len(ofRoot) == 0 && len(ofTeam) == 0 && len(ofHolders) == 0 {
		return false
	}
	matches := m.Tokens.batchMatcher(b, now)
	ends := func(r *RevokedFilter) bool { return !r.isLock() && matches(r) }
	return slices.ContainsFunc(ofRoot, ends) || slices.ContainsFunc(ofTeam, ends) || slices.ContainsFunc(ofHolders, ends)
}

// batchMatcher returns RevokedFilter.matches for one token.
func (ts *Tokens) batchMatcher(b *BatchToken, now token.Instant) func(*RevokedFilter) bool {
	rec := ts.batchRecord(b, token.Hash{})
	rec.Login.Issuers = b.Login.Issuers // those of the parent change when another holder rotates its key
	t, scratch := ts.Detach(&rec, b.Parent, now), new(filter.Token)
	return func(r *RevokedFilter) bool {
		if r.Digests != nil {
			return r.hasDigestOf(b, rec.FromLogin())
		}
		return r.matches(t, scratch)
	}
}
