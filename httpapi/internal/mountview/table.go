package mountview

import (
	"net/http"
	"net/url"
	"sync"

	"github.com/gorilla/mux"

	"github.com/tokengrove/grove/httpapi/request"
)

// Table finds the routes that belong to no mounted engine.
type Table struct {
	routes   []request.Route     // set by patterns
	patterns func() []*mux.Route // of routes; compiled on first use
}

// NewTable returns the Table of the routes that all returns in matching order. It does not call all yet.
func NewTable(all func() []request.Route) *Table {
	t := new(Table)
	t.patterns = sync.OnceValue(func() (patterns []*mux.Route) {
		t.routes = all()
		router := mux.NewRouter()
		for i := range t.routes {
			patterns = append(patterns, router.Path("/"+t.routes[i].Path))
		}
		return patterns
	})
	return t
}

// Find returns the route of a path, or nil, and the variables of the path.
func (t *Table) Find(path string) (*request.Route, map[string]string) {
	r := &http.Request{URL: &url.URL{Path: "/" + path}}
	for i, pattern := range t.patterns() {
		if match := new(mux.RouteMatch); pattern.Match(r, match) {
			return &t.routes[i], match.Vars
		}
	}
	return nil, nil
}
