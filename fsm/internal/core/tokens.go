package core

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// Tokens holds the service tokens. It adds the machine's time and the rules of the token API to the
// forest, which stores them.
type Tokens struct {
	Forest *forest.Forest
	// trackedSince is the time from which uses are recorded, 0 before FilterVersion.
	trackedSince  token.Instant
	FilterLocks   LockTable
	HolderLocks   HolderLocks
	Containments  Containments
	Receipts      receiptTable
	Recent        RecentRevocations
	Budgets       TokenBudgets
	Rotations     rotationArea
	Charges       uint64 // for monitoring only: a snapshot does not contain it
	Preselections preselections
	// HolderRevocations counts the trees that RevokeOwn has revoked, for monitoring only.
	HolderRevocations uint64

	Meta       *Metadata
	Audit      *auditState // decides when dead tokens may be removed
	Identities *IdentityArea
	machine    *Machine // for its hooks
}

func (ts *Tokens) Init(m *Machine) {
	ts.Meta = &m.Meta
	ts.Audit = &m.audit
	ts.Identities = &m.Entities
	ts.machine = m
	ts.setForest(m, forest.New())
}

// setForest gives m its tokens. The entries of other areas that belong to a token are dropped when
// the forest removes it.
func (ts *Tokens) setForest(m *Machine, f *forest.Forest) {
	ts.Forest = f
	f.OnRemove(m.Areas.RemoveToken)
	f.KeepOrigins(func() bool { return m.Meta.Supports(OriginVersion) })
	f.OnBudget(ts.Budgets.Table.CountTokens)
}

func (ts *Tokens) Sweep(*Machine) { ts.Preselections.dropExpired(ts.Meta.At) }

// Environment returns the inputs of a filter that is evaluated at now.
func (ts *Tokens) Environment(now token.Instant) forest.Environment {
	return forest.Environment{
		Now: now, Calendar: ts.machine.Calendar(), TrackedSince: ts.trackedSince, Locks: ts.FilterLocks.Selectors(now),
		Owners: ts.Identities.owners(), Namespaces: ts.machine.Namespaces.Table, LockedTrees: ts.HolderLocks.Tops(now),
	}
}

// Lookup implements Machine.Lookup.
func (ts *Tokens) Lookup(h token.Hash, now token.Instant) (token.Record, bool) {
	return ts.LiveRecord(ts.Forest.Find(h), now)
}

// IsAlive reports whether the token h is alive, without decoding it.
func (ts *Tokens) IsAlive(h token.Hash, now token.Instant) bool {
	ref := ts.Forest.Find(h)
	return ref != 0 && ts.Forest.Alive(ref, ts.Meta.Now(now))
}

// Exceeds reports whether a stored token has more than size bytes or more than keys metadata keys,
// without decoding it. A token within the bound forest.LargeProperties never exceeds them.
func (ts *Tokens) Exceeds(t Target, size, keys int) bool {
	if ts.Forest.ExcessBytes() == 0 {
		return false
	}
	ref := ts.FindStored(t)
	return ref != 0 && ts.Forest.Token(ref).Exceeds(size, keys)
}

// FindStored returns the token that t names, alive or not, and 0 if there is none.
func (ts *Tokens) FindStored(t Target) forest.Ref {
	switch {
	case !t.Token.IsZero():
		return ts.Forest.Find(t.Token)
	case t.Accessor != "":
		return ts.Forest.FindAccessor(t.Accessor)
	}
	return 0
}

// LiveRecord returns the record of the token ref if that token is alive. ref may be 0.
func (ts *Tokens) LiveRecord(ref forest.Ref, now token.Instant) (token.Record, bool) {
	if ref == 0 || !ts.Forest.Alive(ref, ts.Meta.Now(now)) {
		return token.Record{}, false
	}
	return ts.Forest.Record(ref), true
}

// FindLive returns the live token that t names, 0 if there is none.
func (ts *Tokens) FindLive(t Target) forest.Ref {
	ref := ts.FindStored(t)
	if ref == 0 || !ts.Forest.Alive(ref, ts.Meta.At) {
		return 0
	}
	return ref
}

// IsDead reports whether a token is stored and has ended.
func (ts *Tokens) IsDead(ref forest.Ref, now token.Instant) bool {
	return ref != 0 && !ts.Forest.Alive(ref, now)
}

// UseLimited reports whether the token with hash h was created with a limited number of uses.
func (ts *Tokens) UseLimited(h token.Hash) bool {
	ref := ts.Forest.Find(h)
	return ref != 0 && ts.Forest.Token(ref).UseLimited()
}

// Limited is the former name of UseLimited.
//
// Deprecated: Use UseLimited.
func (ts *Tokens) Limited(h token.Hash) bool { return ts.UseLimited(h) }

// Count returns the number of live tokens. It visits every unreclaimed dead token, so servers call
// CountWithin.
func (ts *Tokens) Count(now token.Instant) uint64 { return ts.Forest.CountAlive(ts.Meta.Now(now)) }

// CountWithin is like Count, but returns false if the unreclaimed dead tokens exceed the given
// limit. Then use Frozen.TokenCount, which does not block other requests.
func (ts *Tokens) CountWithin(now token.Instant, most int) (uint64, bool) {
	return ts.Forest.CountAliveWithin(ts.Meta.Now(now), most)
}

