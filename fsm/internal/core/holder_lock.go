package core

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// The locks of holders have a table of their own, so they take no room from the locks of
// administrators, and no request evaluates a filter for them. A holder's lock is attached to one
// token and covers that token's tree. LockOwn passes the covered tokens to forest.HintLock, and the
// forest adds each token that enters the tree later. A covered token cannot be orphaned.

// Bounds of the locks of holders.
const (
	// MaxHolderLocks is the number of trees that one holder may keep locked.
	MaxHolderLocks = 256

	MaxLocksOfToken  = 4   // attached to one token
	maxCoveringLocks = 16  // reported for one token
	lockSweepStep    = 256 // expired locks that one entry removes
)

// HolderLockPrefix starts the name of a holder's lock in lookups and refusals. The name of an
// administrator's lock has no slash, so a holder cannot imitate one.
const HolderLockPrefix = "own/"

// HolderLock suspends one token with its descendants. The CBOR keys are on disk: never reuse one.
type HolderLock struct {
	Token   token.Hash    `cbor:"1,keyasint"`
	Name    string        `cbor:"2,keyasint"`
	Reason  string        `cbor:"3,keyasint,omitempty"`
	Created token.Instant `cbor:"4,keyasint"`
	Until   token.Instant `cbor:"5,keyasint,omitempty"` // 0: until it is lifted
	// The lock belongs to the token Holder, or else to Entity, whose logins share it.
	Holder token.Accessor `cbor:"6,keyasint,omitempty"`
	Entity string         `cbor:"7,keyasint,omitempty"`
	// Origin is the trail of the token that has set the lock. Since WholeIncidentVersion.
	Origin token.Origin `cbor:"8,keyasint,omitempty"`

	Ref forest.Ref `cbor:"-" json:"-"` // of Token
}

// Expired reports whether the lock has ended by now.
func (l *HolderLock) Expired(now token.Instant) bool { return l.Until != 0 && l.Until <= now }

// Trail returns the trail of the lock, so that an incident can judge the lock like a credential. If
// the lock has no Origin, its holder is the only known maker.
func (l *HolderLock) Trail() token.Trail {
	makers := l.Origin.Unpack()
	if makers == nil {
		makers = token.Trail{{{Kind: token.UnknownStep, ID: token.StepIDOf(l.Holder), Owner: l.Entity}}}
	}
	return makers.Then(token.Step{At: l.Created})
}

// asLock returns the lock as the covered tokens see it, which does not reveal the holder.
func (l *HolderLock) asLock() Lock {
	return Lock{
		Name: HolderLockPrefix + l.Name, Reason: l.Reason, Created: l.Created, Until: l.Until, Descendants: true,
	}
}

// Validate checks the texts of the lock.
func (l *HolderLock) Validate() error {
	switch {
	case l.Name == "" || !IsTextLine(l.Name, maxLockName):
		return fmt.Errorf("the name of a lock has 1 to %d bytes, without control characters", maxLockName)
	case !IsTextLine(l.Reason, maxLockReason):
		return fmt.Errorf("the reason of a lock has at most %d bytes, without control characters", maxLockReason)
	}
	return nil
}

func holderPrefix(holder token.Accessor, entity string) string {
	return string(holder) + "\x00" + entity + "\x00"
}

func (l *HolderLock) holderKey() string {
	return holderPrefix(l.Holder, l.Entity) + l.Name + "\x00" + string(l.Token[:])
}

// TokenKey returns the key of the lock in HolderLocks.ByToken.
func (l *HolderLock) TokenKey() string {
	return string(l.Token[:]) + holderPrefix(l.Holder, l.Entity) + l.Name
}

func (l *HolderLock) deadlineKey() string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(l.Until))) + l.TokenKey()
}

// holderLockBytes is the estimated memory of a lock in its three indexes, without its texts.
const holderLockBytes = 704

