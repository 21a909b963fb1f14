package holder

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// EndedHolderVersion is the cluster version from which a holder also counts as ended if only its ancestor
// has ended, and the holder is not reclaimed yet.
const EndedHolderVersion = 11

// liftableBy returns a test of whether a lock belongs to the holder or to one of its tokens. The lock of a
// holder that has ended is left to administrators.
func liftableBy(ts *core.Tokens, o *forest.Ownership) func(*core.HolderLock) bool {
	now := ts.Meta.At
	alive := ts.OwnLiveness(now)
	return func(l *core.HolderLock) bool {
		switch {
		case l.Holder == "":
			return slices.Contains(o.Entities, l.Entity)
		case !o.IncludesAlive(l.Holder, now):
			return false
		}
		return !ts.Meta.Supports(EndedHolderVersion) || alive.Holds(ts.Forest.FindAccessor(l.Holder))
	}
}

// LockOwn locks tokens of its caller with their descendants, and replaces the caller's earlier locks
// of that name. It skips the same accessors as RevokeOwn; Result.Count is the number of the others.
type LockOwn struct {
	Caller  core.Caller      `cbor:"1,keyasint"`
	Entity  bool             `cbor:"2,keyasint,omitempty"` // see OwnTrees
	Targets []token.Accessor `cbor:"3,keyasint"`
	Name    string           `cbor:"4,keyasint"`
	Reason  string           `cbor:"5,keyasint,omitempty"`
	Until   token.Instant    `cbor:"6,keyasint,omitempty"`
	// Filter and Below select the caller's batch tokens that the lock covers too. Since BatchFilterVersion.
	Filter string         `cbor:"7,keyasint,omitempty"`
	Below  token.Accessor `cbor:"8,keyasint,omitempty"`
}

func (*LockOwn) Kind() core.Kind                      { return KindLockOwn }
func (*LockOwn) Scoped()                              {}
func (*LockOwn) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (c *LockOwn) Sender() core.Caller                { return c.Caller }
func (*LockOwn) Traits() core.Traits                  { return core.Traits{NeedsStoredCaller: true} }
func (*LockOwn) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }
func (*LockOwn) Needs() core.Requirement              { return needsOwnTree }

func (c *LockOwn) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	ts, lock := &m.Tokens, core.HolderLock{Name: c.Name, Reason: c.Reason, Created: x.At, Until: c.Until}
	switch {
	case len(c.Targets) > core.MaxHolderLocks:
		return core.Refuse(core.Invalid, refusal.TooManyHolderLocks, core.MaxHolderLocks)
	case x.Caller == 0 || lock.Validate() != nil:
		return core.Refuse(core.Invalid, refusal.InvalidLock)
	case lock.Expired(x.At):
		return core.Refuse(core.Invalid, refusal.LockExpired)
	}
	o := ts.OwnershipOf(x.Caller, c.Entity)
	if o.Entities != nil {
		lock.Entity = o.Entities[0]
	} else {
		lock.Holder = o.Accessor()
	}
	if m.Meta.Supports(core.WholeIncidentVersion) {
		lock.Origin = ts.Shorten(ts.Forest.Token(x.Caller).Trail()).Pack()
	}
	targets, earlier := x.ResolveOwnTokens(o, c.Targets...), ts.HolderLocks.Of(o)
	ended := slices.DeleteFunc(slices.Clone(earlier), func(l *core.HolderLock) bool { return l.Name != c.Name })
	if len(earlier)-len(ended)+len(targets) > core.MaxHolderLocks {
		return core.Refuse(core.Invalid, refusal.TooManyHolderLocks, core.MaxHolderLocks)
	}
	covered, ok := ts.Forest.SubtreesWithin(targets, core.MaxOwnTokens)
	if !ok {
		return core.Refuse(core.Invalid, refusal.LockedTreesTooLarge, core.MaxOwnTokens)
	}
	isLiftable := liftableBy(ts, o)
	givesWay := func(l *core.HolderLock) bool {
		return l.Expired(x.At) || (l.Holder != "" && l.Holder != o.Accessor() && isLiftable(l))
	}
	for _, r := range targets {
		displaced, ok := roomForLock(ts, r, ended, givesWay)
		if !ok {
			return core.Refuse(core.Invalid, refusal.TooManyLocksOfToken, core.MaxLocksOfToken)
		}
		ended = append(ended, displaced...)
	}

	for _, l := range ended {
		ts.LiftHolderLock(l, causeHolder)
	}
	for _, r := range targets {
		l := lock
		l.Token, l.Ref = ts.Forest.Token(r).Hash(), r
		ts.HolderLocks.Put(&l)
		ts.AddHolderLockEvent(core.EventTokenLocked, causeHolder, &l)
	}
	ts.Forest.HintLock(targets, covered)
	ts.LiftBatchLocks(o, c.Name)
	overflowed := m.StopOwnBatchTokens(o, c.Filter, c.Below, &lock)
	return resultOf(targets, overflowed)
}

