package core

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of the locks. Every request evaluates all filters, so their total size is bounded, too.
const (
	maxLocks          = 256
	maxLockConditions = 1024
	maxLockPatterns   = 16
	maxLockSearches   = 32 // conditions with "contains", in the current dialect
	maxLockGroups     = 64 // conditions on "group", each of which walks the groups of the owner
	maxLockName       = 128
	maxLockReason     = 512
)

// Lock suspends the tokens that match its filter at the time of their request. The CBOR keys are on
// disk: never renumber or reuse one.
type Lock struct {
	Name    string        `cbor:"1,keyasint"`
	Filter  string        `cbor:"2,keyasint"`
	Reason  string        `cbor:"3,keyasint,omitempty"`
	Created token.Instant `cbor:"4,keyasint"`
	Until   token.Instant `cbor:"5,keyasint,omitempty"` // 0: until it is deleted

	Dialect filter.Dialect `cbor:"6,keyasint,omitempty"`
	// Descendants extends the lock to all descendants of the matching tokens.
	Descendants bool `cbor:"7,keyasint,omitempty"`
}

func (l *Lock) expired(now token.Instant) bool { return l.Until != 0 && l.Until <= now }

// Explain returns the sentence that tells a client about the lock.
func (l *Lock) Explain() string {
	if l.Reason == "" {
		return fmt.Sprintf("token is locked by %q", l.Name)
	}
	return fmt.Sprintf("token is locked by %q: %s", l.Name, l.Reason)
}

// Compile validates the lock, and returns its filter in the bounded form that requests evaluate.
func (l *Lock) Compile() (*filter.Filter, error) { return l.compile(&Preselection{}) }

func (l *Lock) compile(prepared *Preselection) (*filter.Filter, error) {
	switch {
	case l.Name == "" || !IsTextLine(l.Name, maxLockName):
		return nil, fmt.Errorf("the name of a lock has 1 to %d bytes, without control characters", maxLockName)
	case !IsTextLine(l.Reason, maxLockReason):
		return nil, fmt.Errorf("the reason of a lock has at most %d bytes, without control characters", maxLockReason)
	}
	f, err := prepared.Parse(l.Filter, l.Dialect)
	switch {
	case err != nil:
		return nil, err
	case f.Empty():
		return nil, errors.New(`a lock needs a filter, such as meta.team == "a"`)
	case f.Uses(filter.Locked):
		return nil, errors.New(`the filter of a lock cannot use the field "locked"`)
	case l.Descendants && l.Dialect == filter.Original:
		return nil, fmt.Errorf("a lock of descendants needs cluster version %d: "+
			"finish the upgrade of all servers first, or lock only the matches with descendants=false", DialectVersion)
	case l.Descendants && f.ReadsOwners():
		return nil, errors.New("a lock of descendants cannot negate owner or group, or combine them with other " +
			"fields, because their results can change: name only owners and groups, or lock only the matches with " +
			"descendants=false")
	case l.Descendants && f.Variable() != nil:
		return nil, fmt.Errorf("a lock of descendants cannot use this condition on %q, whose result can change: "+
			"use the accessor, names, policies, metadata or a date of creation, or lock only the matches with "+
			"descendants=false", f.Variable().Name)
	}
	return f.Bounded(), nil
}

