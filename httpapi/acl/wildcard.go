package acl

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// wildcards holds all patterns with wildcards and finds those that match a path, highest priority
// first.
//
// A later first wildcard means a higher priority. Therefore patterns are grouped and sorted by
// their literal prefix, the text before the first wildcard. Each group links to the group with the
// longest other literal prefix that is a prefix of its own. A lookup finds the last group that does
// not sort after the path. The chain of links from there includes every group whose literal prefix
// is a prefix of the path.
type wildcards []literalPrefix

type literalPrefix struct {
	text string
	// index of the longest other literal prefix that text starts with; -1 if there is none
	shorterPrefix int
	patterns      []pattern
}

// pattern is the path of a rule, prepared for matching, with the permission of the rule.
type pattern struct {
	text         string // without a "*" at its end
	prefixOnly   bool   // "prefix*": matches every path with the literal prefix
	glob         bool   // ends in "*"
	tailStart    int    // start of the segment with the first wildcard
	plusSegments []int  // positions of the "+" segments
	*permission
}

// newWildcards groups patterns, whose keys are the patterns as written.
func newWildcards(patterns map[string]pattern) wildcards {
	byHead := map[string][]pattern{}
	for _, p := range patterns {
		head := p.literalPrefix()
		byHead[head] = append(byHead[head], p)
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

// newPattern returns the pattern of r, which has a wildcard.
func newPattern(r *policy.Rule, of *permission) pattern {
	p := pattern{text: r.Path, prefixOnly: !r.Segments, glob: r.Glob, permission: of}
	p.tailStart = strings.LastIndexByte(p.literalPrefix(), '/') + 1
	start := 0
	for segment := range strings.SplitSeq(r.Path, "/") {
		if segment == "+" {
			p.plusSegments = append(p.plusSegments, start)
		}
		start += len(segment) + 1
	}
	return p
}

// literalPrefix returns the text before the first wildcard.
func (p *pattern) literalPrefix() string {
	if p.prefixOnly {
		return p.text
	}
	return p.text[:strings.IndexByte(p.text, '+')]
}

// byPriority orders patterns with the same literal prefix: patterns without a "*" at the end first,
// then fewer "+" segments, then the longer text, then the greater one.
func byPriority(a, b pattern) int {
	if a.glob != b.glob {
		if b.glob {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(len(a.plusSegments), len(b.plusSegments)), cmp.Compare(len(b.text), len(a.text)),
		cmp.Compare(b.text, a.text))
}

// matches reports whether p matches path, which starts with the literal prefix of p.
func (p *pattern) matches(path string) bool {
	if p.prefixOnly {
		return true
	}
	// The text between two wildcards is compared in one step, so the cost grows only with the
	// number of wildcards.
	done := p.tailStart // the length of p.text that has matched
	path = path[p.tailStart:]
	for _, plus := range p.plusSegments {
		if p.glob && plus == len(p.text)-1 {
			break // a "+" before the final "*" is text
		}
		if !strings.HasPrefix(path, p.text[done:plus]) {
			return false
		}
		path = path[plus-done:]
		done = plus + 1
		if end := strings.IndexByte(path, '/'); end >= 0 {
			path = path[end:]
		} else {
			path = ""
		}
	}
	if p.glob {
		return strings.HasPrefix(path, p.text[done:])
	}
	return path == p.text[done:]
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
	pattern
	head int // length of the literal prefix; exactHead for a pattern without wildcards
	// incomplete marks a deny with a missing or unsafe value. It overrides all other rules.
	incomplete bool
}

// exactHead gives an exact path priority over all patterns with wildcards.
const exactHead = math.MaxInt

// exactMatch returns the match of a pattern without wildcards. p may be nil.
func exactMatch(path string, p *permission) match {
	return match{pattern: pattern{text: path, permission: p}, head: exactHead}
}

// ranksBelow reports whether other has priority over m. Both literal prefixes are prefixes of the
// same path, so equal lengths mean equal prefixes.
func (m match) ranksBelow(other match) bool {
	if m.head != other.head {
		return m.head < other.head
	}
	return byPriority(m.pattern, other.pattern) > 0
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
			return match{pattern: *p, head: len(h.text)}
		}
		c.head, c.next = h.shorterPrefix, 0
	}
	return match{}
}

// findList returns the rule for listing a folder, whose path ends in "/". Policies name folders
// with and without that slash, so patterns for both forms count. The pattern of highest priority
// that grants list wins, unless one of higher priority denies. If no pattern grants or denies list,
// the one of highest priority wins. templates has the matches of templates with each form.
func (a *ACL) findList(path string, templates [2][]match) match {
	var deny, list, best match
	for i, form := range [2]string{path, strings.TrimSuffix(path, "/")} {
		a.wildcardMatches(form, templates[i], func(m match) bool {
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
		return deny
	case list.permission != nil:
		return list
	}
	return best
}

// keepBest sets best to m if m has priority.
func keepBest(best *match, m match) {
	if best.permission == nil || best.ranksBelow(m) {
		*best = m
	}
}
