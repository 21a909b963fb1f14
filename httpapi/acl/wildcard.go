package acl

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// wildcards holds all patterns with wildcards and finds those that match a path, highest priority
// first.
//
// A later first wildcard means a higher priority. Therefore patterns are grouped and sorted by
// their literal prefix, the text before the first wildcard. Each group links to the longest other
// literal prefix that its own starts with. A lookup finds the last group that does not sort after
// the path. The chain of links from there includes every literal prefix of the path.
type wildcards []literalPrefix

type literalPrefix struct {
	text string
	// index of the longest other literal prefix that text starts with; -1 if there is none
	shorterPrefix int
	patterns      []pattern
}

// pattern is a pattern without its literal prefix.
type pattern struct {
	prefixOnly bool // "prefix*": matches every path with the literal prefix
	glob       bool // ends in "*"
	// tail is the pattern from the segment of its first wildcard on, without a "*" at its end.
	tail         string
	tailStart    int // position in the path at which tail begins
	plusSegments int // number of "+" segments
	*permission
}

// newWildcards groups the permissions of drafts, whose keys are the patterns as written.
func newWildcards(drafts map[string]*permissionBuilder) wildcards {
	byHead := map[string][]pattern{}
	for _, d := range drafts {
		text := d.Path
		if d.Segments {
			text = d.Path[:strings.IndexByte(d.Path, '+')]
		}
		byHead[text] = append(byHead[text], newPattern(d, text))
	}
	w := make(wildcards, 0, len(byHead))
	for text, ps := range byHead {
		slices.SortFunc(ps, byPriority)
		w = append(w, literalPrefix{text: text, patterns: ps})
	}
	slices.SortFunc(w, func(a, b literalPrefix) int { return cmp.Compare(a.text, b.text) })
	for i := range w {
		// A prefix of w[i] that is not a prefix of w[i-1] would sort between the two.
		j := i - 1
		for j >= 0 && !strings.HasPrefix(w[i].text, w[j].text) {
			j = w[j].shorterPrefix
		}
		w[i].shorterPrefix = j
	}
	return w
}

func newPattern(d *permissionBuilder, head string) pattern {
	p := pattern{prefixOnly: !d.Segments, glob: d.Glob, permission: d.permission()}
	p.tailStart = strings.LastIndexByte(head, '/') + 1
	p.tail = d.Path[p.tailStart:]
	for segment := range strings.SplitSeq(d.Path, "/") {
		if segment == "+" {
			p.plusSegments++
		}
	}
	return p
}

// byPriority orders patterns with the same literal prefix: patterns without a "*" at the end first,
// then fewer "+" segments, then the longer tail, then the greater text.
func byPriority(a, b pattern) int {
	if a.glob != b.glob {
		if b.glob {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.plusSegments, b.plusSegments), cmp.Compare(len(b.tail), len(a.tail)), cmp.Compare(b.tail, a.tail))
}

// matches reports whether p matches path, which starts with the literal prefix of p.
func (p *pattern) matches(path string) bool {
	if p.prefixOnly {
		return true
	}
	tail, path := p.tail, path[p.tailStart:]
	for {
		want, tailRest, tailMore := strings.Cut(tail, "/")
		have, pathRest, pathMore := strings.Cut(path, "/")
		switch {
		case p.glob && !tailMore:
			return strings.HasPrefix(have, want)
		case want != "+" && want != have:
			return false
		case !tailMore:
			return !pathMore
		case !pathMore:
			return false
		}
		tail, path = tailRest, pathRest
	}
}

// matchIterator yields the patterns that match a path, highest priority first. Of the patterns
// without "+", which are plain prefixes, only the longest counts.
type matchIterator struct {
	wild  wildcards
	path  string
	head  int
	next  int
	plain bool // a plain prefix was returned
}

func (w wildcards) walk(path string) matchIterator {
	i := sort.Search(len(w), func(i int) bool { return w[i].text > path }) - 1
	if i >= 0 {
		for n := commonPrefixLen(w[i].text, path); i >= 0 && len(w[i].text) > n; {
			i = w[i].shorterPrefix
		}
	}
	return matchIterator{wild: w, path: path, head: i}
}

// commonPrefixLen returns the length of the common prefix of a and b.
func commonPrefixLen(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// match is a matching pattern with its priority.
type match struct {
	*permission
	head   int // length of the literal prefix
	source *pattern
}

// ranksBelow reports whether other has priority over m. Both literal prefixes are prefixes of the
// same path, so equal lengths mean equal prefixes.
func (m match) ranksBelow(other match) bool {
	if m.head != other.head {
		return m.head < other.head
	}
	return byPriority(*m.source, *other.source) > 0
}

// nextMatch returns the next match, or one with a nil permission at the end.
func (c *matchIterator) nextMatch() match {
	for c.head >= 0 {
		h := &c.wild[c.head]
		for c.next < len(h.patterns) {
			p := &h.patterns[c.next]
			c.next++
			if (p.prefixOnly && c.plain) || !p.matches(c.path) {
				continue
			}
			c.plain = c.plain || p.prefixOnly
			return match{permission: p.permission, head: len(h.text), source: p}
		}
		c.head, c.next = h.shorterPrefix, 0
	}
	return match{}
}

// findList returns the permission to list a folder, whose path ends in "/". Policies name folders
// with and without that slash, so patterns for both forms count. The pattern of highest priority
// that grants list wins, unless one of higher priority denies. If no pattern grants or denies list,
// the one of highest priority wins.
func (a *ACL) findList(path string) *permission {
	var deny, list, best match
	for _, form := range [2]string{path, strings.TrimSuffix(path, "/")} {
		a.wildcardMatches(form, func(m match) bool {
			keepBest(&best, m)
			if m.bits&policy.Deny != 0 {
				keepBest(&deny, m)
			}
			if m.bits&policy.List != 0 {
				keepBest(&list, m)
			}
			return m.bits&policy.List == 0 // after a grant, patterns of lower priority change nothing
		})
	}
	switch {
	case deny.permission != nil && (list.permission == nil || list.ranksBelow(deny)):
		return deny.permission
	case list.permission != nil:
		return list.permission
	}
	return best.permission
}

// keepBest sets best to m if m has priority.
func keepBest(best *match, m match) {
	if best.permission == nil || best.ranksBelow(m) {
		*best = m
	}
}
