package namespaceapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// warnOfReachingPolicies names the policies whose patterns, such as "*" or "+/kv/*", grant something in a new
// child, or whose templates do so for some identity. It leaves out the namespaces above that of the caller.
func warnOfReachingPolicies(rq *request.Context, child string) error {
	table := rq.State.Namespaces
	for n := rq.Namespace; n != nil && table.Reaches(rq.Caller.Namespace(), n.ID); n = table.Get(n.Parent) {
		holder := token.Record{Path: n.ID.Key(request.TokenMount)}
		var all, reaching []string
		rq.Scope().View(func(v fsm.ScopeView) { all = rq.CallerView(v).HomeOf(&holder).Rules().PolicyNames() })
		for _, name := range all {
			if err := rq.Pacer().Pace(); err != nil {
				return err
			}
			if holder.Policies = []string{name}; rq.Scope().TokenACL(&holder, 0).MayGrantBelow(child + "/") {
				reaching = append(reaching, request.QuoteName(name))
			}
		}
		if where := "the root namespace"; len(reaching) > 0 {
			if n.Path != "" {
				where = "the namespace " + n.Path
			}
			rq.Warn("these policies of %s grant access in the new namespace: %s", where, request.ListNames(reaching))
		}
	}
	return nil
}
