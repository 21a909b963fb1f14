package core

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// A holder's revocation or lock by filter reaches batch tokens through a RevokedFilter in a list of that
// holder. A check of a batch token reads only the lists of its own ancestors and entities. A list goes
// with its token, and at the latest when it is older than every batch token.

// The bounds of the filters of holders, in units of RevokedFilter.cost.
const (
	// MaxHolderFilterCost bounds the list of one holder.
	MaxHolderFilterCost = 1024
	// maxCheckedFilterCost bounds the entries of all holders of one batch token, because a holder chooses
	// the depth of its tree. A token with more is refused.
	maxCheckedFilterCost = 8 * MaxHolderFilterCost
)

// batchHolder selects batch tokens by one of its fields. The CBOR keys are on disk: never reuse one.
type batchHolder struct {
	Token  token.Hash `cbor:"1,keyasint,omitzero"`  // one of their ancestors
	Entity string     `cbor:"2,keyasint,omitempty"` // one of their entities
	// Orphaned is the token.StepID of a former ancestor that was revoked without its children.
	Orphaned string `cbor:"3,keyasint,omitempty"`
	// Value is a field with its value, and a team; see valueHolder. The list has the filters of administrators.
	Value string `cbor:"4,keyasint,omitempty"`
}

// The starts of the keys with batchHolder.Value and with batchHolder.Orphaned.
const valuePrefix, orphanedPrefix = "v", "z"

func (h batchHolder) key() string {
	switch {
	case h.Orphaned != "":
		return orphanedPrefix + h.Orphaned
	case h.Value != "":
		return valuePrefix + h.Value
	case h.Entity != "":
		return "e" + h.Entity
	}
	return "t" + string(h.Token[:])
}

// OwnFilter has the parts of a RevokedFilter that only a holder sets. The CBOR keys are on disk: never reuse one.
type OwnFilter struct {
	ByHolder bool           `cbor:"1,keyasint,omitempty"`
	Below    token.Accessor `cbor:"2,keyasint,omitempty"` // an ancestor that the tokens must have
	// Foreign are the named ancestors that are not the holder's. No token counts as their descendant, so a
	// filter cannot confirm a guessed accessor.
	Foreign []token.Accessor `cbor:"3,keyasint,omitempty"`
	// Lock, if it has a name, suspends the tokens instead of ending them.
	Lock Lock `cbor:"4,keyasint,omitzero"`
}

func (r *RevokedFilter) isLock() bool { return r.Own.Lock.Name != "" }

func (r *RevokedFilter) ageKey() string { return agePrefix(r.At) + r.Holder.key() }

func agePrefix(at token.Instant) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(at)))
}

// isUnknownToHolders reports the conditions that count in favour of a match in the filter of a holder.
// Remembering their results would let a holder copy all locks, and all members of a group.
func isUnknownToHolders(c *filter.Condition) bool {
	return c.Field == filter.Group || c.Field == filter.Locked
}

func (t *revokedFilters) of(h batchHolder) []*RevokedFilter { return ordered.At(t.byHolder, h.key()) }

// hasKeys reports whether a key of byHolder starts with prefix.
func (t *revokedFilters) hasKeys(prefix string) (found bool) {
	ordered.From(t.byHolder, prefix, func(key string, _ []*RevokedFilter) bool {
		found = strings.HasPrefix(key, prefix)
		return false
	})
	return found
}

func (t *revokedFilters) dropHolder(h batchHolder) {
	if list := t.of(h); list != nil {
		t.byHolder = ordered.Delete(t.byHolder, h.key())
		t.byAge = ordered.Delete(t.byAge, list[len(list)-1].ageKey())
	}
}

func (p *revokedPaths) RemoveToken(h token.Hash) {
	if ordered.Len(p.filters.byHolder) > 0 {
		p.filters.dropHolder(batchHolder{Token: h})
	}
}

func (p *revokedPaths) Sweep(m *Machine) {
	swept := 0
	for _, h := range ordered.All(p.filters.byAge) {
		list := p.filters.of(h)
		if swept++; swept > lockSweepStep || m.Meta.At < list[len(list)-1].At.Add(revokedpath.Retention) {
			return
		}
		p.filters.dropHolder(h)
	}
}

