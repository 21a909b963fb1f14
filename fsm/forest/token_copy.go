package forest

import (
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// TokenCopy is an immutable copy of a token that outlives its removal. Unlike a Record, it needs no
// allocation, because it shares the encoded properties. The zero value means no token.
type TokenCopy struct {
	properties, path string
	accessor, parent accessorCopy
	deadline         token.Instant
	terms            terms
	ttlOffset        time.Duration
	usesLeft         uint32
	flags            nodeFlags
}

type accessorCopy struct {
	long   string
	short  [token.AccessorLength]byte
	length uint8
}

func (a *accessorCopy) accessor() token.Accessor {
	if a.length == longAccessor {
		return token.Accessor(a.long)
	}
	return token.Accessor(a.short[:a.length])
}

func (t Token) copyAccessor() accessorCopy {
	n := t.forest.nodes.get(t.ref)
	a := accessorCopy{short: t.forest.nodes.detail(t.ref).accessor, length: n.accessLen}
	if a.length == longAccessor {
		a.long = t.forest.properties.at(n.properties).longAccessor()
	}
	return a
}

// Copy returns a copy of the token.
func (t Token) Copy() TokenCopy {
	f := t.forest
	n, d := f.nodes.get(t.ref), f.nodes.detail(t.ref)
	c := TokenCopy{
		properties: f.properties.at(n.properties).text, path: f.paths.at(n.path).name,
		accessor: t.copyAccessor(), deadline: n.deadline, terms: d.terms, usesLeft: d.usesLeft, flags: n.flags,
		ttlOffset: sparseAt(f.ttlOffsets.pages, t.ref),
	}
	if parent := f.Parent(t.ref); parent != 0 {
		c.parent = f.Token(parent).copyAccessor()
	}
	return c
}

// IsZero reports whether c holds no token.
func (c *TokenCopy) IsZero() bool { return c.properties == "" }

// Size returns the length of the texts that c keeps in memory.
func (c *TokenCopy) Size() int { return len(c.properties) + len(c.path) }

// Accessor returns the token's accessor.
func (c *TokenCopy) Accessor() token.Accessor { return c.accessor.accessor() }

// Parent returns the accessor of the token's parent, "" for an orphan.
func (c *TokenCopy) Parent() token.Accessor { return c.parent.accessor() }

// Record decodes the token. The copy has no hashes: Hash is zero, and Parent only tells whether
// there is a parent.
func (c *TokenCopy) Record() (rec token.Record) {
	(&properties{text: c.properties}).copyTo(&rec)
	n := node{deadline: c.deadline, flags: c.flags}
	n.copyTo(&rec, &detail{terms: c.terms, usesLeft: c.usesLeft}, &path{name: c.path}, c.ttlOffset)
	rec.Accessor = c.Accessor()
	if c.parent.length != 0 {
		rec.Parent = token.Hash{1}
	}
	return rec
}

// RevokedWithin reports whether the token or one of its nearest depth ancestors is revoked,
// directly, by a filter or with its source path.
func (t Token) RevokedWithin(depth int) bool {
	f := t.forest
	if f.queue.first == 0 && len(f.paths.revocations) == 0 && f.revoked.count == 0 {
		return false
	}
	for r := t.ref; r != 0 && depth >= 0; r, depth = f.Parent(r), depth-1 {
		if n := f.nodes.get(r); n.state != Active || f.paths.isDead(n.path) || f.revoked.has(r) {
			return true
		}
	}
	return false
}

// VisitDescendants calls visit for the descendants that a revocation of the token would end,
// parents first. Each inspected token decrements *budget. The result is false if the budget was too
// small.
func (t Token) VisitDescendants(budget *int, visit func(Token)) bool {
	nodes := &t.forest.nodes
	for r := nodes.detail(t.ref).links.child; r != 0; r = nodes.detail(r).links.older {
		if *budget == 0 {
			return false
		}
		*budget--
		if child := t.forest.Token(r); !child.RevokedWithin(0) {
			visit(child)
			if !child.VisitDescendants(budget, visit) {
				return false
			}
		}
	}
	return true
}

// NextDue returns the token that Expire would revoke next, 0 if no deadline is at or before until.
func NextDue(f *Forest, until token.Instant) Ref {
	if !f.deadlines.anyDue(until) {
		return 0
	}
	return f.deadlines.heap.at(0).ref
}
