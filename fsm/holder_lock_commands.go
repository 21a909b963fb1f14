package fsm

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// liftableBy reports whether a lock belongs to the holder or to one of its tokens. The lock of a
// holder that has ended is left to administrators.
func (l *HolderLock) liftableBy(o *forest.Ownership, now token.Instant) bool {
	if l.Holder == "" {
		return slices.Contains(o.Entities, l.Entity)
	}
	return o.IncludesAlive(l.Holder, now)
}

func (ts *Tokens) addHolderLockEvent(typ EventType, cause string, l *HolderLock) {
	detail := &EventDetail{Lock: HolderLockPrefix + l.Name, Descendants: true}
	ts.meta.events.add(Event{Type: typ, Cause: cause, Token: ts.forest.Token(l.ref).Copy(), More: true, Detail: detail})
}

func (ts *Tokens) liftHolderLock(l *HolderLock, cause string) {
	ts.addHolderLockEvent(EventTokenUnlocked, cause, l)
	ts.holderLocks.delete(l)
}

// LockOwn locks tokens of its caller with their descendants, and replaces the caller's earlier locks
// of that name. It skips the same accessors as RevokeOwn; Result.Count is the number of the others.
type LockOwn struct {
	Caller  Caller           `cbor:"1,keyasint"`
	Entity  bool             `cbor:"2,keyasint,omitempty"` // see OwnScope
	Targets []token.Accessor `cbor:"3,keyasint"`
	Name    string           `cbor:"4,keyasint"`
	Reason  string           `cbor:"5,keyasint,omitempty"`
	Until   token.Instant    `cbor:"6,keyasint,omitempty"`
}

func (*LockOwn) Kind() Kind             { return KindLockOwn }
func (c *LockOwn) caller() Caller       { return c.Caller }
func (*LockOwn) traits() traits         { return traits{needsStoredCaller: true} }
func (*LockOwn) growth(*Machine) growth { return ordinaryGrowth }

func (*LockOwn) needs() requirement { return requirement{OwnTreeVersion, refusal.OwnTreeUnsupported} }

func (c *LockOwn) apply(m *Machine, x *applyContext) Result {
	ts, lock := &m.tokens, HolderLock{Name: c.Name, Reason: c.Reason, Created: x.at, Until: c.Until}
	switch {
	case len(c.Targets) > MaxHolderLocks:
		return refuse(Invalid, refusal.TooManyHolderLocks, MaxHolderLocks)
	case x.caller == 0 || lock.Validate() != nil:
		return refuse(Invalid, refusal.InvalidLock)
	case lock.expired(x.at):
		return refuse(Invalid, refusal.LockExpired)
	}
	o := ts.ownershipOf(x.caller, c.Entity)
	if o.Entities != nil {
		lock.Entity = o.Entities[0]
	} else {
		lock.Holder = o.Accessor()
	}
	targets, earlier := o.Targets(c.Targets, x.at), ts.holderLocks.of(o)
	ended := slices.DeleteFunc(slices.Clone(earlier), func(l *HolderLock) bool { return l.Name != c.Name })
	if len(earlier)-len(ended)+len(targets) > MaxHolderLocks {
		return refuse(Invalid, refusal.TooManyHolderLocks, MaxHolderLocks)
	}
	covered, ok := ts.forest.SubtreesWithin(targets, MaxOwnTokens)
	if !ok {
		return refuse(Invalid, refusal.LockedTreesTooLarge, MaxOwnTokens)
	}
	for _, r := range targets {
		displaced, ok := ts.roomForLock(o, r, ended)
		if !ok {
			return refuse(Invalid, refusal.TooManyLocksOfToken, maxLocksOfToken)
		}
		ended = append(ended, displaced...)
	}

	for _, l := range ended {
		ts.liftHolderLock(l, causeHolder)
	}
	for _, r := range targets {
		l := lock
		l.Token, l.ref = ts.forest.Token(r).Hash(), r
		ts.holderLocks.put(&l)
		ts.addHolderLockEvent(EventTokenLocked, causeHolder, &l)
	}
	ts.forest.HintLock(targets, covered)
	return Result{Count: uint64(len(targets))}
}

