package fsm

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

// The locks of holders have a table of their own, so they take no room from those of
// administrators, and no request evaluates a filter for them. Such a lock is attached to one token
// and covers its tree. A covered token cannot create children or be orphaned, so the tree that
// LockOwn has passed to forest.HintLock stays complete.

// Bounds of the locks of holders.
const (
	// MaxHolderLocks is the number of trees that one holder may keep locked.
	MaxHolderLocks = 256

	maxLocksOfToken  = 4   // attached to one token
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

	ref forest.Ref // of Token
}

func (l *HolderLock) expired(now token.Instant) bool { return l.Until != 0 && l.Until <= now }

// asLock returns the lock as the covered tokens see it, which does not reveal the holder.
func (l *HolderLock) asLock() Lock {
	return Lock{
		Name: HolderLockPrefix + l.Name, Reason: l.Reason, Created: l.Created, Until: l.Until, Descendants: true,
	}
}

// Validate checks the texts of the lock.
func (l *HolderLock) Validate() error {
	switch {
	case l.Name == "" || !isTextLine(l.Name, maxLockName):
		return fmt.Errorf("the name of a lock has 1 to %d bytes, without control characters", maxLockName)
	case !isTextLine(l.Reason, maxLockReason):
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

func (l *HolderLock) tokenKey() string {
	return string(l.Token[:]) + holderPrefix(l.Holder, l.Entity) + l.Name
}

func (l *HolderLock) deadlineKey() string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(l.Until))) + l.tokenKey()
}

// holderLockBytes is the estimated memory of a lock in its three indexes, without its texts.
const holderLockBytes = 704

func holderLockFootprint(l *HolderLock) int {
	return holderLockBytes + footprint.Texts(l.Name, l.Name, l.Name, l.Name, l.Reason)
}

