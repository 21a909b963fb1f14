package explainapi

import (
	"strings"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// RootOnly is the reason for a request that no policy can allow outside of the root namespace.
const RootOnly acl.Reason = "root_only"

func rootOnlyObstacle(q *question) *Refusal {
	ofTable := q.route != nil && q.asked.Mount == nil
	if q.rq.InRoot() || !(ofTable && q.route.Reach == request.RootOnly || q.isExternal()) {
		return nil
	}
	return &Refusal{Kind: RootOnly, Message: "this path is available only in the root namespace"}
}

// requireOwnNamespace refuses a question about a token of another namespace, whose rules start there.
func requireOwnNamespace(rq *request.Context, t *request.InspectedToken) error {
	home := t.Record.Namespace()
	if home == rq.Namespace.ID {
		return nil
	}
	return apierror.BadRequest("the token belongs to a namespace above %q: ask in its namespace, and put %s before "+
		"the path", rq.Namespace.Path, strings.TrimPrefix(rq.Namespace.Path, rq.PathOf(home)))
}

// warnOfNamespaceBelow says that the answer for a path in another namespace knows neither its mounts nor its routes.
func warnOfNamespaceBelow(rq *request.Context, s *subject, path string) {
	if n, _ := rq.State.Namespaces.Descend(rq.Namespace, path); n.ID != rq.Namespace.ID && !s.forHolder {
		rq.Warn("the path lies in the namespace %s, so this answer covers only the policies: "+
			"the route may also need sudo, or the root namespace", n.Path)
	}
}
