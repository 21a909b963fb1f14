package fsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of the locks. Every request evaluates all filters, so their total size is bounded, too.
const (
	maxLocks          = 256
	maxLockConditions = 1024
	maxLockPatterns   = 16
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
}

func (l *Lock) expired(now token.Instant) bool { return l.Until != 0 && l.Until <= now }

// Explain returns the sentence that tells a client about the lock.
func (l *Lock) Explain() string {
	if l.Reason == "" {
		return fmt.Sprintf("token is locked by %q", l.Name)
	}
	return fmt.Sprintf("token is locked by %q: %s", l.Name, l.Reason)
}

// Compile validates the texts of the lock and parses its filter.
func (l *Lock) Compile() (*filter.Filter, error) {
	switch {
	case l.Name == "" || !isTextLine(l.Name, maxLockName):
		return nil, fmt.Errorf("the name of a lock has 1 to %d bytes, without control characters", maxLockName)
	case !isTextLine(l.Reason, maxLockReason):
		return nil, fmt.Errorf("the reason of a lock has at most %d bytes, without control characters", maxLockReason)
	}
	f, err := filter.Parse(l.Filter)
	switch {
	case err != nil:
		return nil, err
	case f.Empty():
		return nil, errors.New(`a lock needs a filter, such as meta.team == "a"`)
	case f.Uses(filter.Locked):
		return nil, errors.New(`the filter of a lock cannot use the field "locked"`)
	}
	return f, nil
}

