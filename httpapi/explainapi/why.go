package explainapi

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// WhyPath is the route at which a holder asks about its own token, or about a descendant.
const WhyPath = "sys/grove/why"

// Write is the capability of a question about a PUT or POST, which needs create or update.
const Write = "write"

// NotAllowed replaces a reason that would tell a holder more about its rules than it may read.
const NotAllowed acl.Reason = "not_allowed"

// HolderAnswer is the data of a response at WhyPath.
type HolderAnswer struct {
	Allowed    bool       `json:"allowed"`
	Reason     acl.Reason `json:"reason"`
	Message    string     `json:"message"`
	Path       string     `json:"path"`
	Capability string     `json:"capability"`
	// Rules are the matching rules of those policies that the caller may read.
	Rules []acl.MatchedRule `json:"rules"`
}

var whyFields = engine.Fields{
	"path": engine.Text, "capability": engine.Text, "parameters": engine.Object, "wrap_ttl": engine.Seconds,
	"accessor": engine.Text,
}

var errNoDescendant = fsm.Errorf(fsm.NotFound, "no live descendant of your token has this accessor")

func (e *explainer) why(rq *request.Context) (*wire.Response, error) {
	if unknown := rq.IgnoredFields; len(unknown) > 0 {
		return nil, apierror.BadRequest("unknown field %.64q: want path, capability, parameters, wrap_ttl "+
			"or accessor", unknown[0])
	}
	capability := rq.Fields.Text("capability")
	isWrite := capability == Write
	if isWrite {
		capability = "update"
	}
	if err := policycheck.Validate(capability, rq.Fields.Text("path")); err != nil {
		return nil, err
	}
	n, path := askedNamespace(rq)
	if rt, _ := e.staticRoute(path); rt != nil && rt.Reach == request.OfCaller {
		n = rq.Namespace
	}
	if !rq.Namespace.Contains(n) {
		return wire.System(answerOutside(rq, n, capability)), nil
	}
	if err := rq.State.RequireUnlocked(n); err != nil {
		return nil, err
	}
	s, err := findHeldIn(rq, n)
	if err != nil {
		return nil, err
	}
	s.path = path
	if err := rq.Pacer().AwaitTurnFor(&s.policies); err != nil {
		return nil, err
	}
	var q *question
	rq.Inside(n, func() {
		if q = e.decide(rq, s, capability); isWrite {
			q = e.decideWrite(q)
		}
	})
	var answer *HolderAnswer
	q.atHome(func() { answer = q.answerHolder() })
	return wire.System(answer), nil
}

// decideWrite completes the question about an update. It never looks whether the object exists, so
// a write counts as allowed only if it is allowed in both cases.
func (e *explainer) decideWrite(update *question) *question {
	if update.route == nil || update.route.Exists == nil {
		return update
	}
	rq := update.rq
	warnings := rq.Warnings
	create := e.decide(rq, update.subject, "create")
	rq.Warnings = warnings // the second question repeats them
	switch {
	case update.answer.Allowed && !create.answer.Allowed:
		rq.Warn("the token may change an existing object at this path, but not create one")
		return create
	case create.answer.Allowed && !update.answer.Allowed:
		rq.Warn("the token may create an object at this path, but not change an existing one")
	}
	return update
}

// findHeld returns the caller, or the descendant that the request names.
func findHeld(rq *request.Context) (*subject, error) {
	t := inspectCaller(rq)
	accessor := token.Accessor(rq.Fields.Text("accessor"))
	if rq.Fields.Has("accessor") && (accessor == "" || accessor != rq.Caller.Accessor) {
		var err error
		if t, err = findDescendant(rq, accessor); err != nil {
			return nil, err
		}
	}
	return &subject{InspectedToken: t, policies: rq.Node.TokenPolicies(&t.Record), forHolder: true}, nil
}

// findDescendant needs a rule that names WhyPath, because no earlier route tells an ancestor what its
// descendant may do. A wildcard from before that route existed therefore does not grant it. The other
// logins of an entity are out of reach, because their policies may exceed the caller's.
func findDescendant(rq *request.Context, accessor token.Accessor) (*request.InspectedToken, error) {
	if accessor == "" {
		return nil, apierror.BadRequest("accessor is empty: leave it out to ask about your own token")
	}
	named := rq.Caller.HasPolicy(policy.Root) || rq.Scope().TokenACL(&rq.Caller, 0).Names(WhyPath)
	if !named || requireCapability(rq, "update", WhyPath, rq.Input.Data) != nil {
		return nil, apierror.New(http.StatusForbidden, "permission denied: a question about a descendant needs "+
			"update on "+WhyPath+", from a rule without a wildcard")
	}
	var held bool
	rq.Scope().View(func(v fsm.ScopeView) {
		held = rq.CallerView(v).Tokens().Holds(fsm.OwnTrees{Token: rq.Caller.Hash}, accessor, 0) // Inspect judges expiry
	})
	if !held {
		return nil, errNoDescendant
	}
	if err := requireCapability(rq, "read", request.OwnPrefix+"tokens/"+string(accessor), nil); err != nil {
		return nil, err
	}
	t, err := rq.Tokens().Inspect("", accessor)
	if t == nil && err == nil {
		err = errNoDescendant
	}
	return t, err
}