// holderLocks is the table of the locks of holders. It is a value, so a Frozen can share it.
type holderLocks struct {
	byToken, byHolder, byDeadline ordered.Tree[*HolderLock]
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

// on returns the locks that are attached to a token, including expired ones.
func (t *holderLocks) on(h token.Hash) []*HolderLock {
	if ordered.Len(t.byToken) == 0 {
		return nil
	}
	return locksWithPrefix(t.byToken, string(h[:]))
}

// put adds a lock whose keys are not in the table.
func (t *holderLocks) put(l *HolderLock) {
	putCounted(&t.byToken, l.tokenKey(), l, holderLockFootprint)
	t.byHolder = ordered.Put(t.byHolder, l.holderKey(), l, 0)
	if l.Until != 0 {
		t.byDeadline = ordered.Put(t.byDeadline, l.deadlineKey(), l, 0)
	}
}

func (t *holderLocks) delete(l *HolderLock) {
	t.byToken = ordered.Delete(t.byToken, l.tokenKey())
	t.byHolder = ordered.Delete(t.byHolder, l.holderKey())
	t.byDeadline = ordered.Delete(t.byDeadline, l.deadlineKey())
}

// nextToExpire returns nil if no lock expires.
func (t *holderLocks) nextToExpire() *HolderLock {
	for _, l := range ordered.All(t.byDeadline) {
		return l
	}
	return nil
}

// tops returns the tokens with a lock that is in force, or nil if the table is empty.
func (t holderLocks) tops(now token.Instant) iter.Seq[forest.Ref] {
	if ordered.Len(t.byToken) == 0 {
		return nil
	}
	return func(yield func(forest.Ref) bool) {
		ordered.From(t.byToken, "", func(_ string, l *HolderLock) bool { return l.expired(now) || yield(l.ref) })
	}
}

// covering returns the first locks in force on a token and its ancestors, given as their hashes.
func (t *holderLocks) covering(lineage iter.Seq[token.Hash], now token.Instant) (found []*HolderLock) {
	for h := range lineage {
		found = append(found, slices.DeleteFunc(t.on(h), func(l *HolderLock) bool { return l.expired(now) })...)
		if len(found) >= maxCoveringLocks {
			break
		}
	}
	return found
}

func (ts *Tokens) holderLocksOf(r forest.Ref, now token.Instant) []*HolderLock {
	return ts.holderLocks.covering(func(yield func(token.Hash) bool) {
		ts.forest.LockTops(r)(func(top forest.Ref) bool { return yield(ts.forest.Token(top).Hash()) })
	}, ts.meta.now(now))
}

// withHolderLocks appends the locks of holders that cover r, which may be 0.
func (ts *Tokens) withHolderLocks(locks []Lock, r forest.Ref, now token.Instant) []Lock {
	if !ts.forest.MayBeCovered(r) {
		return locks
	}
	return appendHolderLocks(locks, ts.holderLocksOf(r, now))
}

// inheritedHolderLocks returns the locks of holders that cover a child of parent that is not stored.
func (ts *Tokens) inheritedHolderLocks(parent token.Accessor, now token.Instant) []Lock {
	if parent == "" || ordered.Len(ts.holderLocks.byToken) == 0 {
		return nil
	}
	return ts.withHolderLocks(nil, ts.forest.FindAccessor(parent), now)
}

func appendHolderLocks(locks []Lock, held []*HolderLock) []Lock {
	for _, l := range held {
		if shown := l.asLock(); !slices.ContainsFunc(locks, func(other Lock) bool { return other.Name == shown.Name }) {
			locks = append(locks, shown)
		}
	}
	return locks
}

// holderLockNames returns the names of the locks of holders that cover r.
func (s *Search) holderLockNames(r forest.Ref) []string {
	if s.env.LockedTrees == nil {
		return nil
	}
	return LockNames(appendHolderLocks(nil, s.holderLocks.covering(func(yield func(token.Hash) bool) {
		for ; r != 0 && yield(s.view.Hash(r)); r = s.view.Parent(r) {
		}
	}, s.env.Now)))
}

// AttachedLock is a holder's lock with the accessor of its token.
type AttachedLock struct {
	HolderLock
	Accessor token.Accessor
}

func (ts *Tokens) attached(locks []*HolderLock) (found []AttachedLock) {
	for _, l := range locks {
		c := ts.forest.Token(l.ref).Copy()
		found = append(found, AttachedLock{*l, c.Accessor()})
	}
	return found
}

// HolderLocksOf returns the nearest locks of holders that cover a token.
func (ts *Tokens) HolderLocksOf(a token.Accessor, now token.Instant) []AttachedLock {
	return ts.attached(ts.holderLocksOf(ts.forest.FindAccessor(a), now))
}

// OwnLocks returns the locks in force that belong to a holder.
func (ts *Tokens) OwnLocks(scope OwnScope, now token.Instant) []AttachedLock {
	now = ts.meta.now(now)
	locks := ts.holderLocks.of(ts.ownershipOf(ts.forest.Find(scope.Token), scope.Entity))
	alive := ts.forest.NewLiveness(now, maxOwnSteps)
	return ts.attached(slices.DeleteFunc(locks, func(l *HolderLock) bool {
		return l.expired(now) || !alive.Holds(l.ref)
	}))
}

// of returns the locks of a holder and of its entity.
func (t *holderLocks) of(o *forest.Ownership) []*HolderLock {
	if o.Holder == 0 {
		return nil
	}
	locks := locksWithPrefix(t.byHolder, holderPrefix(o.Accessor(), ""))
	for _, id := range o.Entities {
		locks = append(locks, locksWithPrefix(t.byHolder, holderPrefix("", id))...)
	}
	return locks
}

func (t *holderLocks) removeToken(h token.Hash) {
	for _, l := range t.on(h) {
		t.delete(l)
	}
}

func (t *holderLocks) sweep(m *Machine) {
	for range lockSweepStep {
		l := t.nextToExpire()
		if l == nil || !l.expired(m.meta.at) {
			return
		}
		m.tokens.liftHolderLock(l, causeExpired)
	}
}

func (t *holderLocks) check(m *Machine) error {
	if !m.meta.supports(OwnTreeVersion) && ordered.Len(t.byToken) > 0 {
		return fmt.Errorf("locks of holders at cluster version %d", m.meta.version)
	}
	f, expiring := m.tokens.forest, 0
	for _, l := range ordered.All(t.byToken) {
		if l.ref == 0 || f.Find(l.Token) != l.ref || len(t.on(l.Token)) > maxLocksOfToken ||
			ordered.At(t.byHolder, l.holderKey()) != l {
			return fmt.Errorf("the holder's lock %q on token %s is misplaced", l.Name, l.Token)
		}
		if ordered.At(t.byDeadline, l.deadlineKey()) == l {
			expiring++
		}
	}
	if ordered.Len(t.byHolder) != ordered.Len(t.byToken) || ordered.Len(t.byDeadline) != expiring {
		return fmt.Errorf("%d locks of holders, %d by holder; %d expire, %d by deadline",
			ordered.Len(t.byToken), ordered.Len(t.byHolder), expiring, ordered.Len(t.byDeadline))
	}
	return checkCounted("locks of holders", t.byToken, holderLockFootprint)
}

func (t *holderLocks) memory() []memoryCount {
	return []memoryCount{{"holder_locks", func() int { return ordered.Weight(t.byToken) }}}
}

// merge keeps the present locks of the restored tokens, as lockTable.merge does. The locks of the
// snapshot follow where a token has room for them.
func (t *holderLocks) merge(mg *restoreMerge) {
	ts, restored := &mg.restored.tokens, *t
	*t = holderLocks{}
	for _, l := range slices.Concat(ordered.Values(mg.present.tokens.holderLocks.byToken), ordered.Values(restored.byToken)) {
		kept := *l
		kept.ref = ts.forest.Find(l.Token)
		if kept.ref != 0 && !l.expired(ts.meta.at) && ordered.At(t.byToken, l.tokenKey()) == nil &&
			len(t.on(l.Token)) < maxLocksOfToken {
			t.put(&kept)
		}
	}
	t.hint(ts.forest)
}

// hint passes the trees of all locks to the forest.
func (t *holderLocks) hint(f *forest.Forest) {
	var tops []forest.Ref
	for _, l := range ordered.All(t.byToken) {
		tops = append(tops, l.ref)
	}
	covered, _ := f.SubtreesWithin(tops, f.Len())
	f.HintLock(tops, covered)
}

// RowHolderLock is the kind of the snapshot rows of the locks of holders.
const RowHolderLock RowKind = 20

func (t *holderLocks) rowTypes(*Restorer) []rowType {
	return []rowType{{RowHolderLock, "holder_locks", decoding(func(l HolderLock) error {
		if ordered.At(t.byToken, l.tokenKey()) != nil {
			return fmt.Errorf("the holder's lock %q on token %s exists twice", l.Name, l.Token)
		}
		t.put(&l)
		return l.Validate()
	})}}
}

func (t *holderLocks) link(r *Restorer) error {
	f := r.machine.tokens.forest
	for _, l := range ordered.All(t.byToken) {
		if l.ref = f.Find(l.Token); l.ref == 0 {
			return fmt.Errorf("the holder's lock %q is attached to the unknown token %s", l.Name, l.Token)
		}
	}
	t.hint(f)
	return nil
}

func (t *holderLocks) freeze(*Machine) frozenArea { return *t }
func (t holderLocks) portable() frozenArea        { return t }
func (t holderLocks) rows() []rowSet {
	return []rowSet{rowsOf(RowHolderLock, ordered.Values(t.byToken))}
}
