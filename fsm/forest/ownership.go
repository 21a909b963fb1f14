package forest

import (
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// Ownership decides which tokens belong to one holder: its tree, and perhaps the tokens of its entity.
// It is valid until the forest changes.
type Ownership struct {
	Holder   Ref      // if 0, no tree belongs to the holder
	Entities []string // the IDs of the holder's entity; nil if the holder owns only its tree

	forest          *Forest
	known           map[Ref]bool // results of earlier walks
	steps, maxSteps int          // the ancestors that may still be visited, and the initial number
}

// NewOwnership returns an Ownership that visits at most maxSteps ancestors.
func (f *Forest) NewOwnership(holder Ref, entities []string, maxSteps int) *Ownership {
	known := map[Ref]bool{0: false, holder: holder != 0}
	return &Ownership{Holder: holder, Entities: entities, forest: f, known: known, steps: maxSteps, maxSteps: maxSteps}
}

// Accessor returns the accessor of the holder.
func (o *Ownership) Accessor() token.Accessor { return new(o.forest.Token(o.Holder).Copy()).Accessor() }

// Includes reports whether r is the holder or one of its tokens. Once the calls together have
// visited maxSteps ancestors, it reports false for every token that would need a further visit.
func (o *Ownership) Includes(r Ref) bool {
	if r != 0 && o.Entities != nil {
		for id := range o.forest.Token(r).Login().Entities {
			if slices.Contains(o.Entities, id) {
				return true
			}
		}
	}
	top := r
	own, known := o.known[top]
	for !known {
		o.steps--
		if o.steps < 0 {
			return false
		}
		top = o.forest.Parent(top)
		own, known = o.known[top]
	}
	for ; r != top; r = o.forest.Parent(r) {
		o.known[r] = own
	}
	return own
}

// Targets returns the holder's live tokens among accessors, each once and without the holder.
func (o *Ownership) Targets(accessors []token.Accessor, now token.Instant) (refs []Ref) {
	alive := o.forest.NewLiveness(now, o.maxSteps)
	for _, a := range accessors {
		r := o.forest.FindAccessor(a)
		if r == o.Holder || !o.Includes(r) {
			continue
		}
		if alive.Holds(r) && !slices.Contains(refs, r) {
			refs = append(refs, r)
		}
	}
	return refs
}

// IncludesAlive reports whether a is the accessor of the holder or of one of its tokens, and
// whether that token is alive. It does not check that the token's ancestors are alive.
func (o *Ownership) IncludesAlive(a token.Accessor, now token.Instant) bool {
	r := o.forest.FindAccessor(a)
	return o.Includes(r) && o.forest.NewLiveness(now, 0).Holds(r)
}

// IncludesRemoved is Includes for a token that has left the forest. parent is "" for an orphan.
func (o *Ownership) IncludesRemoved(login token.Login, parent token.Accessor) bool {
	for id := range login.Entities {
		if slices.Contains(o.Entities, id) {
			return true
		}
	}
	return o.Includes(o.forest.FindAccessor(parent))
}
