package forest

import (
	"cmp"
	"math/bits"
)

// maxOutline is the number of tokens beyond which an outline gets no further level. In a larger
// drawing, the leaves of the first branch would push the other large branches out of view.
const maxOutline = 40

// outlineWidths holds, for each level, the largest number of children that an outline shows below
// one token.
var outlineWidths = [MaxOutlineDepth]int{6, 3, 3}

// MaxOutlineDepth is the number of levels that an outline can have below its tops.
const MaxOutlineDepth = 3

// OutlineQuery selects a page of trees. Each match that is below no other match is a top.
type OutlineQuery struct {
	Query      // its order and cursor are ignored
	Offset int // the number of larger trees to skip
	Depth  int
}

// SizedRef is a token with the number of live tokens in its subtree, including itself.
type SizedRef struct {
	Ref  Ref
	Size uint64
}

// Outline is a page of trees, largest first, with the largest branches of their first levels.
type Outline struct {
	Matches       int
	Trees, Tokens uint64 // on all pages, including Singles
	// Tokens of the page, level by level. Siblings are sorted by descending size, then by age.
	Branches []SizedRef
	// Singles holds the tops that have neither a parent nor children. It is set only if the trees
	// do not fit on one page, and these tops then appear on no page.
	Singles []Ref
}

// Outline measures the trees of the matches in one scan and one walk. Its memory is a few bytes for
// each token.
func (c *LiveView) Outline(q OutlineQuery, env Environment) (o Outline, err error) {
	c.ensureScanned()
	matches, m := newRefSet(len(c.nodes.pages)), newMatcher(c, q.Filter, env)
	err = m.scan(memoryOrder, m.compileQuery(&q.Query, env), func(b block, found uint64) {
		matches[b.first/64] = found
		o.Matches += bits.OnesCount64(found)
	})
	if err != nil {
		return o, err
	}
	var candidates []Ref
	for r := range matches.all {
		if !matches.has(c.Parent(r)) {
			candidates = append(candidates, r)
		}
	}
	counter := c.countTrees(candidates)
	o.Trees, o.Tokens = uint64(len(counter.open)), counter.total()
	tops := counter.largest(q.Offset + max(1, q.Limit))
	for _, r := range counter.open {
		if o.Trees > uint64(q.Limit) && c.isSingle(r) {
			o.Singles = append(o.Singles, r)
		} else {
			keepIfSmall(&tops, r)
		}
	}
	page := sortSmallest(&tops)
	o.Branches = counter.outline(page[min(len(page), q.Offset):min(len(page), q.Offset+q.Limit)], q.Depth)
	return o, nil
}

// isSingle reports whether a live token has neither a parent nor children. It needs ensureScanned.
func (c *LiveView) isSingle(r Ref) bool { return c.Parent(r) == 0 && c.children.get(uint32(r)) == 0 }

// largest returns a collector of the n largest subtrees.
func (m *treeCounter) largest(n int) smallest[Ref] {
	return smallest[Ref]{limit: n, compare: func(a, b Ref) int {
		return cmp.Or(cmp.Compare(m.tokens[b], m.tokens[a]),
			cmp.Compare(m.view.nodes.at(uint32(a)).seq, m.view.nodes.at(uint32(b)).seq))
	}}
}

// outline returns the tops, and as many whole levels below them as maxOutline allows.
func (m *treeCounter) outline(level []Ref, depth int) (branches []SizedRef) {
	for i := 0; ; i++ {
		for _, r := range level {
			branches = append(branches, SizedRef{r, uint64(m.tokens[r])})
		}
		if i == depth {
			return branches
		}
		var next []Ref
		for _, r := range level {
			children := m.largest(outlineWidths[i])
			for child := m.next(m.links(r).child); child != 0; child = m.next(m.links(child).older) {
				keepIfSmall(&children, child)
			}
			next = append(next, sortSmallest(&children)...)
			if len(branches)+len(next) > maxOutline {
				return branches
			}
		}
		level = next
	}
}

// CountByPath counts tokens by their source path, without the user's name at the end of a login.
func (c *LiveView) CountByPath(tokens []Ref) map[string]uint64 {
	byIndex, counts := make(counters, len(c.paths.pages)), map[string]uint64{}
	for _, r := range tokens {
		byIndex.add(c.nodes.at(uint32(r)).path, 1)
	}
	for i, n := range byIndex.all {
		counts[withoutUser(c.paths.at(i).name)] += n
	}
	return counts
}

// CountByEntity counts tokens by the entity ID that they store, which may be empty.
func (c *LiveView) CountByEntity(tokens []Ref) map[string]uint64 {
	byIndex, counts := make(counters, len(c.properties.pages)), map[string]uint64{}
	for _, r := range tokens {
		byIndex.add(c.nodes.at(uint32(r)).properties, 1)
	}
	for i, n := range byIndex.all {
		counts[c.properties.at(i).decodeLogin().Entity] += n
	}
	return counts
}

// LargestCounts returns the limit largest counts, and sorts equal ones by name.
func LargestCounts(counts map[string]uint64, limit int) []NameCount {
	largest := smallest[NameCount]{limit: limit, compare: func(a, b NameCount) int {
		return cmp.Or(cmp.Compare(b.Tokens, a.Tokens), cmp.Compare(a.Name, b.Name))
	}}
	for name, n := range counts { // order: sorted below
		keepIfSmall(&largest, NameCount{name, n})
	}
	return sortSmallest(&largest)
}
