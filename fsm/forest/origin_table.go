package forest

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/token"
)

// originTable holds token.Login.Origin of each token. Origins are stored apart from the properties
// for two reasons: the API keys of one issuer share their origin although their metadata differ,
// and a child that becomes an orphan gets its origin without a copy of its metadata.
type originTable struct {
	texts   propertyTable       // interns the origins
	ofToken sparseTable[uint32] // indexes of texts
	// kept reports whether the children of an orphaning token store their origin. It may be nil.
	kept func() bool
}

// frozenOrigins is an immutable copy of an originTable.
type frozenOrigins struct {
	texts   frozenArena[properties]
	ofToken frozenArena[uint32]
}

func (t *originTable) freeze() frozenOrigins {
	return frozenOrigins{freezeArena(&t.texts.arena), freezeArena(&t.ofToken.arena)}
}

// view returns a copy that is valid until t changes.
func (t *originTable) view() (z frozenOrigins) {
	z.texts.pages, z.ofToken.pages = t.texts.pages, t.ofToken.pages
	return z
}

func (z *frozenOrigins) of(r Ref) token.Origin {
	if i := sparseAt(z.ofToken.pages, r); i != 0 {
		return token.Origin(z.texts.at(i).text)
	}
	return ""
}

func (t *originTable) of(r Ref) token.Origin {
	z := t.view()
	return z.of(r)
}

// SetOrigin replaces the origin that a token stores.
func (f *Forest) SetOrigin(r Ref, o token.Origin) {
	f.countToken(f.ledger, r, -1)
	f.storeOrigin(r, o)
	f.countToken(f.ledger, r, 1)
}

// storeOrigin is SetOrigin for a token that is being added or removed.
func (f *Forest) storeOrigin(r Ref, o token.Origin) {
	t := &f.origins
	former := sparseAt(t.ofToken.pages, r)
	var next uint32
	if o != "" {
		t.texts.scratch = append(t.texts.scratch[:0], o...)
		next = t.texts.intern(t.texts.scratch, nil)
		t.texts.edit(next).tokens++
	}
	setSparse(&t.ofToken, r, next)
	if former != 0 {
		t.texts.release(former)
	}
}

// KeepOrigins makes Reclaim store the origin of each child that it turns into an orphan, whenever
// enabled reports true.
func (f *Forest) KeepOrigins(enabled func() bool) { f.origins.kept = enabled }

// siblingOrigin caches the origin of the children of one token during one Reclaim.
type siblingOrigin struct {
	parent Ref
	origin token.Origin
}

// keepOrigin stores the origin that a child has so far derived from its ancestors. Call it before
// detaching the child from its orphaning parent. The ancestors of that parent are still stored,
// because they were alive when the parent entered the reclaim queue, and so are reclaimed after it.
func (f *Forest) keepOrigin(child Ref, cache *siblingOrigin) {
	if f.origins.kept == nil || !f.origins.kept() || f.origins.of(child) != "" {
		return
	}
	if parent := f.nodes.get(child).parent; cache.parent != parent {
		*cache = siblingOrigin{parent, f.Token(child).Makers().Pack()}
	}
	f.SetOrigin(child, cache.origin)
}

func (f *Forest) checkOrigins() error {
	t := &f.origins.texts
	refs, bytes := make([]uint32, arenaSize(&t.arena)), 0
	for r := range f.Walk {
		i := sparseAt(f.origins.ofToken.pages, r)
		if i == 0 {
			continue
		}
		if !hasItem(&t.arena, i) {
			return fmt.Errorf("token %s has lost its origin", f.nodes.detail(r).hash)
		}
		refs[i]++
	}
	for i := range allItems(&t.arena) {
		if o := t.at(i); refs[i] == 0 || refs[i] != o.tokens {
			return fmt.Errorf("%q has %d tokens and counts %d", o.text, refs[i], o.tokens)
		}
		bytes += len(t.at(i).text)
	}
	if bytes != t.textBytes || t.byText.count != t.count {
		return fmt.Errorf("%d origins of %d bytes, counted %d of %d", t.count, bytes, t.byText.count, t.textBytes)
	}
	return t.byText.check()
}
