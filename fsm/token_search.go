package fsm

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Search answers queries about the tokens that are alive at one index and time. Each query scans
// all tokens. A Search is not safe for concurrent use.
type Search struct {
	view   *forest.LiveView
	env    forest.Environment
	index  uint64
	leases *lease.Frozen
	mounts ordered.Tree[mount.Mount]
	locks  lockTable

	certificates certificate.View
	// holderLocks are the locks on env.LockedTrees.
	holderLocks holderLocks
	// identities is nil if env can decide all conditions on owners, and not only those of the locks.
	identities *identity.Frozen
	// ancestry caches the tests of locks on ancestors, so that deep trees are walked once.
	ancestry map[*filter.Filter]func(forest.Ref) bool
	// find is the index by hash. It is nil in the search of a Frozen, which has no index.
	find func(token.Hash) forest.Ref
	// version is the cluster version of identities.
	version uint32
	// originalReport omits the fields that a replicated report lacks before DialectVersion.
	originalReport bool
}

// Search returns a search of the tokens that are alive at now.
func (f *Frozen) Search(now token.Instant) *Search {
	now = max(f.header.At, now)
	tokens, locks := frozenOf[frozenTokens](f), frozenOf[lockTable](f)
	s := &Search{
		view: tokens.forest.LiveView(now), index: f.Index(), locks: locks, identities: f.Identities(),
		leases: frozenOf[frozenLeases](f).table, mounts: frozenOf[frozenMounts](f).mounts,
		env: forest.Environment{Now: now, TrackedSince: tokens.trackedSince, Locks: locks.selectors(now)},
	}
	s.version, s.certificates = f.header.Version, frozenOf[frozenCertificates](f).view
	s.env.Owners = frozenOwners(s.identities, s.version, nil, locks)
	s.holderLocks = frozenOf[holderLocks](f)
	s.env.LockedTrees, s.env.Counter = s.holderLocks.tops(now), frozenCounter(f, now)
	return s
}

// searchInPlace returns a search that is valid until m changes.
func (m *Machine) searchInPlace() *Search {
	return &Search{
		view: m.tokens.forest.LiveView(m.meta.at), index: m.meta.index,
		leases: m.leases.table.Freeze(), mounts: m.mounts.byPath, locks: m.tokens.locks,
		holderLocks: m.tokens.holderLocks, certificates: m.certificates.table.View,
		env: m.tokens.environment(m.meta.at), find: m.tokens.forest.Find,
		originalReport: !m.meta.supports(DialectVersion),
	}
}

// environmentOf returns the environment in which f can be evaluated.
func (s *Search) environmentOf(f *filter.Filter) forest.Environment {
	env := s.env
	if s.identities != nil && f.ReadsOwners() {
		env.Owners = frozenOwners(s.identities, s.version, f, s.locks)
	}
	return env
}

// Index returns the log index of the searched state.
func (s *Search) Index() uint64 { return s.index }

// Select returns the tokens that match a filter.
func (s *Search) Select(f *filter.Filter) (*forest.Selection, error) {
	selection := s.view.NewSelection()
	return selection, s.addMatches(selection, f)
}

func (s *Search) addMatches(selection *forest.Selection, f *filter.Filter) error {
	if err := selection.AddMatches(f, s.environmentOf(f)); err != nil {
		return Errorf(Invalid, "%v", err)
	}
	return nil
}

// ListedToken is a token with its place in the forest. The CBOR keys are on disk: never reuse one.
type ListedToken struct {
	Record   token.Record   `cbor:"1,keyasint"`
	Parent   token.Accessor `cbor:"2,keyasint,omitempty"`
	Children uint64         `cbor:"3,keyasint,omitempty"`
	LastUsed token.Instant  `cbor:"4,keyasint,omitempty"`
	Locks    []string       `cbor:"5,keyasint,omitempty"` // names
	// EarlierEnd is the deadline of an ancestor if it precedes that of the token, and otherwise 0.
	EarlierEnd token.Instant `cbor:"6,keyasint,omitempty"`
}