// NextDeadline returns the earliest deadline of all tokens, 0 if there is none.
func (ts *Tokens) NextDeadline() token.Instant { return ts.Forest.NextDeadline() }

// EarliestDeadline returns the earliest deadline of a token and its ancestors. It returns 0 if none
// has one, or if the token is not stored.
func (ts *Tokens) EarliestDeadline(h token.Hash) token.Instant {
	return ts.Forest.Token(ts.Forest.Find(h)).EarliestDeadline()
}

// Check verifies the time from which uses are recorded. Machine.Checks runs the checks of the
// forest.
func (ts *Tokens) Check(*Machine) error {
	if !ts.Meta.Supports(FilterVersion) && ts.trackedSince != 0 {
		return fmt.Errorf("last uses at cluster version %d", ts.Meta.Version)
	}
	if ts.trackedSince > ts.Meta.At {
		return errors.New("uses are recorded from a time after the machine's")
	}
	return nil
}

func (ts *Tokens) Memory() []MemoryCount {
	return CountedAs("tokens", func() int { return ts.Forest.Footprint() })
}

func (*Tokens) BelongsTo() Side { return Data }
func (*Tokens) Scoped()         {}

func (ts *Tokens) Merge(mg *RestoreMerge) {
	if !mg.Preview {
		ts.mergeUses(&mg.Present.Tokens, mg.SameCluster)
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

func (ts *Tokens) RowTypes(r *Restorer) []RowType {
	return []RowType{
		{RowToken, "tokens", nil}, // see Restorer.AddToken
		NewRowType(RowRequest, "revoking_requests", r.forest.Request),
		NewRowType(RowPathPrefixRevocation, "token_prefix_revocations", r.forest.AddPrefixRevocation),
		NewRowType(RowRevokedToken, "token_filter_revocations", r.forest.AddRevokedToken),
		NewRowType(RowUseTracking, "use_tracking",
			func(since token.Instant) error { ts.trackedSince = since; return nil }),
	}
}

func (ts *Tokens) Link(r *Restorer) error {
	f, err := r.forest.Finish()
	if err != nil {
		return fmt.Errorf("restoring the forest: %w", err)
	}
	ts.setForest(r.Machine, f)
	return nil
}

// FrozenTokens is an immutable copy of the forest, with the time from which uses are recorded.
type FrozenTokens struct {
	Forest       *forest.Frozen
	TrackedSince token.Instant
}

func (ts *Tokens) Freeze(*Machine) FrozenArea {
	return FrozenTokens{ts.Forest.Freeze(), ts.trackedSince}
}
func (f FrozenTokens) Portable() FrozenArea { return FrozenTokens{Forest: f.Forest.WithoutUses()} }

func (f FrozenTokens) Rows() []RowSet {
	return []RowSet{
		{RowToken, func(yield func(any) error) error {
			return f.Forest.Tokens(func(t forest.TokenRow) error { return yield(t) })
		}},
		RowsOf(RowRequest, f.Forest.Requests()),
		RowsOf(RowPathPrefixRevocation, f.Forest.PrefixRevocations()),
		RowsFrom(RowRevokedToken, f.Forest.RevokedTokens),
		RowIf(f.TrackedSince != 0, RowUseTracking, f.TrackedSince),
	}
}

// Forest returns the tokens.
func (f *Frozen) Forest() *forest.Frozen { return FrozenOf[FrozenTokens](f).Forest }

// TokenCount returns the number of live tokens.
func (f *Frozen) TokenCount(now token.Instant) (n uint64) {
	for range f.Forest().LiveView(max(f.header.At, now)).Tokens {
		n++
	}
	return n
}

// TokenCounts counts the live tokens for monitoring. See forest.LiveView.Count.
func (f *Frozen) TokenCounts(now token.Instant, idleFor, within time.Duration) forest.Counts {
	return f.Forest().LiveView(max(f.header.At, now)).Count(FrozenOf[FrozenTokens](f).TrackedSince, idleFor, within)
}

// Accessors returns the accessors of all live tokens, sorted. Like all long lists, it reads a
// Frozen, because the machine's lock would block all other requests.
func (f *Frozen) Accessors(now token.Instant) []token.Accessor {
	return f.AccessorsIn(namespace.All, now)
}

// AccessorsIn is Accessors for the tokens of one namespace.
func (f *Frozen) AccessorsIn(in namespace.ID, now token.Instant) []token.Accessor {
	c := f.Forest().LiveView(max(f.header.At, now))
	n := int(f.header.Forest.Tokens)
	if in.Prefix() != "" {
		n = 0 // reserve nothing: the namespace may have only a few of the tokens
	}
	as := make([]token.Accessor, 0, n)
	// All accessors share one string, because a million small ones would burden the garbage collector.
	var all strings.Builder
	all.Grow(n * token.AccessorLength)
	for ref := range c.Tokens {
		if !in.Owns(c.Path(ref)) {
			continue
		}
		begin := all.Len()
		c.WriteAccessor(&all, ref)
		as = append(as, token.Accessor(all.String()[begin:]))
	}
	slices.Sort(as)
	return as
}

// IsWrapping reports whether rec is a wrapping token.
func IsWrapping(rec *token.Record) bool {
	return len(rec.Policies) == 1 && rec.Policies[0] == policy.Wrapping
}
