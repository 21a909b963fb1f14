package acl

import (
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/policy"
)

// layer holds the compiled rules of some policies. It is immutable, so many ACLs can share it.
type layer struct {
	exact     map[string]*permission
	wild      wildcards
	templates []template
}

// Combine returns the ACL of all policies of parts, which must be compiled for the same anyCase. It
// decides like one that is compiled from all of them, but shares their rules instead of copying.
func Combine(parts ...*ACL) *ACL {
	a := &ACL{}
	for _, part := range parts {
		a.root, a.upperCase = a.root || part.root, a.upperCase || part.upperCase
		a.readsGroups = a.readsGroups || part.readsGroups
		a.hasDeny = a.hasDeny || part.hasDeny
		a.layers = append(a.layers, part.layers...)
	}
	return a
}

// Estimated memory of a compiled rule without its texts, of a selector, and of a decoded value of a
// parameter for each byte of its JSON text. A short text such as {"":0} decodes to a whole map.
const (
	compiledRuleBytes = 368
	selectorBytes     = 160
	decodedJSONFactor = 64
)

// Footprint returns the estimated memory of the compiled form of p.
func Footprint(p *policy.Policy) (n int) {
	for i := range p.Rules {
		r := &p.Rules[i]
		n += compiledRuleBytes + footprint.Texts(r.Path, r.Path) + footprint.Lists(r.RequiredParameters) +
			footprint.Map(r.AllowedParameters, decodedFootprint) + footprint.Map(r.DeniedParameters, decodedFootprint)
		n += selectorBytes * strings.Count(r.Path, "{{")
	}
	return n
}

func decodedFootprint(lists ...[]string) int {
	n := footprint.Lists(lists...)
	for _, list := range lists {
		for _, text := range list {
			if strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[") {
				n += decodedJSONFactor * len(text)
			}
		}
	}
	return n
}

// exactPermission returns the merged rule for exactly that path, nil if there is none.
func (a *ACL) exactPermission(path string) (p *permission) {
	for _, l := range a.layers {
		p = p.merge(l.exact[path])
	}
	return p
}

// Names reports whether a rule of the token's own policies has exactly that path, without a wildcard
// or a template.
func (a *ACL) Names(path string) bool { return a.exactPermission(a.ruled(path)) != nil }

// findExact returns the merged rule for exactly that path. templates holds the templates that match
// the path.
func (a *ACL) findExact(path string, templates []match) match {
	p := a.exactPermission(path)
	for i := range templates {
		if templates[i].head == exactHead {
			p = p.merge(templates[i].permission)
		}
	}
	return exactMatch(path, p)
}

// findWildcard returns the pattern of the highest priority that matches path. templates holds the
// templates that match the path.
func (a *ACL) findWildcard(path string, templates []match) (best match) {
	for _, m := range templates {
		best = best.orHigher(m)
	}
	for _, l := range a.layers {
		c := l.wild.walk(path)
		best = best.orHigher(c.nextMatch())
	}
	return best
}

// orHigher returns the match of higher priority. Matches of the same pattern are merged. Each may
// be zero.
func (m match) orHigher(other match) match {
	switch {
	case other.permission == nil:
		return m
	case m.permission == nil || m.ranksBelow(other):
		return other
	case !other.ranksBelow(m):
		m.permission = m.permission.merge(other.permission)
	}
	return m
}

// wildcardMatches yields the matches of all layers and those of templates, as one matchIterator for
// all their rules would.
func (a *ACL) wildcardMatches(path string, templates []match, yield func(match) bool) {
	type cursor struct {
		matchIterator
		current match
	}
	cursors := make([]cursor, 0, 4)
	for _, m := range templates {
		cursors = append(cursors, cursor{matchIterator{head: -1}, m})
	}
	for _, l := range a.layers {
		c := cursor{matchIterator: l.wild.walk(path)}
		c.current = c.nextMatch()
		cursors = append(cursors, c)
	}
	seenPrefixOnly := false // only the first pattern of the form "prefix*" is yielded
	for {
		var best match
		for i := range cursors {
			best = best.orHigher(cursors[i].current)
		}
		if best.permission == nil {
			return
		}
		overridden := seenPrefixOnly && best.prefixOnly
		if !overridden && !yield(best) {
			return
		}
		seenPrefixOnly = seenPrefixOnly || best.prefixOnly
		for i := range cursors {
			if c := &cursors[i]; c.current.permission != nil && !c.current.ranksBelow(best) {
				c.current = c.nextMatch()
			}
		}
	}
}

// wildcardPermission returns the merged rule for a pattern of a layer, given its literal prefix.
func (a *ACL) wildcardPermission(head string, of *pattern) (p *permission) {
	for _, l := range a.layers {
		i := sort.Search(len(l.wild), func(i int) bool { return l.wild[i].text >= head })
		if i == len(l.wild) || l.wild[i].text != head {
			continue
		}
		if j, ok := slices.BinarySearchFunc(l.wild[i].patterns, *of, byPriority); ok {
			p = p.merge(l.wild[i].patterns[j].permission)
		}
	}
	return p
}

// merge combines the rules of two layers for one pattern, as mergeRule does within a layer. Each
// may be nil, and neither is modified.
func (p *permission) merge(q *permission) *permission {
	switch {
	case q == nil:
		return p
	case p == nil:
		return q
	case p.bits&policy.Deny != 0:
		return p
	case q.bits&policy.Deny != 0:
		return q
	case !q.conditional() && q.bits&^p.bits == 0:
		return p
	}
	merged := &permission{
		bits:       p.bits | q.bits,
		minWrapTTL: shorterBound(p.minWrapTTL, q.minWrapTTL), maxWrapTTL: shorterBound(p.maxWrapTTL, q.maxWrapTTL),
		allowed:  mergeParameters(maps.Clone(p.allowed), q.allowed),
		denied:   mergeParameters(maps.Clone(p.denied), q.denied),
		required: slices.Clone(p.required),
	}
	for _, k := range q.required {
		if !slices.Contains(merged.required, k) {
			merged.required = append(merged.required, k)
		}
	}
	return merged
}
