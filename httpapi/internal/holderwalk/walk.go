// Package holderwalk visits all that can have policies: groups, entities, token roles, the roles and
// users of login methods, offers, and live service tokens. Tickets have no rights, and are left out.
//
// Contract: a walk reads immutable copies of the state, so it takes no lock. It evaluates no policy. The
// order of Page is the same on all replicas, so any node can continue at a Position. A holder that
// exists during all pages is on exactly one of them.
package holderwalk

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Kinds lists the kinds of holders in the order of a walk.
var Kinds = []string{
	wire.HolderGroup, wire.HolderEntity, wire.HolderTokenRole, wire.HolderLoginRole, wire.HolderOffer, wire.HolderToken,
}

// Scope is a namespace of a walk.
type Scope struct {
	*namespace.Namespace
	Reader request.ScopeReader
	State  fsm.FrozenScope
	Offers []fsm.Offer // sorted by name
}

// Holder is one step of a walk. It has the one pointer that belongs to its kind.
type Holder struct {
	Kind     string
	Home     *Scope
	ID, Name string // as in wire.AccessHolder, but empty for a token

	Group  *identity.Group
	Entity *identity.Entity
	Role   *role.Role
	Entry  *Entry
	Offer  *fsm.Offer
	Token  *token.Record
}

// Position is the place of a holder in a walk. It stays valid after the end of that holder.
type Position struct {
	Kind  int // index in Kinds
	Depth int // index in Walk.Scopes
	Key   string
	Token forest.Position
}

// Walk visits the holders of a namespace, and of those on the way down to another one.
type Walk struct {
	Scopes []*Scope // from the top

	engines *request.Engines
	now     token.Instant
	ordered bool
	steps   int      // left
	at      Position // of the last visited holder
	visit   func(*Holder) (more bool)
}

// New returns a walk from the namespace of the request down to last, which is that namespace or lies below it.
func New(rq *request.Context, last *namespace.Namespace) (*Walk, error) {
	w := &Walk{engines: &rq.Node.Engines, now: rq.State.Now}
	for n := last; n != nil; n = rq.State.Namespaces.Get(n.Parent) {
		s := &Scope{Namespace: n}
		rq.Inside(n, func() { s.Reader = rq.Scope() })
		var err error
		if s.State, err = s.Reader.Freeze(); err != nil {
			return nil, err
		}
		s.Reader.View(func(v fsm.ScopeView) {
			for _, name := range v.Offers().Names() {
				offer, _ := v.Offers().Get(name)
				s.Offers = append(s.Offers, offer)
			}
		})
		w.Scopes = slices.Insert(w.Scopes, 0, s)
		if n.ID == rq.Namespace.ID {
			return w, nil
		}
	}
	return nil, request.ErrNoNamespace
}

// All visits the holders kind by kind, and reports whether the steps were enough for all of them. Within a
// kind, the order differs between replicas.
func (w *Walk) All(steps int, visit func(*Holder)) (complete bool) {
	w.steps = steps
	w.visit = func(h *Holder) bool {
		visit(h)
		return true
	}
	return w.run(Kinds)
}

// Stop ends the walk after the present holder, as if its steps were spent.
func (w *Walk) Stop() { w.steps = 0 }

// Page visits the holders of some kinds that follow a position, until the steps are spent or visit returns
// false. The zero Position precedes all holders. Page returns the position for the next page, or nil.
func (w *Walk) Page(kinds []string, after Position, steps int, visit func(*Holder) (more bool)) *Position {
	w.ordered, w.at, w.steps, w.visit = true, after, steps, visit
	if w.run(kinds) {
		return nil
	}
	return &w.at
}

func (w *Walk) run(kinds []string) (complete bool) {
	for i, kind := range Kinds {
		if i < w.at.Kind || !slices.Contains(kinds, kind) {
			continue
		}
		if kind == wire.HolderToken && w.ordered {
			return w.tokensInOrder(i)
		}
		for depth, s := range w.Scopes {
			for key, h := range w.holdersOf(kind, s) {
				at := Position{Kind: i, Depth: depth, Key: key}
				if w.ordered && !at.follows(&w.at) {
					continue
				}
				h.Kind, h.Home = kind, s
				if !w.step(at, &h) {
					return false
				}
			}
		}
	}
	return true
}

