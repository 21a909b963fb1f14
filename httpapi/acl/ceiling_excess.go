package acl

import (
	"reflect"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// maxExcessPairs bounds the pairs of patterns that Excess compares for one ceiling.
const maxExcessPairs = 1 << 20

// Excess is an example of a right that a token has and one of its ceilings lacks.
type Excess struct {
	// Path is a pattern on which the token and the ceiling differ. It is "" if they have too many
	// rules to compare.
	Path string `json:"path"`
	// Capabilities lists the token's capabilities that the ceiling lacks, or grants only under
	// other conditions.
	Capabilities []string `json:"capabilities"`
}

// Excess returns a right that the token's own policies grant and one of its ceilings takes away, or
// nil if there is none.
//
// On every path, one pattern of the token and one of a ceiling decide. The same two decide on the
// most general path that both match, so the search tries only those paths.
func (a *ACL) Excess() (found *Excess) {
	if a.limits == nil {
		return nil
	}
	granting := slices.DeleteFunc(a.patterns(), func(p pattern) bool { return !p.grants() })
	a.anyCeiling(func(c *ACL) bool {
		found = a.excessOver(c, granting)
		return found != nil
	})
	return found
}

func (a *ACL) excessOver(ceiling *ACL, granting []pattern) *Excess {
	others := ceiling.patterns()
	if len(granting)*len(others) > maxExcessPairs {
		return &Excess{Capabilities: []string{}}
	}
	for i := range granting {
		for _, other := range slices.Concat(granting[i:i+1], others) {
			path, ok := commonPath(&granting[i], &other)
			if !ok {
				continue
			}
			if lost := a.lostBits(ceiling, path); lost != 0 {
				return &Excess{Path: showWildcards(path), Capabilities: (&permission{bits: lost}).capabilities()}
			}
		}
	}
	return nil
}

// lostBits returns the capabilities that a has on path, and that ceiling does not grant alike.
func (a *ACL) lostBits(ceiling *ACL, path string) policy.Capability {
	own, theirs := a.ownPermission(path, false), ceiling.ownPermission(path, false)
	lost := own.bits &^ theirs.bits
	theirs.bits = own.bits
	if theirs.conditional() && !reflect.DeepEqual(own, theirs) {
		lost = own.bits
	}
	folder := strings.TrimSuffix(path, "/") + "/"
	lostList := a.ownPermission(folder, true).bits &^ ceiling.ownPermission(folder, true).bits & policy.List
	return lost&^(policy.List|policy.SudoRead) | lostList
}

// patterns returns all patterns of a with the values of its templates, sorted. A missing value
// counts as one segment.
func (a *ACL) patterns() (all []pattern) {
	e := a.expand()
	for _, l := range e.layers {
		for path, p := range l.exact { // order: sorted below
			all = append(all, pattern{text: path, permission: p})
		}
		for _, h := range l.wild {
			all = append(all, h.patterns...)
		}
	}
	for _, r := range e.incompleteDenies {
		segments := strings.Split(r.Path, "/")
		for i := range segments {
			if strings.Contains(segments[i], anyText) {
				segments[i] = "+"
			}
		}
		all = append(all, pattern{text: strings.Join(segments, "/"), glob: r.Glob, permission: denyAll})
	}
	slices.SortStableFunc(all, func(p, q pattern) int { return strings.Compare(p.text, q.text) })
	return all
}

// commonPath returns the most general path that both patterns match, with unlikelyText in the places
// that are free. ok is false if there is none.
func commonPath(p, q *pattern) (path string, ok bool) {
	ps, qs := strings.Split(p.text, "/"), strings.Split(q.text, "/")
	pTooShort := len(ps) < len(qs) && !p.glob
	qTooShort := len(qs) < len(ps) && !q.glob
	if pTooShort || qTooShort {
		return "", false
	}
	common := make([]string, max(len(ps), len(qs)))
	for i := range common {
		a, aOpen := segmentAt(ps, p.glob, i)
		b, bOpen := segmentAt(qs, q.glob, i)
		bIsStricter := len(a) < len(b) || (len(a) == len(b) && aOpen)
		if bIsStricter {
			a, aOpen, b, bOpen = b, bOpen, a, aOpen
		}
		bMatchesA := a == b || (bOpen && strings.HasPrefix(a, b))
		if !bMatchesA {
			return "", false
		}
		common[i] = a
		if aOpen && bOpen {
			common[i] += unlikelyText
		}
	}
	return strings.Join(common, "/"), true
}

// segmentAt returns the text that a pattern demands of one segment. If open is true, any text may
// follow it.
func segmentAt(segments []string, glob bool, i int) (text string, open bool) {
	if i >= len(segments) || segments[i] == "+" {
		return "", true
	}
	return segments[i], glob && i == len(segments)-1
}

// showWildcards writes the free places of a path as a policy would.
func showWildcards(path string) string {
	if start, ok := strings.CutSuffix(path, unlikelyText); ok {
		path = start + "*"
	}
	return strings.ReplaceAll(path, unlikelyText, "+")
}