// IsTextLine reports whether s is safe to print. It avoids unicode.IsPrint, whose result depends on
// the release of Go and could differ between replicas.
func IsTextLine(s string, maxBytes int) bool {
	return len(s) <= maxBytes && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// LockNames returns the names of the locks, nil if there are none.
func LockNames(locks []Lock) (names []string) {
	for _, l := range locks {
		names = append(names, l.Name)
	}
	return names
}

// CompiledLock is a lock with its parsed filter.
type CompiledLock struct {
	Lock
	Selector forest.Lock
}

// LockTable holds the locks, sorted by name. A change replaces the table, so a Frozen can share it.
type LockTable []*CompiledLock

func (t LockTable) search(name string) (int, bool) {
	return slices.BinarySearchFunc(t, name, func(l *CompiledLock, name string) int {
		return strings.Compare(l.Name, name)
	})
}

// Matching returns the locks that are in force at now and satisfy match.
func (t LockTable) Matching(now token.Instant, match func(*CompiledLock) bool) (found []Lock) {
	for _, l := range t {
		if !l.expired(now) && match(l) {
			found = append(found, l.Lock)
		}
	}
	return found
}

// Selectors returns the locks that are in force at now.
func (t LockTable) Selectors(now token.Instant) (found []*forest.Lock) {
	for _, l := range t {
		if !l.expired(now) {
			found = append(found, &l.Selector)
		}
	}
	return found
}

// checkBounds verifies the order and the bounds.
func (t LockTable) checkBounds() error {
	var conditions, patterns, searches, groups int
	for i, l := range t {
		if i > 0 && t[i-1].Name >= l.Name {
			return fmt.Errorf("lock %q follows lock %q", l.Name, t[i-1].Name)
		}
		for _, c := range l.Selector.Filter.Conditions() {
			conditions++
			if c.Operator == filter.Matches {
				patterns++
			} else if c.Searches() && l.Dialect != filter.Original {
				searches++
			} else if c.Field == filter.Group {
				groups++
			}
		}
	}
	if len(t) > maxLocks || conditions > maxLockConditions || patterns > maxLockPatterns {
		return refusal.New(refusal.TooManyLocks,
			maxLocks, maxLockConditions, maxLockPatterns)
	}
	if searches > maxLockSearches {
		return refusal.New(refusal.TooManyLockSearches, maxLockSearches)
	}
	if groups > maxLockGroups {
		return refusal.New(refusal.TooManyLockGroups, maxLockGroups)
	}
	return nil
}

// Locks returns the locks that are in force, sorted by name.
func (ts *Tokens) Locks(now token.Instant) []Lock {
	return ts.FilterLocks.Matching(ts.Meta.Now(now), func(*CompiledLock) bool { return true })
}

// NextLockDeadline returns the time at which the next lock expires, 0 if none does.
func (ts *Tokens) NextLockDeadline() (next token.Instant) {
	if l := ts.HolderLocks.nextToExpire(); l != nil {
		next = l.Until
	}
	for _, l := range ts.FilterLocks {
		if next == 0 || l.expired(next) {
			next = l.Until
		}
	}
	return next
}

// expireLocks removes the expired locks.
func (ts *Tokens) expireLocks() {
	for i, l := range slices.Backward(ts.FilterLocks) {
		if l.expired(ts.Meta.At) {
			ts.removeLock(i, causeExpired)
		}
	}
}

func (ts *Tokens) removeLock(i int, cause string) {
	ts.Meta.Events.Add(Event{Type: EventTokenUnlocked, Cause: cause, More: true, Detail: ts.FilterLocks[i].eventDetail()})
	ts.FilterLocks = slices.Concat(ts.FilterLocks[:i], ts.FilterLocks[i+1:])
}

func (l *Lock) eventDetail() *EventDetail {
	return &EventDetail{Lock: l.Name, Filter: l.Filter, Descendants: l.Descendants}
}

// TokenStatus is the state of a token that is not part of its record.
type TokenStatus struct {
	Locks    []Lock            // in this order: containments, filter locks by name, holder locks, holds
	Rotation *Rotation         // nil if the token has its first key
	LastUsed token.Instant     // 0 if no use is recorded
	Entity   identity.Standing // of the token's entity, or of that of an ancestor
	Budgets  budget.Chain      // nil for most tokens
	Plan     *budget.Plan      // of the customer in Budgets, or nil
}

// Locked reports whether the token's requests must be refused, because of a lock or its entity.
func (s *TokenStatus) Locked() bool { return len(s.Locks) > 0 || s.Entity != identity.Active }

// Explain returns the sentence that tells a client why a locked token is refused.
func (s *TokenStatus) Explain() string {
	if s.Entity != identity.Active {
		return s.Entity.Explain()
	}
	return s.Locks[0].Explain()
}

// Status returns the status of a service token.
func (ts *Tokens) Status(h token.Hash, now token.Instant) TokenStatus {
	ref := ts.Forest.Find(h)
	if ref == 0 {
		return TokenStatus{}
	}
	t := ts.Forest.Token(ref)
	budgets := ts.Budgets.Chain(PayingBudget(t), now)
	return TokenStatus{
		Locks: ts.withHolds(ts.LocksOf(ref, now), ref, now), Rotation: ts.Rotations.Of(h), LastUsed: t.LastUsed(),
		Entity:  ts.Identities.Standing(t.Login()),
		Budgets: budgets, Plan: ts.Budgets.Table.PlanOf(budgets),
	}
}

func (ts *Tokens) subject(ref forest.Ref, now token.Instant) forest.Subject {
	return ts.Forest.Token(ref).Subject(forest.Environment{
		Now: now, Calendar: ts.machine.Calendar(), TrackedSince: ts.trackedSince, Owners: ts.Identities.owners(),
		Namespaces: ts.machine.Namespaces.Table,
	})
}

// plainLocksOf is LocksOf without the containments.
func (ts *Tokens) plainLocksOf(ref forest.Ref, now token.Instant) []Lock {
	if len(ts.FilterLocks) == 0 {
		return ts.withHolderLocks(nil, ref, now)
	}
	now = ts.Meta.Now(now)
	return ts.withHolderLocks(ts.filterLocksOf(ref, now), ref, now)
}

// filterLocksOf returns the locks with a filter that suspend a token. An access token is a part of its
// login, so it also has the locks of its parent.
func (ts *Tokens) filterLocksOf(ref forest.Ref, now token.Instant) []Lock {
	s := ts.subject(ref, now)
	var inherited []Lock
	if ts.Forest.Token(ref).AccessKind() != "" && ts.Forest.Parent(ref) != 0 {
		inherited = ts.filterLocksOf(ts.Forest.Parent(ref), now)
	}
	return ts.FilterLocks.Matching(now, func(l *CompiledLock) bool {
		return s.LockedBy(&l.Selector) || slices.Contains(inherited, l.Lock)
	})
}

// plainBatchLocks is BatchLocks without the containments.
func (ts *Tokens) plainBatchLocks(b *BatchToken, now token.Instant) []Lock {
	inherited := ts.withBatchLocks(ts.inheritedHolderLocks(b.Parent, now), b, now)
	if len(ts.FilterLocks) == 0 {
		return inherited
	}
	now = ts.Meta.Now(now)
	return append(ts.FilterLocks.Matching(now, ts.Detach(new(ts.batchRecord(b, token.Hash{})), b.Parent, now).lockedBy),
		inherited...)
}

// WouldLock reports whether the filter of a lock matches batch, or the service token h if batch is
// nil.
func (ts *Tokens) WouldLock(f *filter.Filter, h token.Hash, batch *BatchToken, now token.Instant) bool {
	if batch != nil {
		return ts.Detach(new(ts.batchRecord(batch, token.Hash{})), batch.Parent, now).Matches(f)
	}
	ref := ts.Forest.Find(h)
	return ref != 0 && new(ts.subject(ref, now)).Matches(f)
}

// isSuspended reports whether c is prevented by the locks of its caller or by the standing of the
// caller's entity. The proposer did not know of the suspension, so the result must be Stale:
// nothing is charged or remembered, and the proposer refuses the request after a read barrier.
func isSuspended(c Command, locks []Lock, entity identity.Standing) bool {
	if entity != identity.Active {
		return true
	}
	if len(locks) > 0 && !TraitsOf(c).AllowsLocked {
		return true
	}
	return isContained(locks) // a containment has no exemptions
}

// PutLock creates or replaces a lock.
type PutLock struct {
	Caller Caller `cbor:"1,keyasint"`
	Lock   Lock   `cbor:"2,keyasint"`
}

func (*PutLock) Kind() Kind                 { return KindPutLock }
func (*PutLock) Scoped()                    {}
func (*PutLock) GoingBack(*Machine) Outcome { return FromPresent }
func (c *PutLock) Sender() Caller           { return c.Caller }
func (*PutLock) Traits() Traits             { return Traits{RelievesBudget: true} }

func (*PutLock) Needs() Requirement { return Since(FilterVersion, refusal.LockUnsupported) }

func (c *PutLock) Preselection() PreselectionRequest {
	switch {
	case c.Lock.Dialect == filter.Original:
		return ""
	case c.Lock.Descendants:
		return PreselectionRequest(forLockedTree + c.Lock.Filter)
	}
	return PreselectionRequest(ForParsing + c.Lock.Filter)
}

func (c *PutLock) Apply(m *Machine, x *ApplyContext) Result {
	prepared := m.Tokens.Preselections.Take(c.Preselection())
	f, err := c.Lock.compile(prepared)
	switch {
	case c.Lock.Dialect > m.FilterDialect():
		return Refuse(Invalid, refusal.LockDialectUnsupported, DialectVersion)
	case err != nil || !m.Meta.KnowsFields(f):
		// The proposer reports the details, which keeps their wording out of the state hash.
		return Refuse(Invalid, refusal.InvalidLock)
	case c.Lock.expired(x.At):
		return Refuse(Invalid, refusal.LockExpired)
	}
	locks := slices.Clone(m.Tokens.FilterLocks)
	i, found := locks.search(c.Lock.Name)
	if !found {
		locks = slices.Insert(locks, i, nil)
	}
	locks[i] = &CompiledLock{c.Lock, forest.Lock{Filter: f}}
	if err := locks.checkBounds(); err != nil {
		return RefuseFor(Invalid, err)
	}
	locks[i] = m.Tokens.withCoveredTrees(locks[i], prepared.selection)
	m.Tokens.FilterLocks = locks
	m.Meta.Events.Add(Event{Type: EventTokenLocked, More: true, Detail: c.Lock.eventDetail()})
	return Result{}
}

// DeleteLock deletes a lock. It is the only command that accepts a locked caller, so that a lock
// cannot prevent its own removal.
type DeleteLock struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeleteLock) Kind() Kind                 { return KindDeleteLock }
func (*DeleteLock) Scoped()                    {}
func (*DeleteLock) GoingBack(*Machine) Outcome { return Undone }
func (c *DeleteLock) Sender() Caller           { return c.Caller }
func (*DeleteLock) Traits() Traits             { return Traits{AllowsLocked: true} }

