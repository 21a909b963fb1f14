package fsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

// Tokens holds the service tokens. It adds the machine's time and the rules of the token API to the
// forest, which stores them.
type Tokens struct {
	forest *forest.Forest
	// trackedSince is the time from which uses are recorded, 0 before FilterVersion.
	trackedSince  token.Instant
	locks         lockTable
	holderLocks   holderLocks
	receipts      receiptTable
	recent        recentRevocations
	budgets       TokenBudgets
	rotations     rotationArea
	charges       uint64 // for monitoring only: a snapshot does not contain it
	preselections preselections
	// holderRevocations counts the trees that RevokeOwn has revoked, for monitoring only.
	holderRevocations uint64

	meta       *metadata
	audit      *auditState // decides when dead tokens may be removed
	identities *identityArea
	adoptions  *Adoptions
}

func (ts *Tokens) init(m *Machine) {
	ts.meta, ts.audit, ts.identities, ts.adoptions = &m.meta, &m.audit, &m.identities, &m.adoptions
	ts.setForest(m, forest.New())
}

// setForest gives m its tokens. The entries of other areas that belong to a token are dropped when
// the forest removes it.
func (ts *Tokens) setForest(m *Machine, f *forest.Forest) {
	ts.forest = f
	f.OnRemove(m.areas.removeToken)
	f.OnBudget(ts.budgets.table.CountTokens)
}

func (ts *Tokens) sweep(*Machine) { ts.preselections.dropExpired(ts.meta.at) }

// environment returns the inputs of a filter that is evaluated at now.
func (ts *Tokens) environment(now token.Instant) forest.Environment {
	return forest.Environment{
		Now: now, TrackedSince: ts.trackedSince, Locks: ts.locks.selectors(now),
		Owners: ts.identities.owners(), LockedTrees: ts.holderLocks.tops(now),
	}
}

// lookup implements Machine.Lookup.
func (ts *Tokens) lookup(h token.Hash, now token.Instant) (token.Record, bool) {
	return ts.liveRecord(ts.forest.Find(h), now)
}

// IsAlive reports whether the token h is alive, without decoding it.
func (ts *Tokens) IsAlive(h token.Hash, now token.Instant) bool {
	ref := ts.forest.Find(h)
	return ref != 0 && ts.forest.Alive(ref, ts.meta.now(now))
}

// Exceeds reports whether a stored token has more than size bytes or more than keys metadata keys,
// without decoding it. No token within forest.LargeProperties does.
func (ts *Tokens) Exceeds(t Target, size, keys int) bool {
	if ts.forest.ExcessBytes() == 0 {
		return false
	}
	ref := ts.findStored(t)
	return ref != 0 && ts.forest.Token(ref).Exceeds(size, keys)
}

// findStored returns the token that t names, alive or not, and 0 if there is none.
func (ts *Tokens) findStored(t Target) forest.Ref {
	switch {
	case !t.Token.IsZero():
		return ts.forest.Find(t.Token)
	case t.Accessor != "":
		return ts.forest.FindAccessor(t.Accessor)
	}
	return 0
}

func (ts *Tokens) liveRecord(ref forest.Ref, now token.Instant) (token.Record, bool) {
	if ref == 0 || !ts.forest.Alive(ref, ts.meta.now(now)) {
		return token.Record{}, false
	}
	return ts.forest.Record(ref), true
}

// findLive returns the live token that t names, 0 if there is none.
func (ts *Tokens) findLive(t Target) forest.Ref {
	ref := ts.findStored(t)
	if ref == 0 || !ts.forest.Alive(ref, ts.meta.at) {
		return 0
	}
	return ref
}

func (ts *Tokens) isDead(ref forest.Ref, now token.Instant) bool {
	return ref != 0 && !ts.forest.Alive(ref, now)
}

// UseLimited reports whether the token with hash h was created with a limited number of uses.
func (ts *Tokens) UseLimited(h token.Hash) bool {
	ref := ts.forest.Find(h)
	return ref != 0 && ts.forest.Token(ref).UseLimited()
}

// Count returns the number of live tokens. It visits every unreclaimed dead token, so servers call
// CountWithin.
func (ts *Tokens) Count(now token.Instant) uint64 { return ts.forest.CountAlive(ts.meta.now(now)) }

// CountWithin is like Count, but returns false if the unreclaimed dead tokens exceed the given
// limit. Then use Frozen.TokenCount, which does not block other requests.
func (ts *Tokens) CountWithin(now token.Instant, most int) (uint64, bool) {
	return ts.forest.CountAliveWithin(ts.meta.now(now), most)
}

// NextDeadline returns the earliest deadline of all tokens, 0 if there is none.
func (ts *Tokens) NextDeadline() token.Instant { return ts.forest.NextDeadline() }

