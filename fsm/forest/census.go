package forest

// OnActive sets a callback that receives 1 for each new active token, and -1 before an active token
// changes its state or is removed. The callback may only read the token. nil removes the callback.
func (f *Forest) OnActive(callback func(t Token, n int)) { f.onActive = callback }

func (f *Forest) notifyActive(r Ref, n int) {
	if f.onActive != nil {
		f.onActive(f.Token(r), n)
	}
}

// Source returns the token's source path and its token role.
func (t Token) Source() (path, role string) {
	n := t.forest.nodes.get(t.ref)
	d := t.forest.properties.at(n.properties).afterPolicies()
	d.text() // display name
	return t.forest.paths.at(n.path).name, d.text()
}

// Census visits the active tokens that existed at its start. It works in bounded steps, between
// which the forest may change. The order of the visits differs between replicas. On every replica,
// the census is complete once the limits of its steps add up to the Len that the forest had at the
// start.
type Census struct {
	nextSeq uint64 // of the first token that is newer than the census
	next    Ref    // the slots before it are visited
}

// StartCensus returns a census that has visited nothing.
func (f *Forest) StartCensus() Census { return Census{nextSeq: f.nextSeq} }

// Awaits reports whether a later step will visit the token, if it is still active then.
func (c Census) Awaits(t Token) bool {
	return t.ref >= c.next && t.forest.nodes.get(t.ref).seq < c.nextSeq
}

// Step visits at most limit tokens.
func (c *Census) Step(f *Forest, limit int, visit func(Token)) {
	for ; limit > 0 && uint32(c.next) < arenaSize(&f.nodes.arena); c.next++ {
		switch t := f.Token(c.next); {
		case f.nodes.meta[c.next/pageSize].count == 0:
			c.next |= pageSize - 1
		case hasItem(&f.nodes.arena, uint32(c.next)) && f.nodes.get(c.next).state == Active && c.Awaits(t):
			visit(t)
			limit--
		}
	}
}
