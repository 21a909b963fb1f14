package forest

import "github.com/tokengrove/grove/fsm/token"

// Token accesses single fields of a stored token, which is cheaper than decoding its Record. It is
// valid as long as its Ref.
type Token struct {
	forest *Forest
	ref    Ref
}

// Token returns the handle of r.
func (f *Forest) Token(r Ref) Token { return Token{f, r} }

// Hash returns the token's hash.
func (t Token) Hash() token.Hash { return t.forest.nodes.get(t.ref).hash }

// Deadline returns the token's own deadline, 0 if it has none.
func (t Token) Deadline() token.Instant { return t.forest.nodes.get(t.ref).terms.deadline }

// Limited reports whether the token was created with a number of uses.
func (t Token) Limited() bool { return t.forest.nodes.get(t.ref).limited }

// UsesLeft returns how many uses a limited token has left.
func (t Token) UsesLeft() uint32 { return t.forest.nodes.get(t.ref).usesLeft }

// HasPolicy reports whether name is one of the token's policies.
func (t Token) HasPolicy(name string) bool {
	return t.forest.properties.at(t.forest.nodes.get(t.ref).properties).hasPolicy(name)
}

// AnyPolicy reports whether one of the token's policies satisfies the predicate.
func (t Token) AnyPolicy(match func(name string) bool) bool {
	return t.forest.properties.at(t.forest.nodes.get(t.ref).properties).anyPolicy(match)
}

// Charge consumes one use of a limited token and returns the remaining uses. The caller must revoke
// a token that has none left.
func (t Token) Charge() (left uint32) {
	n := t.forest.nodes.mutable(t.ref)
	if n.usesLeft > 0 {
		n.usesLeft--
	}
	return n.usesLeft
}

// Refund undoes a Charge.
func (t Token) Refund() { t.forest.nodes.mutable(t.ref).usesLeft++ }

// Record returns a copy of the token that shares no mutable memory with the forest.
func (f *Forest) Record(r Ref) token.Record {
	n := f.nodes.get(r)
	var rec token.Record
	if parent := f.Parent(r); parent != 0 {
		rec.Parent = f.nodes.get(parent).hash
	}
	f.properties.at(n.properties).copyTo(&rec)
	n.copyTo(&rec, f.paths.at(n.source.path))
	return rec
}

// Parent returns the parent of r, 0 for an orphan.
func (f *Forest) Parent(r Ref) Ref {
	p := f.nodes.get(r).links.parent
	if p != 0 && f.nodes.get(p).state == Orphaning {
		return 0
	}
	return p
}
