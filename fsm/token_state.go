package fsm

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/token"
)

// Tokens holds the service tokens. It adds the machine's time and the rules of the token API to the
// forest, which stores them.
type Tokens struct {
	forest *forest.Forest
	// trackedSince is the time from which uses are recorded, 0 before FilterVersion.
	trackedSince  token.Instant
	locks         lockTable
	notices       Notices
	receipts      receipt.Table
	recent        recentRevocations
	charges       uint64 // for monitoring only: a snapshot does not contain it
	preselections preselections

	meta  *metadata
	audit *auditState // decides when dead tokens may be removed
}

// frozenTokens is an immutable copy of the state that Tokens holds besides the forest.
type frozenTokens struct {
	receipts     iter.Seq[receipt.Receipt]
	recent       recentRevocations
	locks        lockTable
	notices      Notices
	trackedSince token.Instant
}

func (ts *Tokens) freeze() frozenTokens {
	return frozenTokens{
		receipts:     ts.receipts.Freeze(),
		recent:       ts.recent,
		locks:        ts.locks,
		notices:      ts.notices,
		trackedSince: ts.trackedSince,
	}
}

func (ft *frozenTokens) rows(yield func(RowKind, any) error) error {
	if ft.trackedSince != 0 {
		if err := yield(RowUseTracking, ft.trackedSince); err != nil {
			return err
		}
	}
	for _, l := range ft.locks {
		if err := yield(RowLock, l.Lock); err != nil {
			return err
		}
	}
	if err := ft.notices.rows(yield); err != nil {
		return err
	}
	for r := range ft.receipts {
		if err := yield(RowReceipt, r); err != nil {
			return err
		}
	}
	return nil
}

// environment returns the inputs of a filter that is evaluated at now.
func (ts *Tokens) environment(now token.Instant) forest.Environment {
	return forest.Environment{Now: now, TrackedSince: ts.trackedSince, Locks: ts.locks.selectors(now)}
}

// startTracking notes the time from which uses are recorded. Tokens are not known to be idle before
// that time.
func (ts *Tokens) startTracking() {
	if ts.trackedSince == 0 && ts.meta.version >= FilterVersion {
		ts.trackedSince = ts.meta.at
	}
}

// check verifies the locks and the start of tracking.
func (ts *Tokens) check() error {
	if ts.meta.version < FilterVersion && (len(ts.locks) > 0 || ts.trackedSince != 0) {
		return fmt.Errorf("locks or last uses at cluster version %d", ts.meta.version)
	}
	if ts.trackedSince > ts.meta.at {
		return errors.New("uses are recorded from a time after the machine's")
	}
	return ts.locks.check()
}

// lookup implements Machine.Lookup.
func (ts *Tokens) lookup(h token.Hash, now token.Instant) (token.Record, bool) {
	return ts.liveRecord(ts.forest.Find(h), now)
}

func (ts *Tokens) liveRecord(ref forest.Ref, now token.Instant) (token.Record, bool) {
	if ref == 0 || !ts.forest.Alive(ref, ts.meta.now(now)) {
		return token.Record{}, false
	}
	return ts.forest.Record(ref), true
}

// findLive returns the live token that t names, 0 if there is none.
func (ts *Tokens) findLive(t Target) forest.Ref {
	var ref forest.Ref
	if !t.Token.IsZero() {
		ref = ts.forest.Find(t.Token)
	} else if t.Accessor != "" {
		ref = ts.forest.FindAccessor(t.Accessor)
	}
	if ref == 0 || !ts.forest.Alive(ref, ts.meta.at) {
		return 0
	}
	return ref
}

func (ts *Tokens) isDead(ref forest.Ref, now token.Instant) bool {
	return ref != 0 && !ts.forest.Alive(ref, now)
}

// Limited reports whether the token with hash h was created with a limited number of uses.
func (ts *Tokens) Limited(h token.Hash) bool {
	ref := ts.forest.Find(h)
	return ref != 0 && ts.forest.Token(ref).Limited()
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

// LeaseID returns the ID of the lease of a token that was issued at path.
func LeaseID(path string, h token.Hash) string { return path + "/h" + h.String() }

// ParseLeaseID is the inverse of LeaseID. It returns false if id is not the lease of a token.
func ParseLeaseID(id string) (path string, h token.Hash, ok bool) {
	path, last := id, ""
	if i := strings.LastIndexByte(id, '/'); i >= 0 {
		path, last = id[:i], id[i+1:]
	}
	if len(last) != 1+2*len(h) || last[0] != 'h' {
		return "", h, false
	}
	h, err := token.ParseHash(last[1:])
	return path, h, err == nil
}

// MaxBranches is the largest number of branches in a TreeStats.
const MaxBranches = 10_000

// TokenCount returns the number of live tokens.
func (f *Frozen) TokenCount(now token.Instant) (n uint64) {
	for range f.forest.LiveView(max(f.header.At, now)).Tokens {
		n++
	}
	return n
}

// TokenCounts counts the live tokens for monitoring. See forest.LiveView.Count.
func (f *Frozen) TokenCounts(now token.Instant, idleFor, within time.Duration) forest.Counts {
	return f.forest.LiveView(max(f.header.At, now)).Count(f.tokens.trackedSince, idleFor, within)
}

// Accessors returns the accessors of all live tokens, sorted. Like all long lists, it reads a
// Frozen, because the machine's lock would block all other requests.
func (f *Frozen) Accessors(now token.Instant) []token.Accessor {
	c := f.forest.LiveView(max(f.header.At, now))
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

// Leases returns the names directly below a prefix that is empty or ends in a slash, sorted:
// leases, and, with a trailing slash, path segments with leases below them.
func (f *Frozen) Leases(prefix string, now token.Instant) []string {
	now = max(f.header.At, now)
	c := f.forest.LiveView(now)
	keys := f.leaseNames(c, prefix, now)
	segments := map[string]bool{}
	for path, refs := range c.Paths(strings.TrimSuffix(prefix, "/")) {
		rest, ok := strings.CutPrefix(path+"/", prefix)
		segment, _, deeper := strings.Cut(rest, "/")
		if !ok || segments[segment] && deeper {
			continue
		}
		for ref := range refs {
			if c.Deadline(ref) == 0 {
				continue
			}
			if deeper {
				segments[segment] = true
				keys = append(keys, segment+"/")
				break
			}
			keys = append(keys, "h"+c.Hash(ref).String())
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// leaseNames returns the part of Leases that does not belong to tokens.
func (f *Frozen) leaseNames(c *forest.LiveView, prefix string, now token.Instant) []string {
	leases := f.leases.table
	var owners map[token.Hash]bool // whether each owner is alive; filled on first use
	return leases.Names(prefix, func(l *lease.Lease) bool {
		if !leases.Holds(l, now) {
			return false
		}
		if owners == nil {
			owners = leases.Owners()
			for ref := range c.Tokens {
				if _, ok := owners[c.Hash(ref)]; ok {
					owners[c.Hash(ref)] = true
				}
			}
		}
		return owners[l.Owner]
	})
}