func holderLockFootprint(l *HolderLock) int {
	return holderLockBytes + footprint.Texts(l.Name, l.Name, l.Name, l.Name, l.Reason, string(l.Origin))
}

// HolderLocks is the table of the locks of holders. It is a value, so a Frozen can share it.
type HolderLocks struct {
	ByToken, byHolder, byDeadline ordered.Tree[*HolderLock]
}

func locksWithPrefix(index ordered.Tree[*HolderLock], prefix string) (found []*HolderLock) {
	ordered.From(index, prefix, func(key string, l *HolderLock) bool {
		if !strings.HasPrefix(key, prefix) {
			return false
		}
		found = append(found, l)
		return true
	})
	return found
}

// On returns the locks that are attached to a token, including expired ones.
func (t *HolderLocks) On(h token.Hash) []*HolderLock {
	if ordered.Len(t.ByToken) == 0 {
		return nil
	}
	return locksWithPrefix(t.ByToken, string(h[:]))
}

// Put adds a lock whose keys are not in the table.
func (t *HolderLocks) Put(l *HolderLock) {
	PutCounted(&t.ByToken, l.TokenKey(), l, holderLockFootprint)
	t.byHolder = ordered.Put(t.byHolder, l.holderKey(), l, 0)
	if l.Until != 0 {
		t.byDeadline = ordered.Put(t.byDeadline, l.deadlineKey(), l, 0)
	}
}

func (t *HolderLocks) delete(l *HolderLock) {
	t.ByToken = ordered.Delete(t.ByToken, l.TokenKey())
	t.byHolder = ordered.Delete(t.byHolder, l.holderKey())
	t.byDeadline = ordered.Delete(t.byDeadline, l.deadlineKey())
}

// nextToExpire returns nil if no lock expires.
func (t *HolderLocks) nextToExpire() *HolderLock {
	for _, l := range ordered.All(t.byDeadline) {
		return l
	}
	return nil
}

// Tops returns the tokens with a lock that is in force, or nil if the table is empty.
func (t HolderLocks) Tops(now token.Instant) iter.Seq[forest.Ref] {
	if ordered.Len(t.ByToken) == 0 {
		return nil
	}
	return func(yield func(forest.Ref) bool) {
		ordered.From(t.ByToken, "", func(_ string, l *HolderLock) bool { return l.Expired(now) || yield(l.Ref) })
	}
}

// Covering returns the locks in force on a token and its ancestors, whose hashes lineage yields. It
// stops once it has found maxCoveringLocks.
func (t *HolderLocks) Covering(lineage iter.Seq[token.Hash], now token.Instant) (found []*HolderLock) {
	for h := range lineage {
		found = append(found, slices.DeleteFunc(t.On(h), func(l *HolderLock) bool { return l.Expired(now) })...)
		if len(found) >= maxCoveringLocks {
			break
		}
	}
	return found
}

func (ts *Tokens) holderLocksOf(r forest.Ref, now token.Instant) []*HolderLock {
	return ts.HolderLocks.Covering(func(yield func(token.Hash) bool) {
		ts.Forest.LockTops(r)(func(top forest.Ref) bool { return yield(ts.Forest.Token(top).Hash()) })
	}, ts.Meta.Now(now))
}

// withHolderLocks appends the locks of holders that cover r, which may be 0.
func (ts *Tokens) withHolderLocks(locks []Lock, r forest.Ref, now token.Instant) []Lock {
	if !ts.Forest.MayBeCovered(r) {
		return locks
	}
	return AppendHolderLocks(locks, ts.holderLocksOf(r, now))
}

// inheritedHolderLocks returns the locks of holders that cover a token that is not stored, such as a
// batch token. parent is the accessor of its parent.
func (ts *Tokens) inheritedHolderLocks(parent token.Accessor, now token.Instant) []Lock {
	if parent == "" || ordered.Len(ts.HolderLocks.ByToken) == 0 {
		return nil
	}
	return ts.withHolderLocks(nil, ts.Forest.FindAccessor(parent), now)
}

