package forest

import "github.com/tokengrove/grove/fsm/token"

// Bounds of Token.Lineage.
const (
	maxLineageSteps  = 4096
	maxLineageTokens = 256
	maxLineageBytes  = 256 << 10
)

// dependsOnParent is token.Record.DependsOnParent without decoding the record.
func (t Token) dependsOnParent() bool {
	p := t.forest.properties.at(t.forest.nodes.get(t.ref).properties)
	return !p.settled() && !p.hasRole() && t.forest.Parent(t.ref) != 0
}

// Lineage returns the token and its ancestors, up to the first one that does not depend on its
// parent for its display name and metadata. The list ends earlier if it exceeds its bounds. Of
// consecutive tokens with the same properties and path, it has only the first and the last, because
// the tokens between them pass on unchanged what they inherit.
func (t Token) Lineage() (line []TokenCopy) {
	size, repeats := 0, 0
	var previous *node
	for range maxLineageSteps {
		n := t.forest.nodes.get(t.ref)
		equalsPrevious := previous != nil && n.properties == previous.properties && n.path == previous.path
		if equalsPrevious {
			repeats++
		} else {
			repeats = 0
		}
		c := t.Copy()
		if repeats > 1 {
			line[len(line)-1] = c
		} else {
			line = append(line, c)
			size += c.Size()
		}
		if !t.dependsOnParent() || len(line) == maxLineageTokens || size > maxLineageBytes {
			break
		}
		previous = n
		t = t.forest.Token(n.parent)
	}
	return line
}

// UnsettledChildren calls visit for the children that are not revoked and still depend on the token
// (see Settle), newest first. If after is a child of the token, it starts at the next older child,
// and otherwise at the newest one. It stops when visit returns false or when it has inspected limit
// children, and then returns the last inspected child. At the end of the list it returns 0.
func (t Token) UnsettledChildren(after Ref, limit int, visit func(Token) bool) (last Ref) {
	nodes := &t.forest.nodes
	r := nodes.detail(t.ref).links.child
	if after != 0 && nodes.get(after).parent == t.ref {
		r = nodes.detail(after).links.older
	}
	for ; r != 0; r = nodes.detail(r).links.older {
		child := t.forest.Token(r)
		unsettled := child.dependsOnParent() && !child.RevokedWithin(0)
		if unsettled && !visit(child) {
			return r
		}
		limit--
		if limit == 0 {
			return r
		}
	}
	return 0
}

// Settle stores what the token r inherits, so that it no longer depends on its parent.
func (f *Forest) Settle(r Ref, inherited *token.Inherited) {
	rec := f.Record(r)
	rec.Settled, rec.Inherited = true, inherited
	f.replaceProperties(r, &rec)
}
