package request

import (
	"cmp"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Selection serves the requests that select tokens by a filter.
type Selection struct{ rq *Context }

// Selection returns the Selection of the request.
func (rq *Context) Selection() Selection { return Selection{rq} }

// Filter parses the field "filter" in the dialect that all servers know, so a list shows the tokens
// that a lock or revocation would select.
func (s Selection) Filter() (*filter.Filter, error) {
	f, err := s.parse(filter.Dialect.Parse)
	if err != nil || f.Empty() {
		return f, err
	}
	return s.Confine(f, filter.Parse)
}

// ListFilter is Filter for a request that only shows tokens. It also accepts conditions on their
// budgets and usage.
func (s Selection) ListFilter() (*filter.Filter, error) {
	f, err := s.parse(filter.Dialect.ParseForList)
	if err != nil {
		return nil, err
	}
	return s.Confine(f, filter.Current.ParseForList)
}

// Confine returns a filter that selects the matches of f among the tokens of the request's namespace,
// and resolves the names in f in that namespace. parse must be the function that has parsed f. In the
// root namespace, Confine returns f.
func (s Selection) Confine(f *filter.Filter, parse func(string) (*filter.Filter, error)) (*filter.Filter, error) {
	if s.rq.InRoot() {
		return f, nil
	}
	if err := s.CheckNamespaces(f); err != nil {
		return nil, err
	}
	f, err := parse(filter.Confine(s.rq.Namespace.ID, f.String()))
	if err != nil {
		return nil, apierror.BadRequest("%v, including the condition that selects the namespace", err)
	}
	return f, nil
}

func (s Selection) parse(parse func(filter.Dialect, string) (*filter.Filter, error)) (*filter.Filter, error) {
	rq := s.rq
	var dialect filter.Dialect
	rq.Scope().View(func(v fsm.ScopeView) { dialect = v.FilterDialect() })
	// The current dialect comes first, because only it bounds the work of parsing.
	f, err := parse(filter.Current, rq.Fields.Text("filter"))
	if err == nil {
		if err := cmp.Or(s.CheckNamespaces(f), s.checkOwners(f)); err != nil {
			return nil, err
		}
	}
	if err == nil && dialect != filter.Current {
		if differs := f.CheckOriginal(); differs != nil && rq.Op == acl.Update {
			return nil, apierror.BadRequest("invalid filter: until the upgrade of all servers is finished, %v", differs)
		} else if differs != nil {
			rq.Warn("until the upgrade of all servers is finished, %v", differs)
		}
		f, err = parse(dialect, f.String())
	}
	if err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	return f, nil
}

var namespaceFilterFeature = Feature{Name: "a condition on the namespace", Since: fsm.NamespaceVersion}

// CheckNamespaces refuses a condition on the namespace outside of the root namespace, and one with an unknown path.
// A misspelled path would select nothing, and its negation everything.
func (s Selection) CheckNamespaces(f *filter.Filter) error {
	rq := s.rq
	writesInRoot := rq.Op == acl.Update && rq.InRoot()
	if f.SkipsNamespaces() && writesInRoot && rq.State.Namespaces.Len() > 0 {
		rq.Warn(`names in a filter are those of the root namespace; for others, add a condition such as: and within == "red"`)
	}
	if !f.ReadsNamespace() {
		return nil
	}
	if !rq.InRoot() {
		return apierror.BadRequest("invalid filter: namespace, within and namespace_id are available only in the root "+
			"namespace; here a filter selects the tokens of %q, so omit the condition, and send the request to a child "+
			"to select its tokens", rq.Namespace.Path)
	}
	for _, c := range f.Conditions() {
		if path, ok := c.NamespacePath(); ok && rq.Names().FindNamespace(path) == nil {
			return apierror.BadRequest("invalid filter: there is no namespace %.128q; its path starts at the root namespace", c.Value)
		}
	}
	return namespaceFilterFeature.Check(rq.Node)
}

// Search returns a search of a frozen copy of the local replica, which delays no other request.
func (s Selection) Search() (*fsm.Search, error) {
	f, err := s.rq.Scope().Freeze()
	if err != nil {
		return nil, err
	}
	return f.Search(s.rq.State.Now), nil
}

// MatchesCaller reports whether a lock with the filter would suspend the caller.
func (s Selection) MatchesCaller(f *filter.Filter) (matches bool) {
	rq := s.rq
	rq.Scope().View(func(v fsm.ScopeView) {
		matches = fsm.AcrossNamespaces(v).Tokens().WouldLock(f, rq.Caller.Hash, rq.Auth.batch, rq.State.Now)
	})
	return matches
}