// AppendHolderLocks converts the locks of holders to the type Lock, and appends those whose names
// are not in locks yet.
func AppendHolderLocks(locks []Lock, held []*HolderLock) []Lock {
	for _, l := range held {
		if shown := l.asLock(); !slices.ContainsFunc(locks, func(other Lock) bool { return other.Name == shown.Name }) {
			locks = append(locks, shown)
		}
	}
	return locks
}

// AttachedLock is a holder's lock with the accessor of its token.
type AttachedLock struct {
	HolderLock
	Accessor token.Accessor
}

func (ts *Tokens) attached(locks []*HolderLock) (found []AttachedLock) {
	for _, l := range locks {
		c := ts.Forest.Token(l.Ref).Copy()
		found = append(found, AttachedLock{*l, c.Accessor()})
	}
	return found
}

// HolderLocksOf returns the nearest locks of holders that cover a token.
func (ts *Tokens) HolderLocksOf(a token.Accessor, now token.Instant) []AttachedLock {
	return ts.attached(ts.holderLocksOf(ts.Forest.FindAccessor(a), now))
}

// OwnLocks returns the locks in force that belong to a holder. Those on batch tokens have no accessor.
func (ts *Tokens) OwnLocks(own OwnTrees, now token.Instant) []AttachedLock {
	now = ts.Meta.Now(now)
	o, alive := ts.OwnershipOf(ts.Forest.Find(own.Token), own.Entity), ts.OwnLiveness(now)
	locks := ts.attached(slices.DeleteFunc(ts.HolderLocks.Of(o), func(l *HolderLock) bool {
		return l.Expired(now) || !alive.Holds(l.Ref)
	}))
	for _, r := range ts.ownFilters(o, func(r *RevokedFilter) bool { return r.isLock() && !r.isOutlived(now) }) {
		l := r.Own.Lock
		name := strings.TrimPrefix(l.Name, HolderLockPrefix)
		locks = append(locks, AttachedLock{HolderLock: HolderLock{Name: name, Reason: l.Reason, Created: l.Created, Until: l.Until}})
	}
	return locks
}

// Of returns the locks of a holder and of its entity.
func (t *HolderLocks) Of(o *forest.Ownership) []*HolderLock {
	if o.Holder == 0 {
		return nil
	}
	locks := locksWithPrefix(t.byHolder, holderPrefix(o.Accessor(), ""))
	for _, id := range o.Entities {
		locks = append(locks, locksWithPrefix(t.byHolder, holderPrefix("", id))...)
	}
	return locks
}

func (t *HolderLocks) RemoveToken(h token.Hash) {
	for _, l := range t.On(h) {
		t.delete(l)
	}
}

func (t *HolderLocks) Sweep(m *Machine) {
	for range lockSweepStep {
		l := t.nextToExpire()
		if l == nil || !l.Expired(m.Meta.At) {
			return
		}
		m.Tokens.LiftHolderLock(l, causeExpired)
	}
}

func (t *HolderLocks) Check(m *Machine) error {
	if !m.Meta.Supports(OwnTreeVersion) && ordered.Len(t.ByToken) > 0 {
		return fmt.Errorf("locks of holders at cluster version %d", m.Meta.Version)
	}
	f, expiring := m.Tokens.Forest, 0
	for _, l := range ordered.All(t.ByToken) {
		onItsToken := l.Ref != 0 && f.Find(l.Token) == l.Ref
		if !onItsToken || len(t.On(l.Token)) > MaxLocksOfToken || ordered.At(t.byHolder, l.holderKey()) != l {
			return fmt.Errorf("the holder's lock %q on token %s is misplaced", l.Name, l.Token)
		}
		if ordered.At(t.byDeadline, l.deadlineKey()) == l {
			expiring++
		}
	}
	if ordered.Len(t.byHolder) != ordered.Len(t.ByToken) || ordered.Len(t.byDeadline) != expiring {
		return fmt.Errorf("%d locks of holders, %d by holder; %d expire, %d by deadline",
			ordered.Len(t.ByToken), ordered.Len(t.byHolder), expiring, ordered.Len(t.byDeadline))
	}
	return CheckCounted("locks of holders", t.ByToken, holderLockFootprint)
}

