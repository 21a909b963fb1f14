package explainapi

import (
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// Refusal names what refuses a request, if the policies of the token are not the cause.
type Refusal struct {
	Kind acl.Reason `json:"kind"`
	// Name is the lock, the quota or the inline rule.
	Name string `json:"name,omitempty"`
	// Accessor is the token that has passed the limit down, if it is still an ancestor and the caller
	// may look it up.
	Accessor token.Accessor `json:"accessor,omitempty"`
	Message  string         `json:"message"`
	// Policies are those of an ancestor, and Rules are their rules that match the path.
	Policies []string          `json:"policies,omitempty"`
	Rules    []acl.MatchedRule `json:"rules,omitempty"`
}

// question is the request that an explanation is about.
type question struct {
	rq         *request.Context // the request for the explanation
	asked      *request.Context // the request in question, as the pipeline would authorize it
	route      *request.Route   // of asked; may be nil
	capability string
	subject    *subject
	public     bool // the route checks no policy for its path
}

// obstacles lists all that can refuse a request that the token's policies allow, in the order of the
// pipeline. Each returns nil if it has no objection, and neither charges nor counts anything.
var obstacles = []func(*question) *Refusal{
	inlineRuleObstacle,
	ancestorObstacle,
	rateLimitObstacle,
	depthObstacle,
	leaseQuotaObstacle,
	budgetObstacle,
}

// firstObstacle returns the first refusal of obstacles, or nil.
func (q *question) firstObstacle() *Refusal {
	for _, obstacle := range obstacles {
		if r := obstacle(q); r != nil {
			return r
		}
	}
	return nil
}

// isExternal reports whether a gateway decides the request.
func (q *question) isExternal() bool {
	return q.route == nil && strings.HasPrefix(q.asked.Path, acl.ExternalPrefix)
}

// lockRefusal names the first lock of a suspended token, or the standing of its entity.
func (q *question) lockRefusal() *Refusal {
	status := &q.subject.Status
	if status.Entity != identity.Active || len(status.Locks) == 0 {
		return &Refusal{Kind: "entity", Message: status.Explain()}
	}
	name := status.Locks[0].Name
	return &Refusal{Kind: "lock", Name: name, Message: status.Explain()}
}