// EarliestDeadline returns the earliest deadline of a token and its ancestors. It returns 0 if none
// has one, or if the token is not stored.
func (ts *Tokens) EarliestDeadline(h token.Hash) token.Instant {
	return ts.forest.Token(ts.forest.Find(h)).EarliestDeadline()
}

// check verifies the start of tracking. Machine.Checks runs the checks of the forest.
func (ts *Tokens) check(*Machine) error {
	if !ts.meta.supports(FilterVersion) && ts.trackedSince != 0 {
		return fmt.Errorf("last uses at cluster version %d", ts.meta.version)
	}
	if ts.trackedSince > ts.meta.at {
		return errors.New("uses are recorded from a time after the machine's")
	}
	return nil
}

func (ts *Tokens) memory() []memoryCount {
	return []memoryCount{{"tokens", func() int { return ts.forest.Footprint() }}}
}

func (ts *Tokens) merge(mg *restoreMerge) {
	ts.forest.RevokeBelow(EmergencyRootPath)
	if !mg.preview {
		ts.mergeUses(&mg.present.tokens, mg.sameCluster)
	}
}

// The kinds of the snapshot rows of tokens.
const (
	RowToken                RowKind = 8
	RowRequest              RowKind = 63  // request that caused a death in the reclaim queue
	RowPathPrefixRevocation RowKind = 121 // revoked source paths that are not marked yet
	RowRevokedToken         RowKind = 150 // revoked by a filter and not marked yet
	RowUseTracking          RowKind = 152 // time from which the uses of tokens are recorded
)

func (ts *Tokens) rowTypes(r *Restorer) []rowType {
	return []rowType{
		{RowToken, "tokens", nil}, // see Restorer.AddToken
		{RowRequest, "revoking_requests", decoding(r.forest.Request)},
		{RowPathPrefixRevocation, "token_prefix_revocations", decoding(r.forest.AddPrefixRevocation)},
		{RowRevokedToken, "token_filter_revocations", decoding(r.forest.AddRevokedToken)},
		{
			RowUseTracking, "use_tracking",
			decoding(func(since token.Instant) error { ts.trackedSince = since; return nil }),
		},
	}
}

func (ts *Tokens) link(r *Restorer) error {
	f, err := r.forest.Finish()
	if err != nil {
		return fmt.Errorf("restoring the forest: %w", err)
	}
	ts.setForest(r.machine, f)
	return nil
}

// frozenTokens is an immutable copy of the forest and the start of tracking.
type frozenTokens struct {
	forest       *forest.Frozen
	trackedSince token.Instant
}

func (ts *Tokens) freeze(*Machine) frozenArea {
	return frozenTokens{ts.forest.Freeze(), ts.trackedSince}
}
func (f frozenTokens) portable() frozenArea { return frozenTokens{forest: f.forest.WithoutUses()} }

func (f frozenTokens) rows() []rowSet {
	return []rowSet{
		{RowToken, func(yield func(any) error) error {
			return f.forest.Tokens(func(t forest.TokenRow) error { return yield(t) })
		}},
		rowsOf(RowRequest, f.forest.Requests()),
		rowsOf(RowPathPrefixRevocation, f.forest.PrefixRevocations()),
		rowsFrom(RowRevokedToken, f.forest.RevokedTokens),
		rowIf(f.trackedSince != 0, RowUseTracking, f.trackedSince),
	}
}

func (f *Frozen) forest() *forest.Frozen { return frozenOf[frozenTokens](f).forest }

// TokenCount returns the number of live tokens.
func (f *Frozen) TokenCount(now token.Instant) (n uint64) {
	for range f.forest().LiveView(max(f.header.At, now)).Tokens {
		n++
	}
	return n
}

// TokenCounts counts the live tokens for monitoring. See forest.LiveView.Count.
func (f *Frozen) TokenCounts(now token.Instant, idleFor, within time.Duration) forest.Counts {
	return f.forest().LiveView(max(f.header.At, now)).Count(frozenOf[frozenTokens](f).trackedSince, idleFor, within)
}

// Accessors returns the accessors of all live tokens, sorted. Like all long lists, it reads a
// Frozen, because the machine's lock would block all other requests.
func (f *Frozen) Accessors(now token.Instant) []token.Accessor {
	c := f.forest().LiveView(max(f.header.At, now))
	n := int(f.header.Forest.Tokens)
	as := make([]token.Accessor, 0, n)
	// one string for all: a million small ones would burden the garbage collector
	var all strings.Builder
	all.Grow(n * token.AccessorLength)
	for ref := range c.Tokens {
		begin := all.Len()
		c.WriteAccessor(&all, ref)
		as = append(as, token.Accessor(all.String()[begin:]))
	}
	slices.Sort(as)
	return as
}