// isTextLine reports whether s is safe to print. It avoids unicode.IsPrint, whose result depends on
// the release of Go and could differ between replicas.
func isTextLine(s string, maxBytes int) bool {
	return len(s) <= maxBytes && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// LockNames returns the names of the locks, nil if there are none.
func LockNames(locks []Lock) (names []string) {
	for _, l := range locks {
		names = append(names, l.Name)
	}
	return names
}

type compiledLock struct {
	Lock
	filter *filter.Filter
}

// lockTable holds the locks, sorted by name. A change replaces the table, so a Frozen can share it.
type lockTable []*compiledLock

func (t lockTable) search(name string) (int, bool) {
	return slices.BinarySearchFunc(t, name, func(l *compiledLock, name string) int { return strings.Compare(l.Name, name) })
}

// matching returns the locks that are in force at now and whose filter satisfies match.
func (t lockTable) matching(now token.Instant, match func(*filter.Filter) bool) (found []Lock) {
	for _, l := range t {
		if !l.expired(now) && match(l.filter) {
			found = append(found, l.Lock)
		}
	}
	return found
}

// filters returns the filters of the locks that are in force at now.
func (t lockTable) filters(now token.Instant) (found []*filter.Filter) {
	for _, l := range t {
		if !l.expired(now) {
			found = append(found, l.filter)
		}
	}
	return found
}

// check verifies the order and the bounds.
func (t lockTable) check() error {
	var conditions, patterns int
	for i, l := range t {
		if i > 0 && t[i-1].Name >= l.Name {
			return fmt.Errorf("lock %q follows lock %q", l.Name, t[i-1].Name)
		}
		for _, c := range l.filter.Conditions() {
			conditions++
			if c.Operator == filter.Matches {
				patterns++
			}
		}
	}
	if len(t) > maxLocks || conditions > maxLockConditions || patterns > maxLockPatterns {
		return fmt.Errorf("at most %d locks are allowed, with a total of %d conditions and %d regular expressions: delete or combine some",
			maxLocks, maxLockConditions, maxLockPatterns)
	}
	return nil
}

// restore adds the next row of a snapshot.
func (t *lockTable) restore(l Lock) error {
	f, err := l.Compile()
	if err != nil {
		return fmt.Errorf("lock %q: %w", l.Name, err)
	}
	*t = append(*t, &compiledLock{l, f})
	return t.check()
}

// Locks returns the locks that are in force, sorted by name.
func (ts *Tokens) Locks(now token.Instant) []Lock {
	return ts.locks.matching(ts.meta.now(now), func(*filter.Filter) bool { return true })
}

// NextLockDeadline returns the time at which the next lock expires, 0 if none does.
func (ts *Tokens) NextLockDeadline() (next token.Instant) {
	for _, l := range ts.locks {
		if next == 0 || l.expired(next) {
			next = l.Until
		}
	}
	return next
}

// expireLocks removes the expired locks.
func (ts *Tokens) expireLocks() {
	for i, l := range slices.Backward(ts.locks) {
		if l.expired(ts.meta.at) {
			ts.removeLock(i, causeExpired)
		}
	}
}

func (ts *Tokens) removeLock(i int, cause string) {
	ts.meta.events.add(Event{Type: EventTokenUnlocked, Cause: cause, More: true, Detail: ts.locks[i].eventDetail()})
	ts.locks = slices.Concat(ts.locks[:i], ts.locks[i+1:])
}

func (l *Lock) eventDetail() *EventDetail { return &EventDetail{Lock: l.Name, Filter: l.Filter} }

// TokenStatus is the state of a token that is not part of its record.
type TokenStatus struct {
	Locks    []Lock        // that suspend the token, sorted by name
	LastUsed token.Instant // 0 if no use is recorded
}

// Locked reports whether the token's requests must be refused.
func (s *TokenStatus) Locked() bool { return len(s.Locks) > 0 }

// Status returns the status of a service token. It allocates only if the token is locked.
func (ts *Tokens) Status(h token.Hash, now token.Instant) TokenStatus {
	ref := ts.forest.Find(h)
	if ref == 0 {
		return TokenStatus{}
	}
	return TokenStatus{Locks: ts.locksOf(ref, now), LastUsed: ts.forest.Token(ref).LastUsed()}
}

func (ts *Tokens) locksOf(ref forest.Ref, now token.Instant) []Lock {
	env := forest.Environment{Now: ts.meta.now(now), TrackedSince: ts.trackedSince}
	return ts.locks.matching(env.Now, func(f *filter.Filter) bool { return ts.forest.Token(ref).Matches(f, env) })
}

// BatchLocks returns the locks that suspend a batch token.
func (ts *Tokens) BatchLocks(b *BatchToken, now token.Instant) []Lock {
	if len(ts.locks) == 0 {
		return nil
	}
	now = ts.meta.now(now)
	return ts.locks.matching(now, ts.batchMatcher(b, now))
}

// batchMatcher returns a function that evaluates filters for a batch token. Its uses are not
// recorded, so it never counts as idle.
func (ts *Tokens) batchMatcher(b *BatchToken, now token.Instant) func(*filter.Filter) bool {
	rec := b.Record(token.Hash{})
	return ts.recordMatcher(&rec, b.Parent, now)
}

// recordMatcher returns a function that evaluates filters for a token that is not in the forest.
func (ts *Tokens) recordMatcher(rec *token.Record, parent token.Accessor, now token.Instant) func(*filter.Filter) bool {
	t := filter.Token{Record: rec, LastUsed: now}
	return func(f *filter.Filter) bool {
		if t.Ancestors == nil && (f.Uses(filter.Parent) || f.Uses(filter.Ancestor)) {
			for ref := ts.forest.FindAccessor(parent); ref != 0; ref = ts.forest.Parent(ref) {
				t.Ancestors = append(t.Ancestors, ts.forest.Record(ref).Accessor)
			}
		}
		return f.Match(&t, now)
	}
}

// WouldLock reports whether a lock with the filter would suspend batch, or the service token h if
// batch is nil.
func (ts *Tokens) WouldLock(f *filter.Filter, h token.Hash, batch *BatchToken, now token.Instant) bool {
	if batch != nil {
		return ts.batchMatcher(batch, now)(f)
	}
	ref := ts.forest.Find(h)
	return ref != 0 && ts.forest.Token(ref).Matches(f, forest.Environment{Now: now, TrackedSince: ts.trackedSince})
}

// CountMatches returns the number of live service tokens that match a filter.
func (f *Frozen) CountMatches(by *filter.Filter, now token.Instant) (int, error) {
	matches, err := f.Search(now).Select(by)
	if err != nil {
		return 0, err
	}
	return matches.Len(), nil
}

// CountLocked returns the number of live service tokens that a lock suspends.
func (f *Frozen) CountLocked(now token.Instant) (int, error) {
	if len(f.tokens.locks) == 0 {
		return 0, nil
	}
	locked, err := filter.Parse("locked == true")
	if err != nil {
		return 0, err
	}
	return f.CountMatches(locked, now)
}

// isSuspended reports whether the locks of its caller prevent c. The proposer did not know them, so
// the result must be Stale: nothing is charged or remembered, and the proposer refuses the request
// after a read barrier.
func isSuspended(c Command, locks []Lock) bool { return len(locks) > 0 && c.Kind() != KindDeleteLock }

// PutLock creates or replaces a lock.
type PutLock struct {
	Caller Caller `cbor:"1,keyasint"`
	Lock   Lock   `cbor:"2,keyasint"`
}

func (*PutLock) Kind() Kind       { return KindPutLock }
func (c *PutLock) caller() Caller { return c.Caller }

func (c *PutLock) apply(m *Machine, x *applyContext) Result {
	f, err := c.Lock.Compile()
	switch {
	case m.meta.version < FilterVersion:
		return refuse(Invalid, "a lock needs cluster version %d", FilterVersion)
	case err != nil:
		// The proposer reports the details, which keeps their wording out of the state hash.
		return refuse(Invalid, "the lock is invalid")
	case c.Lock.expired(x.at):
		return refuse(Invalid, "the end of the lock has passed")
	}
	locks := slices.Clone(m.tokens.locks)
	i, found := locks.search(c.Lock.Name)
	if !found {
		locks = slices.Insert(locks, i, nil)
	}
	locks[i] = &compiledLock{c.Lock, f}
	if err := locks.check(); err != nil {
		return refuse(Invalid, "%v", err)
	}
	m.tokens.locks = locks
	m.meta.events.add(Event{Type: EventTokenLocked, More: true, Detail: c.Lock.eventDetail()})
	return Result{}
}

// DeleteLock deletes a lock. It is the only command that accepts a locked caller, so that a lock
// cannot prevent its own removal.
type DeleteLock struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeleteLock) Kind() Kind       { return KindDeleteLock }
func (c *DeleteLock) caller() Caller { return c.Caller }

func (c *DeleteLock) apply(m *Machine, _ *applyContext) Result {
	ts := &m.tokens
	i, found := ts.locks.search(c.Name)
	if !found {
		return refuse(NotFound, "no lock is named %.128q", c.Name)
	}
	ts.removeLock(i, causeRequest)
	return Result{}
}