// disclosure tells which parts of an answer the holder can already read at another route.
type disclosure struct {
	limits bool // a lookup shows the inline rules, the ancestors and the addresses
	rules  bool // the resultant ACL shows what the rules grant, deny and require
}

func (q *question) disclosure() disclosure {
	rec := &q.subject.Record
	rights := q.rq.Scope().TokenACL(rec, 0)
	reads := func(path string) bool { return rights.Allowed(acl.Request{Op: acl.Read, Path: path}).Allowed }
	return disclosure{
		limits: rec.Hash != q.rq.Caller.Hash || reads("auth/token/lookup-self"),
		rules:  reads("sys/internal/ui/resultant-acl"),
	}
}

// shows reports whether the holder may learn a reason. A new reason stays hidden until it is listed.
func (d disclosure) shows(reason acl.Reason) bool {
	switch reason {
	case acl.RootPolicy, acl.Granted, Public, Locked, Budget, RateLimit, LeaseQuota, MaxDepth, RootOnly:
		return true // the response to the request itself tells the same
	case InlineRule, Ancestor:
		return d.limits
	case acl.NoRule, acl.DenyRule, acl.DenyWithoutValue, acl.MissingCapability, acl.WrongWrapping,
		acl.WrongParameters, MissingSudo, Conditional, OtherSpelling, WithheldGroup:
		return d.rules
	}
	return false
}

// answerHolder copies those parts of the answer that the holder may know.
func (q *question) answerHolder() *HolderAnswer {
	a, d := q.answer, q.disclosure()
	h := &HolderAnswer{
		Allowed: a.Allowed, Reason: a.Reason, Message: a.Sentence(), Path: a.Path, Capability: q.capability,
		Rules: q.readable(a.Rules),
	}
	if a.RefusedBy != nil {
		h.Rules = q.readable(a.RefusedBy.Rules)
	}
	switch {
	case !d.shows(a.Reason):
		h.Reason, h.Message = NotAllowed, sentences[NotAllowed]
		h.Rules = h.Rules[:0]
	case a.Reason == acl.RootPolicy && len(q.subject.policies.Rules) > 0:
		h.Message = "The inline rules of the token allow this request."
	case a.Reason == RateLimit: // a 429 does not name its quota
		h.Message = fmt.Sprintf("A rate limit admits no further request for %s.", q.rateWait)
	}
	conditional := slices.ContainsFunc(a.Rules, func(m acl.MatchedRule) bool { return m.Decides && m.Conditional })
	if d.rules && a.Allowed && conditional && len(q.asked.Input.Data) == 0 {
		q.rq.Warn("the rule restricts parameters or wrapping: ask again with those of your request")
	}
	if d.rules && !a.Allowed {
		warnOfScope(q.rq, &q.subject.policies)
	}
	if d.rules && !a.Allowed && len(q.subject.policies.WithheldNames) > 0 {
		q.rq.Warn("the token lacks the policies of some groups, because its login has not shown their passcode " +
			"or has not reported them: log in again")
	}
	if d.limits {
		q.subject.warnOfUntestedGates(q.rq)
	}
	return h
}

// readable returns the rules of those policies that the caller may read.
func (q *question) readable(rules []acl.MatchedRule) []acl.MatchedRule {
	return slices.DeleteFunc(append([]acl.MatchedRule{}, rules...), func(m acl.MatchedRule) bool {
		return q.subject.forHolder && !q.callerMay("read", "sys/policies/acl/"+m.Policy, nil)
	})
}

// hidesMount reports whether the answer must not depend on the mount of a path. A holder may know
// only the mounts in which its token has a right.
func (s *subject) hidesMount(rq *request.Context, path string) bool {
	if !s.forHolder {
		return false
	}
	mt := rq.Scope().MountOf(path + "/")
	return mt.Path != "" && !rq.Scope().TokenACL(&s.Record, 0).GrantsBelow(mt.Path)
}
