package forest

import (
	"cmp"
	"hash/fnv"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/internal/unicode15"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Environment holds the inputs of a filter that are not stored with the tokens.
type Environment struct {
	Now          token.Instant
	Calendar     token.Calendar // translates the dates in a filter
	TrackedSince token.Instant  // see filter.IdleSince
	Locks        []*Lock        // the locks that are in force
	Owners       filter.Owners
	Namespaces   namespace.Table
	// LockedTrees yields the tops of the trees that holders have locked. It is nil if there are none.
	// Only scans read it.
	LockedTrees iter.Seq[Ref]
	Counter     Counter // only the scans of lists read it
	// IgnoreCost lets a scan in the original dialect continue beyond maxScanCost. Commands must not
	// set it.
	IgnoreCost bool
}

func (env *Environment) rangeOf(c *filter.Condition) filter.Range {
	return c.RangeIn(env.Calendar, env.Now)
}

// withoutLocks returns the environment in which the filter of a lock is evaluated.
func (e Environment) withoutLocks() Environment {
	e.Locks = nil
	return e
}

// Subject evaluates filters for one token, dead or alive. It walks the ancestors at most once, and
// allocates only for that. It is valid until the forest changes.
type Subject struct {
	Token
	env       Environment
	ancestors []Ref         // those that are known so far, parent first
	inherited token.Instant // their earliest deadline
}

// Subject returns the token as the subject of filters.
func (t Token) Subject(env Environment) Subject { return Subject{Token: t, env: env} }

// Matches reports whether the token matches the filter.
func (s *Subject) Matches(f *filter.Filter) bool {
	return f.Holds(func(c *filter.Condition) bool { return s.satisfies(c) })
}

// LockedBy reports whether a lock suspends the token.
func (s *Subject) LockedBy(l *Lock) bool {
	return l.Covered.has(s.ref, s.forest.nodes.get(s.ref)) || s.Matches(l.Filter)
}

// Depth returns the number of ancestors, or most if there are more.
func (s *Subject) Depth(most int) int {
	r := s.ref
	if len(s.ancestors) > 0 {
		r = s.ancestors[len(s.ancestors)-1]
	}
	for len(s.ancestors) < most {
		r = s.forest.Parent(r)
		if r == 0 {
			break
		}
		s.ancestors = append(s.ancestors, r)
		s.inherited = earlier(s.inherited, s.forest.nodes.get(r).deadline)
	}
	return min(most, len(s.ancestors))
}

// End returns the earliest deadline of the token and its ancestors, 0 if none has one.
func (s *Subject) End() token.Instant {
	s.Depth(math.MaxInt)
	return earlier(s.inherited, s.Deadline())
}

// HasAncestor reports whether one of the ancestors has the accessor a.
func (s *Subject) HasAncestor(a token.Accessor) bool {
	nodes, want := &s.forest.nodes, s.forest.FindAccessor(a)
	if want == 0 || nodes.get(want).seq >= nodes.get(s.ref).seq {
		return false
	}
	s.Depth(math.MaxInt)
	_, found := slices.BinarySearchFunc(s.ancestors, nodes.get(want).seq, func(r Ref, seq uint64) int {
		return cmp.Compare(seq, nodes.get(r).seq)
	})
	return found
}

func (s *Subject) satisfies(c *filter.Condition) bool {
	if c.LimitsDepth() && s.Depth(filter.DepthLimit+1) > filter.DepthLimit {
		return c.Undecided()
	}
	f, env := s.forest, &s.env
	n, d := f.nodes.get(s.ref), f.nodes.detail(s.ref)
	source := f.paths.at(n.path).name
	if holds, decided := c.ByNamespace(env.Namespaces, source); decided {
		return holds
	}
	switch c.Field {
	case filter.Accessor:
		return n.matchesAccessor(c, d, f.properties.at(n.properties))
	case filter.Path:
		return c.MatchText(namespace.NameOf(source))
	case filter.Orphan:
		return f.Parent(s.ref) == 0
	case filter.Parent:
		parent := f.Parent(s.ref)
		return parent != 0 && parent == f.FindAccessor(token.Accessor(c.Value))
	case filter.Ancestor:
		return s.HasAncestor(token.Accessor(c.Value))
	case filter.Created:
		return env.rangeOf(c).Contains(int64(d.terms.created))
	case filter.Expires:
		if c.ReadsRealEnd() {
			return env.rangeOf(c).Contains(filter.Expiry(s.End()))
		}
		return env.rangeOf(c).Contains(filter.Expiry(n.deadline))
	case filter.NumUses:
		return env.rangeOf(c).Contains(int64(d.usesLeft))
	case filter.LastUsed:
		if c.Operator == filter.IsEmpty {
			return s.LastUsed() == 0
		}
		return env.rangeOf(c).Contains(filter.IdleSince(s.LastUsed(), d.terms.created, env.TrackedSince, env.Now))
	case filter.Locked:
		return slices.ContainsFunc(env.Locks, s.LockedBy)
	case filter.Owner, filter.Group, filter.Issuer:
		return c.MatchLoginAt(env.Owners, f.properties.at(n.properties).decodeLogin(), env.Namespaces, source)
	default:
		return f.properties.at(n.properties).satisfies(c, c.MatchText)
	}
}

// matchesAccessor tests the accessor of a node with the properties p. It avoids MatchText for short
// accessors, whose conversion to a string would allocate.
func (n *node) matchesAccessor(c *filter.Condition, d *detail, p *properties) bool {
	switch {
	case n.accessLen == longAccessor:
		return c.MatchText(p.longAccessor())
	case c.Operator == filter.Contains:
		return strings.Contains(string(d.accessor[:n.accessLen]), c.Value)
	}
	return string(d.accessor[:n.accessLen]) == c.Value
}

// satisfies evaluates a condition on the properties, and calls match for the texts of the
// condition's field. Its cost does not grow with the number of policies and metadata keys, unless
// the condition has to test every entry of a list.
func (p *properties) satisfies(c *filter.Condition, match func(string) bool) bool {
	switch c.Field {
	case filter.Renewable:
		return p.text[0]&flagRenewable != 0
	case filter.Type:
		return match(token.Type(p.text[1] &^ typeFlags).String())
	case filter.Policies:
		return p.policies().satisfies(c, match)
	case filter.MetaKeys:
		return p.meta().satisfies(c, match)
	case filter.BoundCIDRs:
		return p.cidrs().satisfies(c, match)
	case filter.MetaValue:
		offset, present := p.meta().find(c.Key)
		if !present {
			return c.MatchesMissingKey(match)
		}
		value, _ := textAt(p.text, offset)
		return match(value) || (c.MatchesIfLogin(value) && p.hasLogin())
	case filter.Entity:
		d := p.login()
		if d.done() {
			return match("")
		}
		d.text() // mount
		return match(d.text())
	}
	d := p.afterPolicies()
	name := d.text()
	if c.Field == filter.Role {
		return match(d.text())
	}
	return match(name) || (c.MatchesIfLogin(name) && p.hasLogin())
}

func (l textList) satisfies(c *filter.Condition, match func(string) bool) bool {
	if c.Operator == filter.Equal {
		_, found := l.find(c.Element())
		return found
	}
	if c.LimitsLists() && l.exceedsReadLimit() {
		return c.Undecided()
	}
	return l.any(match)
}

// exceedsReadLimit reports whether the texts together are larger than filter.ReadLimit.
func (l textList) exceedsReadLimit() bool {
	size := 0
	return l.any(func(s string) bool {
		size += filter.ElementSize(s)
		return size > filter.ReadLimit
	})
}

// bloomFilter summarizes the labels of a token: its policies, metadata and display name. A scan
// uses it to reject most properties without reading their encoding.
type bloomFilter uint32

// mayContain is false only if one of the labels in want is certainly missing.
func (b bloomFilter) mayContain(want bloomFilter) bool { return b&want == want }

// labelBits returns the three bits of one label. The policy "default" has none: almost every token
// has it, so its bits would only make false positives more likely. Letter case does not count,
// because some conditions ignore it.
func labelBits(text string) bloomFilter {
	text = unicode15.ToLower(text)
	if text == "default" {
		return 0
	}
	hash := fnv.New64a()
	hash.Write([]byte(text))
	// FNV alone gives correlated bits to labels that differ only in their last byte.
	const goldenRatio = 0x9e3779b97f4a7c15
	h := hash.Sum64() * goldenRatio
	h = (h ^ h>>32) * goldenRatio
	return 1<<(h>>59) | 1<<(h>>54%32) | 1<<(h>>49%32)
}

func labelsOf(rec *token.Record) bloomFilter {
	labels := labelBits(rec.DisplayName)
	for _, name := range rec.Policies {
		labels |= labelBits(name)
	}
	for _, value := range rec.Meta { // order: a union
		labels |= labelBits(value)
	}
	return labels
}

// requiredLabel returns the bits of the label that a token needs to satisfy c, or 0 if c needs
// none. The empty text is no label, because it also equals missing metadata.
func requiredLabel(c *filter.Condition) bloomFilter {
	isLabel := c.Field == filter.Policies || c.Field == filter.MetaValue || c.Field == filter.DisplayName
	if !isLabel || c.Operator != filter.Equal || c.Value == "" {
		return 0
	}
	return labelBits(c.Element())
}
