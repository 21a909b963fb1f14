package explainapi

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/namespace"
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
		"the path", rq.Namespace.Path, strings.TrimPrefix(rq.Namespace.Path, rq.Names().PathOf(home)))
}

// warnOfNamespaceBelow says that the answer for a path in another namespace knows neither its mounts nor its routes.
func warnOfNamespaceBelow(rq *request.Context, s *subject, path string) {
	if n, _ := rq.State.Namespaces.Descend(rq.Namespace, path); n.ID != rq.Namespace.ID && !s.forHolder {
		rq.Warn("the path lies in the namespace %s, so this answer covers only the policies: "+
			"the route may also need sudo, or the root namespace", n.Path)
	}
}

// OtherNamespace is the reason for a request that is neither in the namespace of its token nor below it.
const OtherNamespace acl.Reason = "other_namespace"

// askedNamespace returns the namespace and the path of a holder's question. The request itself is served in the
// holder's namespace. The path may lead further down than the address.
func askedNamespace(rq *request.Context) (*namespace.Namespace, string) {
	n, path := rq.Input.Namespace, rq.Fields.Text("path")
	if below, rest := rq.State.Namespaces.Descend(n, path); rest != "" && rq.Namespace.Contains(below) {
		return below, rest
	}
	return n, path
}

// answerOutside answers a question about n, which the caller does not reach.
func answerOutside(rq *request.Context, n *namespace.Namespace, capability string) *HolderAnswer {
	addressed := "the root namespace"
	if n.ID != namespace.Root {
		addressed = n.Path
	}
	return &HolderAnswer{
		Reason: OtherNamespace, Path: rq.Fields.Text("path"), Capability: capability, Rules: []acl.MatchedRule{},
		Message: fmt.Sprintf("The token works only in the namespace %s and below it, but the request goes to %s. "+
			"Use -namespace=%s, VAULT_NAMESPACE or the header X-Vault-Namespace.",
			rq.Namespace.Path, addressed, strings.TrimSuffix(rq.Namespace.Path, "/")),
	}
}

// findHeldIn is findHeld for a question about n. A descendant may belong to n, or to the namespace of the caller.
func findHeldIn(rq *request.Context, n *namespace.Namespace) (s *subject, err error) {
	rq.Inside(n, func() { s, err = findHeld(rq) })
	if err != nil && n.ID != rq.Namespace.ID {
		s, err = findHeld(rq)
	}
	if err != nil {
		return nil, err
	}
	home := s.home(rq)
	if home == nil || !home.Contains(n) {
		return nil, errNoDescendant
	}
	s.below = n.Path[len(home.Path):]
	return s, nil
}

// aclRequest returns the request in question as the rules of the subject see it.
func (q *question) aclRequest() acl.Request {
	r := q.asked.ACLRequest(q.route)
	r.Path = q.subject.below + r.Path
	return r
}

// anyCase returns the first segment of the path in aclRequest whose letter case does not matter, or 0.
func (q *question) anyCase() int {
	if from := q.asked.Auth.CaseInsensitiveFrom; from > 0 {
		return from + strings.Count(q.subject.below, "/")
	}
	return 0
}

// atHome runs read in the namespace of the subject, which has its policies and its ancestors.
func (q *question) atHome(read func()) { q.rq.Inside(q.subject.home(q.rq), read) }

func (s *subject) home(rq *request.Context) *namespace.Namespace {
	if s.forHolder {
		return rq.State.Namespaces.Get(s.Record.Namespace())
	}
	return rq.Namespace
}

// callerMay reports whether the caller has a capability in the namespace of the subject.
func (q *question) callerMay(capability, path string, data map[string]any) (may bool) {
	q.atHome(func() { may = requireCapability(q.rq, capability, path, data) == nil })
	return may
}