func (c *DeleteLock) Apply(m *Machine, _ *ApplyContext) Result {
	ts := &m.Tokens
	i, found := ts.FilterLocks.search(c.Name)
	if !found {
		return Refuse(NotFound, refusal.LockNotFound, fmt.Sprintf("%.128s", c.Name))
	}
	ts.removeLock(i, CauseRequest)
	return Result{}
}

func (*LockTable) Sweep(m *Machine) { m.Tokens.expireLocks() }

func (t *LockTable) Check(m *Machine) error {
	if !m.Meta.Supports(FilterVersion) && len(*t) > 0 {
		return fmt.Errorf("locks at cluster version %d", m.Meta.Version)
	}
	return t.checkBounds()
}

// lockBytes is the estimated memory of a lock with a typical compiled filter. Locks are few, and
// their texts are short.
const lockBytes = 4096

func (t *LockTable) Memory() []MemoryCount {
	return CountedAs("locks", func() int { return len(*t) * lockBytes })
}

func (*LockTable) BelongsTo() Side { return Data }
func (*LockTable) Scoped()         {}

func (*LockTable) Merge(mg *RestoreMerge) {
	ts := &mg.Restored.Tokens
	if mg.KeepsProtections() {
		ts.keepLocks(&mg.Present.Tokens, &mg.Kept)
	}
	ts.coverDescendants()
}

