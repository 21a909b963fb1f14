package acl

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// shape is the set of the paths that a pattern matches. The linter compares shapes.
type shape struct {
	segments []string // "+" stands for any one segment
	glob     bool     // the last segment is a prefix, which any text may follow
}

// someValue stands for the value of a selector. someText stands for the text that a wildcard
// matches in an example.
const (
	someValue = "<value>"
	someText  = "…"
)

func parseShape(pattern string) shape {
	path, glob := strings.CutSuffix(pattern, "*")
	return shape{strings.Split(path, "/"), glob}
}

// withSomeValues returns r with a fixed text in the place of each selector.
func withSomeValues(r policy.Rule) policy.Rule {
	if texts, names := splitTemplate(r.Path); len(names) > 0 {
		r.Path = strings.Join(texts, someValue)
		r.Segments = hasSegments(r.Path)
	}
	return r
}

func (s shape) String() string {
	if s.glob {
		return strings.Join(s.segments, "/") + "*"
	}
	return strings.Join(s.segments, "/")
}

// example returns a path of s that only patterns with the same wildcards match.
func (s shape) example() string {
	segments := slices.Clone(s.segments)
	for i := range segments {
		if segments[i] == "+" {
			segments[i] = someText
		}
	}
	if s.glob {
		segments[len(segments)-1] += someText
	}
	return strings.Join(segments, "/")
}

// isOpenAt reports whether segment i is the prefix of a glob.
func (s shape) isOpenAt(i int) bool { return s.glob && i == len(s.segments)-1 }

// intersect returns the paths that are in both shapes, if there are any.
func (s shape) intersect(other shape) (shape, bool) {
	var common []string
	for i := range min(len(s.segments), len(other.segments)) {
		a, b := s.segments[i], other.segments[i]
		switch {
		case other.isOpenAt(i) && !(s.isOpenAt(i) && len(a) < len(b)):
			return s.continuing(common, b)
		case s.isOpenAt(i):
			return other.continuing(common, a)
		case a == "+":
			common = append(common, b)
		case b == "+" || a == b:
			common = append(common, a)
		default:
			return shape{}, false
		}
	}
	return shape{segments: common}, len(s.segments) == len(other.segments)
}

// continuing returns the paths of s that begin with the segments first, and whose next segment
// starts with prefix. It returns false if there are none.
func (s shape) continuing(first []string, prefix string) (shape, bool) {
	segment := s.segments[len(first)]
	if segment == "+" && prefix != "" {
		segment = prefix + someText
	}
	if !strings.HasPrefix(segment, prefix) {
		return shape{}, false
	}
	return shape{slices.Concat(first, []string{segment}, s.segments[len(first)+1:]), s.glob}, true
}

// within reports whether every path of s is also a path of other.
func (s shape) within(other shape) bool {
	common, ok := s.intersect(other)
	return ok && common.glob == s.glob && slices.Equal(common.segments, s.segments)
}
