package forest

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// lineage summarizes the ancestors of a token.
type lineage struct {
	deadline token.Instant // the earliest deadline of the ancestors, 0 if none has one
	depth    int           // the number of ancestors
}

// earlier returns the earlier of two deadlines, of which 0 means none.
func earlier(a, b token.Instant) token.Instant {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}

// lineageBelow returns the lineage of the children that are linked to parent. The view caches it,
// so the amortised cost does not depend on the depth.
func (c *LiveView) lineageBelow(parent Ref) (l lineage) {
	if c.lineages == nil {
		c.lineages = make([]*[pageSize]lineage, len(c.nodes.pages))
	}
	var unknown []Ref
	for r := parent; r != 0; r = c.nodes.at(uint32(r)).parent {
		if page := c.lineages[r/pageSize]; page != nil && page[r%pageSize].depth > 0 {
			l = page[r%pageSize]
			break
		}
		if c.nodes.at(uint32(r)).state == Orphaning {
			break
		}
		unknown = append(unknown, r)
	}
	for _, r := range slices.Backward(unknown) {
		if c.lineages[r/pageSize] == nil {
			c.lineages[r/pageSize] = new([pageSize]lineage)
		}
		l = lineage{earlier(l.deadline, c.Deadline(r)), l.depth + 1}
		c.lineages[r/pageSize][r%pageSize] = l
	}
	return l
}

func (c *LiveView) end(n *node) token.Instant {
	if n.parent == 0 {
		return n.deadline
	}
	return earlier(n.deadline, c.lineageBelow(n.parent).deadline)
}

// End returns the real end of a token: the earliest deadline of it and its ancestors, 0 if none has
// one.
func (c *LiveView) End(r Ref) token.Instant { return c.end(c.nodes.at(uint32(r))) }

// SortByCreation sorts tokens in place, so that parents precede their children, and returns them.
func (z *Frozen) SortByCreation(refs []Ref) []Ref {
	slices.SortFunc(refs, func(a, b Ref) int { return cmp.Compare(z.nodes.at(uint32(a)).seq, z.nodes.at(uint32(b)).seq) })
	return refs
}

// Depth returns the number of ancestors of a token.
func (c *LiveView) Depth(r Ref) int {
	return c.lineageBelow(c.nodes.at(uint32(r)).parent).depth
}