func (s *Search) describe(ref forest.Ref) ListedToken {
	t := ListedToken{Record: s.view.Record(ref), Children: s.view.Children(ref), LastUsed: s.view.LastUsed(ref)}
	detached := filter.Token{
		Record: &t.Record, LastUsed: t.LastUsed, TrackedSince: s.env.TrackedSince, Owners: s.env.Owners,
	}
	detached.InheritedDeadline, detached.TooDeep = s.view.End(ref), s.view.Depth(ref) > filter.DepthLimit
	if detached.InheritedDeadline != t.Record.Deadline && !s.originalReport {
		t.EarlierEnd = detached.InheritedDeadline
	}
	if parent := s.view.Parent(ref); parent != 0 {
		t.Parent = s.view.Accessor(parent)
		detached.Ancestors = []token.Accessor{t.Parent}
	}
	t.Locks = LockNames(s.locks.matching(s.env.Now, func(l *compiledLock) bool {
		f := l.selector.Filter
		if !f.Uses(filter.Ancestor) {
			return s.view.Covers(&l.selector, ref) || f.Match(&detached, s.env.Now)
		}
		if s.ancestry == nil {
			s.ancestry = map[*filter.Filter]func(forest.Ref) bool{}
		}
		if s.ancestry[f] == nil {
			s.ancestry[f] = s.view.Matcher(f, s.env)
		}
		return s.ancestry[f](ref)
	}))
	t.Locks = append(t.Locks, s.holderLockNames(ref)...)
	return t
}

// maxPageBytes is the size of the tokens' texts at which a page ends before its limit.
const maxPageBytes = 4 << 20

// TokenPage is one page of a list.
type TokenPage struct {
	Tokens []ListedToken
	Count  int              // matches on all pages
	Next   *forest.Position // Query.After of the next page, nil on the last one
}

// List returns one page of the tokens that match a filter.
func (s *Search) List(q forest.Query) (TokenPage, error) {
	limit := q.Limit
	if limit > 0 {
		q.Limit++ // shows whether a next page exists
	}
	entries, count, err := s.view.List(q, s.environmentOf(q.Filter))
	if err != nil {
		return TokenPage{}, Errorf(Invalid, "%v", err)
	}
	page, size := TokenPage{Count: count}, 0
	for i, e := range entries {
		if i == limit || size > maxPageBytes {
			page.Next = &entries[i-1].Position
			break
		}
		page.Tokens = append(page.Tokens, s.describe(e.Ref))
		size += page.Tokens[i].Record.Size()
	}
	return page, nil
}

// Lineage returns a token and at most limit of its ancestors, nearest first. The result is empty if
// the token is not alive.
func (s *Search) Lineage(a token.Accessor, limit int) (tokens []ListedToken) {
	size := 0
	for ref := s.view.FindAccessor(a); ref != 0 && len(tokens) <= limit &&
		size <= maxPageBytes; ref = s.view.Parent(ref) {
		t := s.describe(ref)
		if tokens = append(tokens, t); len(tokens) > 1 {
			size += t.Record.Size()
		}
	}
	return tokens
}

// Scope names the direct targets of a revocation. The targets of its fields add up.
type Scope struct {
	Filter   *filter.Filter // nil selects nothing
	Accessor token.Accessor
	Prefixes []string // as in RevokePrefix, without trailing slashes
	Lease    string   // ID
	// KeepChildren spares the descendants, as RevokeOrphan does.
	KeepChildren bool
	// Detached selects tokens that keep working, and that a dry run names besides. It may be nil.
	Detached *filter.Filter
}

// coversPath reports whether a source path or lease ID is at or below one of the prefixes.
func (sc *Scope) coversPath(path string) bool {
	return slices.ContainsFunc(sc.Prefixes, func(prefix string) bool { return isAtOrBelow(path, prefix) })
}

func isAtOrBelow(path, prefix string) bool {
	rest, ok := strings.CutPrefix(path, prefix)
	return ok && (rest == "" || rest[0] == '/')
}

func (s *Search) addScope(targets *forest.Selection, scope *Scope) error {
	if scope.Filter != nil {
		if err := s.addMatches(targets, scope.Filter); err != nil {
			return err
		}
	}
	if scope.Accessor != "" {
		if ref := s.view.FindAccessor(scope.Accessor); ref != 0 {
			targets.Add(ref)
		}
	}
	for _, prefix := range scope.Prefixes {
		for path, refs := range s.view.Paths(prefix) {
			if scope.coversPath(path) {
				for ref := range refs {
					targets.Add(ref)
				}
			}
		}
	}
	return nil
}

// MaxBranches is the largest number of branches in a TreeStats.
const MaxBranches = 10_000

// TreeStats measures the trees of the tokens in scope. It describes at most limit branches, down to
// depth levels below their tops.
func (s *Search) TreeStats(scope Scope, limit, depth int) (forest.TreeStats, error) {
	tops := s.view.NewSelection()
	if err := s.addScope(tops, &scope); err != nil {
		return forest.TreeStats{}, err
	}
	return s.view.TreeStatsToDepth(slices.Collect(tops.All), limit, depth), nil
}