// Account charges the filters. The other tables have fixed bounds, and merge the entries of a team when they are full.
func (p *revokedPaths) Account(a *Accounting) { p.filters.account(a) }

// batchHolders returns the holders that o stands for: its token, and then the IDs of its entity.
func (ts *Tokens) batchHolders(o *forest.Ownership) []batchHolder {
	if o.Holder == 0 {
		return nil
	}
	holders := []batchHolder{{Token: ts.Forest.Token(o.Holder).Hash()}}
	for _, id := range o.Entities {
		holders = append(holders, batchHolder{Entity: id})
	}
	return holders
}

// StopOwnBatchTokens ends the batch tokens of a holder that have been issued and match a filter, or suspends them
// if lock is not nil. It never fails: without room for the filter, it ends old batch tokens of the holder that do not
// match, and reports that.
func (m *Machine) StopOwnBatchTokens(
	o *forest.Ownership, text string, below token.Accessor, lock *HolderLock,
) (overflowed bool) {
	holders := m.Tokens.batchHolders(o)
	if text == "" || holders == nil || len(below) > MaxAccessor || !m.Meta.Supports(BatchFilterVersion) {
		return false
	}
	f, err := filter.ParseCheap(text) // the proposer has refused a costly filter that can match a batch token
	if err != nil || !MayMatchBatchTokens(f, m.Calendar(), m.Meta.At) {
		return false
	}
	r := m.newRevokedFilter(f)
	r.Home, r.Own = namespace.Of(m.Tokens.Forest.Token(o.Holder).Path()), OwnFilter{ByHolder: true, Below: below}
	r.Owners = m.selectNames([]*filter.Filter{f}, isUnknownToHolders)
	for _, c := range f.Conditions() {
		if a := token.Accessor(c.Value); c.Field == filter.Ancestor && !o.Includes(m.Tokens.Forest.FindAccessor(a)) {
			r.Own.Foreign = append(r.Own.Foreign, a)
		}
	}
	if lock != nil {
		r.Own.Lock = lock.asLock()
	} else if m.isMemoryFull() { // a lock has passed the budget as growth
		r = r.forAllTokens()
		overflowed = true
	}
	if len(holders) > 1 {
		holders = holders[1:] // all descendants of a login have its entity
	}
	for _, h := range holders {
		entry := *r
		entry.Holder = h
		overflowed = m.RevokedPaths.filters.add(&entry) || overflowed
	}
	return overflowed
}

// isMemoryFull reports whether the cluster or the acting namespace has reached its limit of memory.
func (m *Machine) isMemoryFull() bool {
	if limit := m.Budget.Limit(); limit > 0 && m.MemoryUsed() >= limit {
		return true
	}
	_, fits := m.Namespaces.admitWithin(func(n *namespace.Namespace, l namespace.Limits, u namespace.Usage) *refusal.Refusal {
		if l.Memory == 0 || u.Memory < l.Memory {
			return nil
		}
		return refusal.New(refusal.NamespaceMemoryFull, n.Path, FormatBytes(l.Memory))
	})
	return !fits
}

// ownFilters returns the entries of a holder that satisfy test.
func (ts *Tokens) ownFilters(o *forest.Ownership, test func(*RevokedFilter) bool) (found []*RevokedFilter) {
	for _, h := range ts.batchHolders(o) {
		for _, r := range ts.machine.RevokedPaths.filters.of(h) {
			if test(r) {
				found = append(found, r)
			}
		}
	}
	return found
}

// JustRevokedOwnFilters returns the entries that the latest command of a holder has added for a filter.
func (m *Machine) JustRevokedOwnFilters(o *forest.Ownership, text string) []*RevokedFilter {
	return m.Tokens.ownFilters(o, func(r *RevokedFilter) bool {
		return r.Version == m.StateVersion() && !r.isLock() && (r.Filter == text || r.Filter == "")
	})
}

