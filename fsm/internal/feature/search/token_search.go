package search

import (
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/tokenusage"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Search answers queries about the tokens that are alive at one index and time. Each query scans
// all tokens. A Search is not safe for concurrent use.
type Search struct {
	View   *forest.LiveView
	Env    forest.Environment
	index  uint64
	leases *lease.Frozen
	mounts ordered.Tree[mount.Mount]
	locks  core.LockTable

	certificates certificate.View
	// HolderLocks are the locks on env.LockedTrees.
	holderLocks core.HolderLocks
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
	// releases reports that a revocation also ends the inherited leases whose revocations wait.
	releases bool
	within   *confinement
}

// New returns a search of the tokens that are alive at now.
func New(f *core.Frozen, now token.Instant) *Search {
	now = max(f.Header().At, now)
	tokens, locks := core.FrozenOf[core.FrozenTokens](f), core.FrozenOf[core.LockTable](f)
	s := &Search{
		View: tokens.Forest.LiveView(now), index: f.Index(), locks: locks, identities: f.Identities(),
		leases: core.FrozenOf[leases.FrozenLeases](f).Table, mounts: core.FrozenOf[core.FrozenMounts](f).Mounts,
		Env: forest.Environment{
			Now: now, Calendar: f.Calendar(), TrackedSince: tokens.TrackedSince, Locks: locks.Selectors(now),
			Namespaces: f.Namespaces(),
		},
	}
	s.version, s.certificates = f.Header().Version, core.FrozenOf[leases.FrozenCertificates](f).View
	s.Env.Owners = core.FrozenOwners(s.identities, s.version, nil, locks)
	s.holderLocks, s.releases = core.FrozenOf[core.HolderLocks](f), !f.LastRestore().Rehearsal
	s.Env.LockedTrees, s.Env.Counter = s.holderLocks.Tops(now), tokenusage.FrozenCounter(f, now)
	return s
}

// SearchInPlace returns a search that is valid until m changes.
func SearchInPlace(m *core.Machine) *Search {
	return &Search{
		View: m.Tokens.Forest.LiveView(m.Meta.At), index: m.Meta.Index,
		leases: leases.Of(m).Table.Freeze(), mounts: m.Mounts.Enabled, locks: m.Tokens.FilterLocks,
		holderLocks: m.Tokens.HolderLocks, certificates: leases.CertificatesOf(m).Table.View,
		Env: m.Tokens.Environment(m.Meta.At), find: m.Tokens.Forest.Find,
		originalReport: !m.Meta.Supports(core.DialectVersion),
		releases:       !m.Restores.Last.Rehearsal,
		within:         newConfinement(m.Namespaces.Acting(), m.Namespaces.Table),
	}
}

// environmentOf returns the environment in which f can be evaluated.
func (s *Search) environmentOf(f *filter.Filter) forest.Environment {
	env := s.Env
	if s.identities != nil && f.ReadsOwners() {
		env.Owners = core.FrozenOwners(s.identities, s.version, f, s.locks)
	}
	return env
}

// Index returns the log index of the searched state.
func (s *Search) Index() uint64 { return s.index }

// Select returns the tokens that match a filter.
func (s *Search) Select(f *filter.Filter) (*forest.Selection, error) {
	selection := s.View.NewSelection()
	return selection, s.addMatches(selection, f)
}

func (s *Search) addMatches(selection *forest.Selection, f *filter.Filter) error {
	if err := selection.AddMatches(f, s.environmentOf(f)); err != nil {
		return core.Errorf(core.Invalid, "%v", err)
	}
	return nil
}

func (s *Search) describe(ref forest.Ref) core.ListedToken {
	t := core.ListedToken{Record: s.View.Record(ref), Children: s.View.Children(ref), LastUsed: s.View.LastUsed(ref)}
	detached := filter.Token{
		Record: &t.Record, LastUsed: t.LastUsed, TrackedSince: s.Env.TrackedSince, Owners: s.Env.Owners,
		Calendar: s.Env.Calendar, Namespaces: s.Env.Namespaces,
	}
	detached.InheritedDeadline, detached.TooDeep = s.View.End(ref), s.View.Depth(ref) > filter.DepthLimit
	if detached.InheritedDeadline != t.Record.Deadline && !s.originalReport {
		t.EarlierEnd = detached.InheritedDeadline
	}
	if parent := s.View.Parent(ref); parent != 0 {
		detached.Ancestors = []token.Accessor{s.View.Accessor(parent)}
	}
	if s.visibleParent(ref) != 0 {
		t.Parent = detached.Ancestors[0]
	}
	t.Locks = core.LockNames(s.locks.Matching(s.Env.Now, func(l *core.CompiledLock) bool {
		f := l.Selector.Filter
		if !f.Uses(filter.Ancestor) {
			return s.View.Covers(&l.Selector, ref) || f.Match(&detached, s.Env.Now)
		}
		if s.ancestry == nil {
			s.ancestry = map[*filter.Filter]func(forest.Ref) bool{}
		}
		if s.ancestry[f] == nil {
			s.ancestry[f] = s.View.Matcher(f, s.Env)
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
	Tokens []core.ListedToken
	Count  int              // matches on all pages
	Next   *forest.Position // Query.After of the next page, nil on the last one
}

// List returns one page of the tokens that match a filter.
func (s *Search) List(q forest.Query) (TokenPage, error) {
	limit := q.Limit
	if limit > 0 {
		q.Limit++ // shows whether a next page exists
	}
	entries, count, err := s.View.List(q, s.environmentOf(q.Filter))
	if err != nil {
		return TokenPage{}, core.Errorf(core.Invalid, "%v", err)
	}
	page, size := TokenPage{Count: count}, 0
	for i, e := range entries {
		if i == limit || size > maxPageBytes {
			page.Next = &entries[i-1].Position
			break
		}
		page.Tokens = append(page.Tokens, s.describe(e.Ref))
		size += page.Tokens[i].Record.SizeWithOrigin()
	}
	return page, nil
}

// Lineage returns a token and at most limit of its ancestors, nearest first. The result is empty if
// the token is not alive.
func (s *Search) Lineage(a token.Accessor, limit int) (tokens []core.ListedToken) {
	size := 0
	for ref := s.View.FindAccessor(a); ref != 0 && len(tokens) <= limit &&
		size <= maxPageBytes; ref = s.visibleParent(ref) {
		t := s.describe(ref)
		if tokens = append(tokens, t); len(tokens) > 1 {
			size += t.Record.SizeWithOrigin()
		}
	}
	return tokens
}

// RevocationTargets names the direct targets of a revocation. The selections of its fields add up.
type RevocationTargets struct {
	Filter   *filter.Filter // nil selects nothing
	Accessor token.Accessor
	Prefixes []string // as in RevokePrefix, without trailing slashes
	Lease    string   // ID
	// Entities are the IDs of an offboarded entity. They select the inherited leases of its tokens, also of ended ones.
	Entities []string
	// KeepChildren spares the descendants, as RevokeOrphan does.
	KeepChildren bool
	// Detached selects tokens that keep working, and that a dry run names besides. It may be nil.
	Detached *filter.Filter
}

// coversPath reports whether a source path or lease ID is at or below one of the prefixes.
func (t *RevocationTargets) coversPath(path string) bool {
	return slices.ContainsFunc(t.Prefixes, func(prefix string) bool { return core.IsAtOrBelow(path, prefix) })
}

// coversHolder reports whether the targets select the token of an inherited lease, which may have ended.
func (t *RevocationTargets) coversHolder(h *lease.Holder) bool {
	return h.BelongsTo(t.Entities) || slices.ContainsFunc(t.Prefixes, h.IsBelow)
}

// addTargets also turns the paths of the targets into keys.
func (s *Search) addTargets(selected *forest.Selection, targets *RevocationTargets) error {
	s.within.qualify(targets)
	if targets.Filter != nil {
		if err := s.addMatches(selected, targets.Filter); err != nil {
			return err
		}
	}
	if targets.Accessor != "" {
		if ref := s.View.FindAccessor(targets.Accessor); ref != 0 {
			selected.Add(ref)
		}
	}
	for _, prefix := range targets.Prefixes {
		for path, refs := range s.View.Paths(prefix) {
			if targets.coversPath(path) {
				for ref := range refs {
					selected.Add(ref)
				}
			}
		}
	}
	return nil
}

// MaxBranches is the largest number of branches in a TreeStats.
const MaxBranches = 10_000

// TreeStats measures the trees of the targets. It describes at most limit branches, down to
// depth levels below their tops.
func (s *Search) TreeStats(targets RevocationTargets, limit, depth int) (forest.TreeStats, error) {
	tops := s.View.NewSelection()
	if err := s.addTargets(tops, &targets); err != nil {
		return forest.TreeStats{}, err
	}
	return s.View.TreeStatsToDepth(slices.Collect(tops.All), limit, depth), nil
}

// holderLockNames returns the names of the locks of holders that cover r.
func (s *Search) holderLockNames(r forest.Ref) []string {
	if s.Env.LockedTrees == nil {
		return nil
	}
	return core.LockNames(core.AppendHolderLocks(nil, s.holderLocks.Covering(func(yield func(token.Hash) bool) {
		for ; r != 0 && yield(s.View.Hash(r)); r = s.View.Parent(r) {
		}
	}, s.Env.Now)))
}

// CountMatches returns the number of live service tokens that match a filter.
func CountMatches(f *core.Frozen, by *filter.Filter, now token.Instant) (int, error) {
	matches, err := New(f, now).Select(by)
	if err != nil {
		return 0, err
	}
	return matches.Len(), nil
}

// CountLocked returns the number of live service tokens that a lock suspends.
func CountLocked(f *core.Frozen, now token.Instant) (int, error) {
	if len(core.FrozenOf[core.LockTable](f)) == 0 && ordered.Len(core.FrozenOf[core.HolderLocks](f).ByToken) == 0 {
		return 0, nil
	}
	locked, err := filter.Parse("locked == true")
	if err != nil {
		return 0, err
	}
	return CountMatches(f, locked, now)
}
