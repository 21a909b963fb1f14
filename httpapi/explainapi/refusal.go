package explainapi

import (
	"cmp"
	"strings"
	"time"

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
	public     bool          // the route checks no policy for its path
	answer     *Answer       // as far as the subject's own policies decide it
	refusal    *Refusal      // of Permitted or CountRate
	rateWait   time.Duration // until an exhausted rate limit admits the request
}

// reason returns the reason of an answer that r refuses.
func (r *Refusal) reason() acl.Reason {
	if r.Kind == entityKind || r.Kind == lockKind {
		return Locked
	}
	return r.Kind
}

// The kinds of refusal whose reason is Locked.
const (
	entityKind acl.Reason = "entity"
	lockKind   acl.Reason = "lock"
)

// firstRefusal runs the gates, and then the checks that a creation meets in its handler and in
// Apply. It returns nil if the request would succeed, or if the subject's own policies refuse it. It
// neither charges nor counts anything.
func (q *question) firstRefusal() *Refusal {
	if r := rootOnlyObstacle(q); r != nil {
		return r
	}
	a, status := q.admission(), &q.subject.Status
	switch gate, err := a.Pass(); gate {
	case request.NoGate:
		return cmp.Or(depthObstacle(q), leaseQuotaObstacle(q), fullBudgetObstacle(q))
	case request.PolicyGate, request.RateGate:
		return q.refusal
	case request.EntityGate:
		return &Refusal{Kind: entityKind, Message: status.Explain()}
	case request.LockGate:
		return &Refusal{Kind: lockKind, Name: status.Locks[0].Name, Message: status.Explain()}
	case request.ClockGate:
		return &Refusal{Kind: acl.Reason(gate.String()), Message: err.Error()}
	case request.BudgetGate:
		return &Refusal{Kind: Budget, Name: a.ShortBudget().ID.String(), Message: err.Error()}
	default:
		return &Refusal{Kind: acl.Reason(gate.String()), Message: "the token is not valid for this request"}
	}
}

// admission returns the terms on which the request would pass the gates. The address and the
// certificate of its client are unknown.
func (q *question) admission() request.Admission {
	asked := q.asked
	if q.ignoresToken() {
		asked.Caller = token.Record{}
		return asked.Gatekeeper().StrangerAdmission(q)
	}
	asked.Auth.Status, asked.Auth.InDoubt, asked.Input.Token = q.subject.Status, q.subject.InDoubt, q.rq.Input.Token
	if q.rq.Fields.Has("token") {
		asked.Input.Token = token.ID(q.rq.Fields.Text("token"))
	}
	asked.State.BarrierPassed = true // the pipeline would pass one before it refuses
	a := asked.Gatekeeper().CallerAdmission(q.route)
	a.Permission, a.Rate = q, q
	a.Waived |= request.SetOf(request.AddressGate, request.BindingGate)
	return a
}

// ignoresToken reports whether the route admits a request whatever its token is.
func (q *question) ignoresToken() bool {
	rt := q.route
	return rt != nil &&
		(!rt.Entrance.HasCaller() && !rt.Entrance.TakesOptionalToken() || rt.Path == request.OAuthTokenPath)
}

// Permitted implements request.Permission.
func (q *question) Permitted() bool {
	if !q.answer.Allowed {
		if q.subject.forHolder && !q.route.Enters(request.ByToken) {
			q.refusal = inlineRuleObstacle(q) // a holder can read these rules, and its creator can change them
		}
		return false
	}
	q.refusal = cmp.Or(inlineRuleObstacle(q), withheldGroupObstacle(q), loginDenyObstacle(q), ancestorObstacle(q), metadataObstacle(q))
	return q.refusal == nil
}

// isExternal reports whether a gateway decides the request.
func (q *question) isExternal() bool {
	return q.route == nil && strings.HasPrefix(q.asked.Path, acl.ExternalPrefix)
}