// roomForLock returns the lock that a new one on r displaces, if r has no room without ended. Only
// the lock of one of the holder's tokens gives way, so a child cannot keep its parent from locking.
func (ts *Tokens) roomForLock(
	o *forest.Ownership, r forest.Ref, ended []*HolderLock,
) (displaced []*HolderLock, ok bool) {
	locks := slices.DeleteFunc(ts.holderLocks.on(ts.forest.Token(r).Hash()), func(l *HolderLock) bool {
		return slices.Contains(ended, l)
	})
	if len(locks) < maxLocksOfToken {
		return nil, true
	}
	i := slices.IndexFunc(locks, func(l *HolderLock) bool {
		return l.expired(ts.meta.at) || l.Holder != "" && l.Holder != o.Accessor() && l.liftableBy(o, ts.meta.at)
	})
	if i < 0 {
		return nil, false
	}
	return locks[i : i+1], true
}

// UnlockOwn lifts the caller's locks with a name. With Target instead of Name, it lifts the locks
// that the caller or its tokens have attached to that token. Result.Count is their number.
type UnlockOwn struct {
	Caller Caller         `cbor:"1,keyasint"`
	Entity bool           `cbor:"2,keyasint,omitempty"` // see OwnScope
	Name   string         `cbor:"3,keyasint,omitempty"`
	Target token.Accessor `cbor:"4,keyasint,omitempty"`
}

func (*UnlockOwn) Kind() Kind       { return KindUnlockOwn }
func (c *UnlockOwn) caller() Caller { return c.Caller }
func (*UnlockOwn) traits() traits   { return traits{needsStoredCaller: true} }

func (*UnlockOwn) needs() requirement { return requirement{OwnTreeVersion, refusal.OwnTreeUnsupported} }

func (c *UnlockOwn) apply(m *Machine, x *applyContext) Result {
	ts := &m.tokens
	o := ts.ownershipOf(x.caller, c.Entity)
	if c.Target == "" {
		locks := slices.DeleteFunc(ts.holderLocks.of(o), func(l *HolderLock) bool { return l.Name != c.Name })
		return ts.liftHolderLocks(locks, causeHolder,
			refuse(NotFound, refusal.LockNotFound, fmt.Sprintf("%.128s", c.Name)))
	}
	var locks []*HolderLock
	for _, r := range o.Targets([]token.Accessor{c.Target}, x.at) {
		locks = slices.DeleteFunc(ts.holderLocks.on(ts.forest.Token(r).Hash()), func(l *HolderLock) bool {
			return !l.liftableBy(o, x.at)
		})
	}
	return ts.liftHolderLocks(locks, causeHolder, refuse(NotFound, refusal.NoOwnLock))
}

// liftHolderLocks returns ifNone if there are no locks.
func (ts *Tokens) liftHolderLocks(locks []*HolderLock, cause string, ifNone Result) Result {
	if len(locks) == 0 {
		return ifNone
	}
	for _, l := range locks {
		ts.liftHolderLock(l, cause)
	}
	return Result{Count: uint64(len(locks))}
}

// DeleteHolderLocks lifts the locks that any holder has attached to a token. It is a command of
// administrators.
type DeleteHolderLocks struct {
	Caller Caller         `cbor:"1,keyasint"`
	Target token.Accessor `cbor:"2,keyasint"`
}

func (*DeleteHolderLocks) Kind() Kind       { return KindDeleteHolderLocks }
func (c *DeleteHolderLocks) caller() Caller { return c.Caller }

func (*DeleteHolderLocks) needs() requirement {
	return requirement{OwnTreeVersion, refusal.OwnTreeUnsupported}
}

func (c *DeleteHolderLocks) apply(m *Machine, _ *applyContext) Result {
	ts := &m.tokens
	var locks []*HolderLock
	if r := ts.findLive(Target{Accessor: c.Target}); r != 0 {
		locks = ts.holderLocks.on(ts.forest.Token(r).Hash())
	}
	return ts.liftHolderLocks(locks, causeRequest, refuse(NotFound, refusal.NoHolderLock))
}