func (p *Position) follows(q *Position) bool {
	return cmp.Or(cmp.Compare(p.Kind, q.Kind), cmp.Compare(p.Depth, q.Depth), strings.Compare(p.Key, q.Key)) > 0
}

// bytesPerStep is the size of a stored entry that counts as one more step, because it must be decoded.
const bytesPerStep = 16

func (w *Walk) step(at Position, h *Holder) (more bool) {
	w.at = at
	w.steps--
	if h.Entry != nil {
		w.steps -= len(h.Entry.value) / bytesPerStep
	}
	isTicket := h.Token != nil && h.Token.IsTicket()
	return (isTicket || w.visit(h)) && w.steps > 0
}

// holdersOf yields the holders of one kind with their keys. The keys of an ordered walk ascend.
func (w *Walk) holdersOf(kind string, s *Scope) func(yield func(key string, h Holder) bool) {
	return func(yield func(string, Holder) bool) {
		switch kind {
		case wire.HolderGroup:
			s.State.Identities().Groups(func(g *identity.Group) bool {
				id := g.ID.String()
				return yield(id, Holder{ID: id, Name: g.Name, Group: g})
			})
		case wire.HolderEntity:
			entities := s.State.Identities().Entities
			if w.ordered {
				entities = s.State.Identities().SortedEntities
			}
			entities(func(e identity.Entity) bool {
				id := e.ID.String()
				return yield(id, Holder{ID: id, Name: e.Name, Entity: &e})
			})
		case wire.HolderTokenRole:
			s.State.Roles(func(name string, r role.Role) bool {
				return yield(name, Holder{ID: "auth/token/roles/" + name, Name: name, Role: &r})
			})
		case wire.HolderLoginRole:
			w.loginRoles(s, yield)
		case wire.HolderOffer:
			for _, o := range s.Offers {
				if !yield(o.Name, Holder{ID: wire.OffersPath + o.Name, Name: o.Name, Offer: &o}) {
					return
				}
			}
		case wire.HolderToken:
			s.State.TokensWithLogin(w.now, func(token.Login) bool { return true })(func(rec token.Record) bool {
				return yield("", Holder{Token: &rec})
			})
		}
	}
}

func (w *Walk) loginRoles(s *Scope, yield func(string, Holder) bool) {
	for mt, stored := range s.State.Mounts {
		kind := w.engines.Of(&mt)
		if kind == nil {
			continue
		}
		for _, prefix := range slices.Sorted(slices.Values(engine.PolicyEntries(kind.Method))) {
			object, more := storedObject(kind.Method, prefix), true
			stored.Walk(prefix, func(key string, e storage.Entry) bool {
				entry := &Entry{Mount: &mt, Key: key, value: e.Value, restricts: object.Restricts}
				name := key[len(prefix):]
				more = yield(mt.Path+key, Holder{ID: mt.Path + object.APIPath() + name, Name: cmp.Or(name, key), Entry: entry})
				return more
			})
			if !more {
				return
			}
		}
	}
}

// tokensInOrder visits the tokens of all scopes by their age. One scan finds as many as there are steps.
func (w *Walk) tokensInOrder(kind int) (complete bool) {
	q := forest.Query{Sort: filter.Created, Limit: w.steps}
	if w.at.Kind == kind {
		q.After = new(w.at.Token)
	}
	search := w.Scopes[0].State.Search(w.now)
	tokens, _, _ := search.View.List(q, search.Env) // only a filter's conditions can fail
	for _, t := range tokens {
		at, home := Position{Kind: kind, Token: t.Position}, namespace.Of(search.View.Path(t.Ref))
		depth := slices.IndexFunc(w.Scopes, func(s *Scope) bool { return s.ID == home })
		if depth < 0 {
			w.at = at
			continue
		}
		if !w.step(at, &Holder{Kind: wire.HolderToken, Home: w.Scopes[depth], Token: new(search.View.Record(t.Ref))}) {
			return false
		}
	}
	return len(tokens) < q.Limit
}
