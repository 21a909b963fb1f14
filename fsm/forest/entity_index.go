package forest

import (
	"fmt"
	"hash/maphash"

	"github.com/tokengrove/grove/fsm/token"
)

// entityIndex finds the trees of an entity by their tops. A top is a token that has the entity, and
// has either no parent or a parent with another entity. The tops of an entity form one linked list,
// and a hash table leads to its head. The order of a list differs between replicas, so commands
// must not depend on it.
type entityIndex struct {
	forest *Forest
	heads  index
	links  sparseTable[entityLinks]
}

// entityLinks link a top to its neighbors in the list. They are zero for a token that is in no
// list. At the head of a list, newer points to the head itself.
type entityLinks struct{ newer, older Ref }

func (x *entityIndex) init(f *Forest) {
	x.forest = f
	x.heads = newIndex(func(i uint32) uint64 { return x.hash(x.entityOf(Ref(i))) })
}

func (x *entityIndex) entityOf(r Ref) string { return firstEntity(x.forest.Token(r).Login()) }

// firstEntity returns the entity of a token, or that of its creator if it has none.
func firstEntity(l token.Login) string {
	for id := range l.Entities {
		return id
	}
	return ""
}

func (x *entityIndex) hash(entity string) uint64 { return maphash.String(x.forest.index.seed, entity) }

func (x *entityIndex) at(r Ref) entityLinks { return sparseAt(x.links.pages, r) }

func (x *entityIndex) head(entity string) Ref {
	return Ref(x.heads.find(x.hash(entity), func(i uint32) bool { return x.entityOf(Ref(i)) == entity }))
}

func (x *entityIndex) isTop(r Ref, entity string) bool {
	parent := x.forest.nodes.get(r).parent
	return entity != "" && (parent == 0 || x.entityOf(parent) != entity)
}

// update adds r, which has the given entity, if r has become a top.
func (x *entityIndex) update(r Ref, entity string) {
	if !x.isTop(r, entity) || x.at(r).newer != 0 {
		return
	}
	older := x.head(entity)
	if older != 0 {
		x.heads.remove(x.hash(entity), uint32(older))
		setSparse(&x.links, older, entityLinks{r, x.at(older).older})
	}
	setSparse(&x.links, r, entityLinks{r, older})
	x.heads.add(x.hash(entity), uint32(r))
}

// remove takes r out of its list, if it is in one. r must still have its properties.
func (x *entityIndex) remove(r Ref) {
	k := x.at(r)
	if k.newer == 0 {
		return
	}
	setSparse(&x.links, r, entityLinks{})
	if k.newer != r {
		setSparse(&x.links, k.newer, entityLinks{x.at(k.newer).newer, k.older})
	} else {
		hash := x.hash(x.entityOf(r))
		x.heads.remove(hash, uint32(r))
		k.newer = k.older // the next token becomes the head, whose newer link points to itself
		if k.older != 0 {
			x.heads.add(hash, uint32(k.older))
		}
	}
	if k.older != 0 {
		setSparse(&x.links, k.older, entityLinks{k.newer, x.at(k.older).older})
	}
}

// check verifies that every active top is in the list of its entity, and that the lists are intact.
func (x *entityIndex) check() error {
	heads, properties, entity := 0, uint32(0), ""
	for r := range x.forest.Walk {
		if p := x.forest.nodes.get(r).properties; p != properties { // neighbors often share their properties
			properties, entity = p, x.entityOf(r)
		}
		k := x.at(r)
		switch {
		case k.newer == 0 && x.forest.nodes.get(r).state == Active && x.isTop(r, entity):
			return fmt.Errorf("token %s is not in the list of its entity", x.forest.Token(r).Hash())
		case k.newer == 0:
		case k.newer == r && x.head(entity) == r:
			heads++
		case x.at(k.newer).older != r || x.entityOf(k.newer) != entity:
			return fmt.Errorf("the list of entity %s is broken at token %s", entity, x.forest.Token(r).Hash())
		}
	}
	if heads != x.heads.count {
		return fmt.Errorf("%d lists, %d heads", heads, x.heads.count)
	}
	return nil
}
