package forest

import (
	"math"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Token accesses single fields of a stored token, which is cheaper than decoding its Record. It is
// valid as long as its Ref.
type Token struct {
	forest *Forest
	ref    Ref
}

// Token returns the handle of r.
func (f *Forest) Token(r Ref) Token { return Token{f, r} }

// Hash returns the token's hash.
func (t Token) Hash() token.Hash { return t.forest.nodes.detail(t.ref).hash }

// Deadline returns the token's own deadline, 0 if it has none.
func (t Token) Deadline() token.Instant { return t.forest.nodes.get(t.ref).deadline }

// Limited reports whether the token was created with a number of uses.
func (t Token) Limited() bool { return t.forest.nodes.get(t.ref).flags.limited }

// UsesLeft returns how many uses a limited token has left.
func (t Token) UsesLeft() uint32 { return t.forest.nodes.detail(t.ref).usesLeft }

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
	d := t.forest.nodes.mutableDetail(t.ref)
	if d.usesLeft > 0 {
		d.usesLeft--
	}
	return d.usesLeft
}

// Refund undoes a Charge.
func (t Token) Refund() { t.forest.nodes.mutableDetail(t.ref).usesLeft++ }

// Record returns a copy of the token that shares no mutable memory with the forest.
func (f *Forest) Record(r Ref) token.Record {
	n := f.nodes.get(r)
	var rec token.Record
	if parent := f.Parent(r); parent != 0 {
		rec.Parent = f.nodes.detail(parent).hash
	}
	f.properties.at(n.properties).copyTo(&rec)
	n.copyTo(&rec, f.nodes.detail(r), f.paths.at(n.path), sparseAt(f.ttlOffsets.pages, r))
	return rec
}

// Parent returns the parent of r, 0 for an orphan.
func (f *Forest) Parent(r Ref) Ref {
	p := f.nodes.get(r).parent
	if p != 0 && f.nodes.get(p).state == Orphaning {
		return 0
	}
	return p
}

// UnixSeconds is a time in four bytes; 0 means never.
type UnixSeconds uint32

// SecondsOf rounds t down to a second.
func SecondsOf(t token.Instant) UnixSeconds {
	return UnixSeconds(min(max(t/token.Instant(time.Second), 0), math.MaxUint32))
}

// Instant is the inverse of SecondsOf.
func (s UnixSeconds) Instant() token.Instant { return token.Instant(s) * token.Instant(time.Second) }

// LastUsed returns the token's last recorded use, 0 if there is none.
func (t Token) LastUsed() token.Instant { return sparseAt(t.forest.lastUses.pages, t.ref).Instant() }

// RecordUse sets the token's last use, unless a later one is recorded.
func (t Token) RecordUse(at token.Instant) {
	t.forest.lastUses.set(t.ref, SecondsOf(max(at, t.LastUsed())))
}

// LastUsed returns the token's last recorded use, 0 if there is none.
func (z *Frozen) LastUsed(r Ref) token.Instant { return sparseAt(z.lastUses.pages, r).Instant() }

// WithoutUses returns a copy in which no token has a recorded use.
func (z *Frozen) WithoutUses() *Frozen {
	c := *z
	c.lastUses.pages = nil
	return &c
}