func (t *HolderLocks) Memory() []MemoryCount {
	return CountedAs("holder_locks", func() int { return ordered.Weight(t.ByToken) })
}

func (*HolderLocks) BelongsTo() Side { return Data }
func (*HolderLocks) Scoped()         {}

// Merge keeps the present locks of the restored tokens, as LockTable.Merge does. It then adds the
// locks of the snapshot, as far as their tokens have room for them.
func (t *HolderLocks) Merge(mg *RestoreMerge) {
	ts, restored := &mg.Restored.Tokens, *t
	*t = HolderLocks{}
	for _, l := range slices.Concat(ordered.Values(mg.Present.Tokens.HolderLocks.ByToken), ordered.Values(restored.ByToken)) {
		kept := *l
		kept.Ref = ts.Forest.Find(l.Token)
		if kept.Ref == 0 || l.Expired(ts.Meta.At) {
			continue
		}
		isNew := ordered.At(t.ByToken, l.TokenKey()) == nil
		if isNew && len(t.On(l.Token)) < MaxLocksOfToken {
			t.Put(&kept)
		}
	}
	t.hint(ts.Forest)
}

// hint passes the trees of all locks to the forest.
func (t *HolderLocks) hint(f *forest.Forest) {
	var tops []forest.Ref
	for _, l := range ordered.All(t.ByToken) {
		tops = append(tops, l.Ref)
	}
	covered, _ := f.SubtreesWithin(tops, f.Len())
	f.HintLock(tops, covered)
}

// RowHolderLock is the kind of the snapshot rows of the locks of holders.
const RowHolderLock RowKind = 20

func (t *HolderLocks) RowTypes(*Restorer) []RowType {
	return []RowType{NewRowType(RowHolderLock, "holder_locks", func(l HolderLock) error {
		if ordered.At(t.ByToken, l.TokenKey()) != nil {
			return fmt.Errorf("the holder's lock %q on token %s exists twice", l.Name, l.Token)
		}
		t.Put(&l)
		return l.Validate()
	})}
}

func (t *HolderLocks) Link(r *Restorer) error {
	f := r.Machine.Tokens.Forest
	for _, l := range ordered.All(t.ByToken) {
		l.Ref = f.Find(l.Token)
		if l.Ref == 0 {
			return fmt.Errorf("the holder's lock %q is attached to the unknown token %s", l.Name, l.Token)
		}
	}
	t.hint(f)
	return nil
}

func (t *HolderLocks) Freeze(*Machine) FrozenArea { return *t }
func (t HolderLocks) Portable() FrozenArea        { return t }
func (t HolderLocks) Rows() []RowSet {
	return []RowSet{RowsOf(RowHolderLock, ordered.Values(t.ByToken))}
}

// AddHolderLockEvent adds the event for the start or the end of a lock.
func (ts *Tokens) AddHolderLockEvent(typ EventType, cause string, l *HolderLock) {
	detail := &EventDetail{Lock: HolderLockPrefix + l.Name, Descendants: true}
	ts.Meta.Events.Add(Event{Type: typ, Cause: cause, Token: ts.Forest.Token(l.Ref).Copy(), More: true, Detail: detail})
}

// LiftHolderLock deletes a lock, with an event.
func (ts *Tokens) LiftHolderLock(l *HolderLock, cause string) {
	ts.AddHolderLockEvent(EventTokenUnlocked, cause, l)
	ts.HolderLocks.delete(l)
}