// keepLocks adds the present locks to those of the snapshot. A lock that was deleted since the
// snapshot returns, together with the tokens that it suspended. The present lock wins if two have
// one name, or if the table has no room for both.
func (ts *Tokens) keepLocks(now *Tokens, kept *RestoreChanges) {
	for _, l := range now.FilterLocks {
		i, found := ts.FilterLocks.search(l.Name)
		if !l.expired(ts.Meta.At) && (!found || !reflect.DeepEqual(ts.FilterLocks[i].Lock, l.Lock)) {
			kept.Add(changeOfLock, RestoreKeeps, l.Name)
		}
	}
	locks := slices.DeleteFunc(slices.Clone(now.FilterLocks), func(l *CompiledLock) bool { return l.expired(ts.Meta.At) })
	for _, l := range ts.FilterLocks {
		i, found := locks.search(l.Name)
		if found || l.expired(ts.Meta.At) {
			continue
		}
		if with := slices.Insert(slices.Clone(locks), i, l); with.checkBounds() == nil {
			locks = with
		} else {
			kept.Add(changeOfLock, RestoreOmits, l.Name)
		}
	}
	ts.FilterLocks = locks
}

// RowLock is the kind of the snapshot rows of locks.
const RowLock RowKind = 153

func (t *LockTable) RowTypes(*Restorer) []RowType {
	return []RowType{NewRowType(RowLock, "locks", t.restore)}
}

// restore adds the next row of a snapshot.
func (t *LockTable) restore(l Lock) error {
	f, err := l.Compile()
	if err != nil {
		return fmt.Errorf("lock %q: %w", l.Name, err)
	}
	*t = append(*t, &CompiledLock{l, forest.Lock{Filter: f}})
	return t.checkBounds()
}

func (*LockTable) Link(r *Restorer) error {
	r.Machine.Tokens.coverDescendants()
	return nil
}

func (t *LockTable) Freeze(*Machine) FrozenArea { return *t }
func (t LockTable) Portable() FrozenArea        { return t }

func (t LockTable) Rows() []RowSet {
	locks := make([]Lock, len(t))
	for i, l := range t {
		locks[i] = l.Lock
	}
	return []RowSet{RowsOf(RowLock, locks)}
}

// Compare compares the locks that are in force.
func (t LockTable) Compare(c *RestoreComparison) {
	all := func(*CompiledLock) bool { return true }
	present := FrozenOf[LockTable](c.Present)
	CompareByName(&c.Changes, changeOfLock, t.Matching(c.Now, all), present.Matching(c.Now, all),
		func(l Lock) (string, Lock) { return l.Name, l })
}
