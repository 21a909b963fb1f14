package request

import (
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
func (s Selection) Filter() (*filter.Filter, error) { return s.parse(filter.Dialect.Parse) }

// ListFilter is Filter for a request that only shows tokens. It also accepts their counts.
func (s Selection) ListFilter() (*filter.Filter, error) { return s.parse(filter.Dialect.ParseForList) }

func (s Selection) parse(parse func(filter.Dialect, string) (*filter.Filter, error)) (*filter.Filter, error) {
	rq := s.rq
	var dialect filter.Dialect
	rq.Scope().View(func(v fsm.ScopeView) { dialect = v.FilterDialect() })
	// The current dialect comes first, because only it bounds the work of parsing.
	f, err := parse(filter.Current, rq.Fields.Text("filter"))
	if err == nil {
		if err := s.checkOwners(f); err != nil {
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
		matches = v.Tokens().WouldLock(f, rq.Caller.Hash, rq.Auth.batch, rq.State.Now)
	})
	return matches
}
