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

// SameProperties reports whether two tokens have the same policies, role, entity, metadata and
// other immutable fields.
func (c *TokenCopy) SameProperties(other *TokenCopy) bool { return c.properties == other.properties }

// Record decodes the token. The copy has no hashes: Hash is zero, and Parent only tells whether
// there is a parent. It has no origin either.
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
