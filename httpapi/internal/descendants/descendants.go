// Package descendants names the sources of credentials, and finds what descends from them.
//
// Contract: a search reads every credential of a frozen copy. It delays no other request, but is too costly
// for routes that any holder may call.
package descendants

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// Find answers a query on the present state. The caller sets only its source and its visitors.
func Find(rq *request.Context, q fsm.DescendantQuery) (*fsm.Descendants, error) {
	q.Now = rq.State.Now
	return FindAt(rq.Scope(), q)
}

// FindAt is Find without a request.
func FindAt(s request.ScopeReader, q fsm.DescendantQuery) (*fsm.Descendants, error) {
	state, err := s.Freeze()
	if err != nil {
		return nil, err
	}
	q.Layouts, q.TracedTypes = s.Engines.Layouts, []string{"approle", "cert"}
	return state.Descendants(q), nil
}

// OfMethod returns the source for the login method that is or was at a path, such as "github" or "auth/github/".
func OfMethod(rq *request.Context, path string) token.Source {
	s := token.Source{Method: "auth/" + strings.TrimPrefix(strings.Trim(path, "/"), "auth/")}
	rq.Scope().View(func(v fsm.ScopeView) {
		mt, _ := v.MountTable().Get(s.Method + "/")
		s.Mount = mt.UUID
	})
	return s
}

// OfOwner returns the source for the entity with an ID, which may be deleted, and for those merged into it.
func OfOwner(rq *request.Context, id string) token.Source { return OfOwnerIn(rq.Scope(), id) }

// OfOwnerIn is OfOwner for the entities of a scope.
func OfOwnerIn(scope request.ScopeReader, id string) token.Source {
	s := token.Source{Owners: []string{id}}
	scope.View(func(v fsm.ScopeView) {
		if e, stored := v.Identities().OfToken(id); stored {
			s.Owners = append([]string{e.ID.String()}, e.Merged.Strings()...)
		}
	})
	return s
}
