package acl

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/selector"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// MayGrantBelow is GrantsBelow for an unknown identity. It reports whether some values of the
// templates would grant something below prefix. It ignores the templates that deny, because an
// identity with other values avoids them.
func (a *ACL) MayGrantBelow(prefix string) bool {
	literal := ACL{root: a.root, upperCase: a.upperCase, prefix: a.prefix}
	ruled := a.ruled(prefix)
	for _, l := range a.layers {
		if slices.ContainsFunc(l.templates, func(t template) bool { return t.grants() && t.mayMatchBelow(ruled) }) {
			return true
		}
		literal.layers = append(literal.layers, &layer{exact: l.exact, wild: l.wild})
	}
	return literal.GrantsBelow(prefix)
}

// mayMatchBelow reports whether some values make t match a path that starts with prefix.
func (t *template) mayMatchBelow(prefix string) bool {
	if slices.ContainsFunc(t.selectors, func(s selector.Selector) bool { return !s.IsText() }) {
		return false
	}
	text, selectors := strings.Join(t.texts, "\x00"), t.selectors
	// ends holds the lengths of prefix that the pattern can have matched so far. Each step adds at least one byte.
	ends := []int{0}
	for i := 0; i < len(text) && len(ends) > 0; i++ {
		var next []int
		switch {
		case text[i] == 0 && len(selectors) > 0:
			next = valueEnds(prefix, ends, t.allowSlashes, selectors[0].Field == selector.ID)
			selectors = selectors[1:]
		case isPlusSegment(text, i):
			next = valueEnds(prefix, ends, false, false)
		default:
			for _, end := range ends {
				if prefix[end] == text[i] {
					next = append(next, end+1)
				}
			}
		}
		ends = next
		if slices.Contains(ends, len(prefix)) {
			return true
		}
	}
	return t.glob && len(ends) > 0
}

var startsWithUUID = lazyregexp.New(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// valueEnds returns the positions in path at which a value can end if it begins at one of starts.
// Both starts and ends are sorted.
func valueEnds(path string, starts []int, allowSlashes, isID bool) (ends []int) {
	const uuidLength = 36
	covered := 0
	for _, start := range starts {
		if isID {
			if startsWithUUID.MatchString(path[start:]) {
				ends = append(ends, start+uuidLength)
			}
			continue
		}
		for i := max(start, covered); i < len(path) && (allowSlashes || path[i] != '/'); i++ {
			covered = i + 1
			ends = append(ends, covered)
		}
	}
	return ends
}
