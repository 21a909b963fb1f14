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
func (t Token) Hash() token.Hash { return t.forest.nodes.detail(t.ref).hash }

// Deadline returns the token's own deadline, 0 if it has none.
func (t Token) Deadline() token.Instant { return t.forest.nodes.get(t.ref).deadline }

// IsLate reports whether the token was inserted after the first n tokens (see Forest.Created),
// although its creation time is at or before createdBy. A token that an undo has brought back is
// late in this way.
func (t Token) IsLate(n uint64, createdBy token.Instant) bool {
	return t.forest.nodes.get(t.ref).seq > n && t.forest.nodes.detail(t.ref).terms.created <= createdBy
}

// InsertedBefore reports whether the token was inserted before other. An undo inserts a token anew.
func (t Token) InsertedBefore(other Token) bool {
	return t.forest.nodes.get(t.ref).seq < other.forest.nodes.get(other.ref).seq
}

// UseLimited reports whether the token was created with a number of uses.
func (t Token) UseLimited() bool { return t.forest.nodes.get(t.ref).flags.limited }

// TracksUsage reports whether the token's requests are counted by day.
func (t Token) TracksUsage() bool {
	return t.forest.properties.at(t.forest.nodes.get(t.ref).properties).text[0]&flagTrackUsage != 0
}

// UsesLeft returns how many uses a use-limited token has left.
func (t Token) UsesLeft() uint32 { return t.forest.nodes.detail(t.ref).usesLeft }

// HasPolicy reports whether name is one of the token's policies.
func (t Token) HasPolicy(name string) bool {
	return t.forest.properties.at(t.forest.nodes.get(t.ref).properties).hasPolicy(name)
}

// AnyPolicy reports whether one of the token's policies satisfies the predicate.
func (t Token) AnyPolicy(match func(name string) bool) bool {
	return t.forest.properties.at(t.forest.nodes.get(t.ref).properties).anyPolicy(match)
}

// Exceeds reports whether the properties of the token have more than size bytes, or its own and
// inherited metadata together have more than keys entries. It is always false for properties of at
// most LargeProperties bytes.
func (t Token) Exceeds(size, keys int) bool {
	p := t.forest.properties.at(t.forest.nodes.get(t.ref).properties)
	if len(p.text) <= LargeProperties {
		return false
	}
	return len(p.text) > size || p.meta().count+p.inheritedMeta().count > uint64(keys)
}

// Charge consumes one use of a use-limited token and returns the remaining uses. The caller must revoke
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

// RevokedWithin reports whether the token or one of its nearest depth ancestors is revoked,
// directly, by a filter or with its source path.
func (t Token) RevokedWithin(depth int) bool {
	f := t.forest
	if f.noneRevoked() {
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

// Children yields the children of the token, newest first. That includes revoked ones until they are
// reclaimed.
func (t Token) Children(yield func(Token) bool) {
	nodes := &t.forest.nodes
	for r := nodes.detail(t.ref).links.child; r != 0 && yield(t.forest.Token(r)); {
		r = nodes.detail(r).links.older
	}
}

// AccessKind returns the kind of token.Record.Access.
func (t Token) AccessKind() token.AccessKind {
	if kind := token.AccessOf(t.Path()).Kind; kind != "" && t.Limits() != "" {
		return kind
	}
	return ""
}

// Record returns a copy of the token that shares no mutable memory with the forest.
func (f *Forest) Record(r Ref) token.Record {
	n := f.nodes.get(r)
	var rec token.Record
	if parent := f.Parent(r); parent != 0 {
		rec.Parent = f.nodes.detail(parent).hash
	}
	f.properties.at(n.properties).copyTo(&rec)
	rec.Login.Origin = f.origins.of(r)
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

// Path returns the source path of the token.
func (t Token) Path() string { return t.forest.paths.at(t.forest.nodes.get(t.ref).path).name }