// roomForLock returns the lock that a new one on r displaces, if r has no room without ended. Only
// the lock of one of the holder's tokens gives way, so a child cannot keep its parent from locking.
func roomForLock(
	ts *core.Tokens, r forest.Ref, ended []*core.HolderLock, givesWay func(*core.HolderLock) bool,
) (displaced []*core.HolderLock, ok bool) {
	locks := slices.DeleteFunc(ts.HolderLocks.On(ts.Forest.Token(r).Hash()), func(l *core.HolderLock) bool {
		return slices.Contains(ended, l)
	})
	if len(locks) < core.MaxLocksOfToken {
		return nil, true
	}
	i := slices.IndexFunc(locks, givesWay)
	if i < 0 {
		return nil, false
	}
	return locks[i : i+1], true
}

// UnlockOwn lifts the caller's locks with a name. With Target instead of Name, it lifts the locks
// that the caller or its tokens have attached to that token. Result.Count is their number.
type UnlockOwn struct {
	Caller core.Caller    `cbor:"1,keyasint"`
	Entity bool           `cbor:"2,keyasint,omitempty"` // see OwnTrees
	Name   string         `cbor:"3,keyasint,omitempty"`
	Target token.Accessor `cbor:"4,keyasint,omitempty"`
}

func (*UnlockOwn) Kind() core.Kind                      { return KindUnlockOwn }
func (*UnlockOwn) Scoped()                              {}
func (*UnlockOwn) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *UnlockOwn) Sender() core.Caller                { return c.Caller }
func (*UnlockOwn) Traits() core.Traits                  { return core.Traits{NeedsStoredCaller: true} }
func (*UnlockOwn) Needs() core.Requirement              { return needsOwnTree }

func (c *UnlockOwn) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	ts := &m.Tokens
	o := ts.OwnershipOf(x.Caller, c.Entity)
	if c.Target == "" {
		locks := slices.DeleteFunc(ts.HolderLocks.Of(o), func(l *core.HolderLock) bool { return l.Name != c.Name })
		ifNone := core.Refuse(core.NotFound, refusal.LockNotFound, fmt.Sprintf("%.128s", c.Name))
		if c.Name != "" && ts.LiftBatchLocks(o, c.Name) {
			ifNone = core.Result{}
		}
		return liftHolderLocks(ts, locks, causeHolder, ifNone)
	}
	var locks []*core.HolderLock
	isLiftable := liftableBy(ts, o)
	for _, r := range x.ResolveOwnTokens(o, c.Target) {
		locks = slices.DeleteFunc(ts.HolderLocks.On(ts.Forest.Token(r).Hash()), func(l *core.HolderLock) bool {
			return !isLiftable(l)
		})
	}
	return liftHolderLocks(ts, locks, causeHolder, core.Refuse(core.NotFound, refusal.NoOwnLock))
}

// liftHolderLocks returns ifNone if there are no locks.
func liftHolderLocks(ts *core.Tokens, locks []*core.HolderLock, cause string, ifNone core.Result) core.Result {
	if len(locks) == 0 {
		return ifNone
	}
	for _, l := range locks {
		ts.LiftHolderLock(l, cause)
	}
	return core.Result{Count: uint64(len(locks))}
}

// DeleteHolderLocks lifts the locks that any holder has attached to a token, and those that the
// token or its entity has put on batch tokens. It is a command of
// administrators, who cannot lift a lock from a namespace above theirs.
type DeleteHolderLocks struct {
	Caller core.Caller    `cbor:"1,keyasint"`
	Target token.Accessor `cbor:"2,keyasint"`
}

func (*DeleteHolderLocks) Kind() core.Kind                      { return KindDeleteHolderLocks }
func (*DeleteHolderLocks) Scoped()                              {}
func (*DeleteHolderLocks) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *DeleteHolderLocks) Sender() core.Caller                { return c.Caller }
func (*DeleteHolderLocks) Needs() core.Requirement              { return needsOwnTree }

func (c *DeleteHolderLocks) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	ts := &m.Tokens
	var locks []*core.HolderLock
	ifNone := core.Refuse(core.NotFound, refusal.NoHolderLock)
	if r := x.ResolveToken(m, core.Target{Accessor: c.Target}); r != 0 {
		if ts.LiftBatchLocks(ts.OwnershipOf(r, true), "") {
			ifNone = core.Result{}
		}
		locks = slices.DeleteFunc(ts.HolderLocks.On(ts.Forest.Token(r).Hash()), func(l *core.HolderLock) bool {
			return !m.HolderIsWithin(l, m.Namespaces.Acting())
		})
	}
	return liftHolderLocks(ts, locks, core.CauseRequest, ifNone)
}