// LiftBatchLocks lifts the lock of a holder with that name from its batch tokens, or all of its locks if name is
// empty. It reports whether one was in force.
func (ts *Tokens) LiftBatchLocks(o *forest.Ownership, name string) (lifted bool) {
	table := &ts.machine.RevokedPaths.filters
	for _, r := range ts.ownFilters(o, (*RevokedFilter).isLock) {
		if name == "" || r.Own.Lock.Name == HolderLockPrefix+name {
			table.remove(r)
			lifted = lifted || !r.isOutlived(ts.Meta.At)
		}
	}
	return lifted
}

// remove deletes the entry of a holder.
func (t *revokedFilters) remove(r *RevokedFilter) {
	if rest := slices.DeleteFunc(slices.Clone(t.of(r.Holder)), func(e *RevokedFilter) bool { return e == r }); len(rest) > 0 {
		t.put(rest)
	} else {
		t.drop(r)
	}
}

// keepBatchLocks adds the holders' locks of another state to a restored one, as HolderLocks.Merge does.
func (m *Machine) keepBatchLocks(from revokedFilters) {
	for _, list := range ordered.All(from.byHolder) {
		for _, r := range list {
			isKept := func(e *RevokedFilter) bool { return e.Version == r.Version && e.Own.Lock == r.Own.Lock }
			if r.isLock() && !slices.ContainsFunc(m.RevokedPaths.filters.of(r.Holder), isKept) {
				m.KeepRevokedFilter(r)
			}
		}
	}
}

// holderFilters yields the lists that concern the batch tokens with a login and a parent, which may be 0.
func (ts *Tokens) holderFilters(login token.Login, parent forest.Ref) iter.Seq[[]*RevokedFilter] {
	table, f := &ts.machine.RevokedPaths.filters, ts.Forest
	return func(yield func([]*RevokedFilter) bool) {
		visit := func(h batchHolder) bool {
			list := table.of(h)
			return list == nil || yield(list)
		}
		if ordered.Len(table.byHolder) == 0 {
			return
		}
		for id := range login.Entities {
			if !visit(batchHolder{Entity: id}) {
				return
			}
		}
		for ref := parent; ref != 0; ref = f.Parent(ref) {
			if !visit(batchHolder{Token: f.Token(ref).Hash()}) {
				return
			}
			if f.Parent(ref) == 0 && table.hasKeys(orphanedPrefix) && mayHaveHadParent(f.Token(ref)) {
				visit(batchHolder{Orphaned: f.Token(ref).Makers().Last().ID.String()})
			}
		}
	}
}

// holderFiltersOf returns the entries of holders that are younger than a batch token. fits is false if they
// exceed maxCheckedFilterCost.
func (ts *Tokens) holderFiltersOf(b *BatchToken) (found []*RevokedFilter, fits bool) {
	if ordered.Len(ts.machine.RevokedPaths.filters.byHolder) == 0 {
		return nil, true
	}
	cost := 0
	for list := range ts.holderFilters(ts.batchLogin(b), ts.Forest.FindAccessor(b.Parent)) {
		for _, r := range youngerThan(list, b.Issued) {
			if cost += r.cost(); cost > maxCheckedFilterCost {
				return nil, false
			}
			found = append(found, r)
		}
	}
	return found, true
}

// withBatchLocks appends the locks of holders whose filters have selected a batch token.
func (ts *Tokens) withBatchLocks(locks []Lock, b *BatchToken, now token.Instant) []Lock {
	entries, _ := ts.holderFiltersOf(b) // BatchAlive refuses a token with too many
	if !slices.ContainsFunc(entries, (*RevokedFilter).isLock) {
		return locks
	}
	now = ts.Meta.Now(now)
	matches := ts.batchMatcher(b, now)
	for _, r := range entries {
		if len(locks) >= maxCoveringLocks {
			break
		}
		isListed := slices.ContainsFunc(locks, func(l Lock) bool { return l.Name == r.Own.Lock.Name })
		if r.isLock() && !r.isOutlived(now) && !isListed && matches(r) {
			locks = append(locks, r.Own.Lock)
		}
	}
	return locks
}
