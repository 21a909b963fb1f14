package explainapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/request"
)

// subject is the token that a question is about. A question about a list of policies uses a token
// record with only those policies, and perhaps an entity.
type subject struct {
	*request.InspectedToken
	policies request.TokenPolicies
	// forHolder reports that the caller may be unable to read the policies; see question.answerHolder.
	forHolder bool
	path      string // in question, which starts at the namespace of the request
	below     string // the path of that namespace below the token's, at which its rules start
}

// findSubject returns the subject of the request, if the caller may see it, all its policies
// and those of the ancestors that limit it.
func findSubject(rq *request.Context) (*subject, error) {
	t, err := findToken(rq)
	if err != nil {
		return nil, err
	}
	if err := requireOwnNamespace(rq, t); err != nil {
		return nil, err
	}
	s := &subject{InspectedToken: t, policies: rq.Node.TokenPolicies(&t.Record)}
	for _, ceiling := range slices.Concat(s.policies.Ceilings, s.policies.Withheld) {
		for _, name := range ceiling.Names {
			if err := requireCapability(rq, "read", "sys/policies/acl/"+name, nil); err != nil {
				return nil, err
			}
		}
	}
	for _, name := range s.policies.Names {
		if err := requireCapability(rq, "read", "sys/policies/acl/"+name, nil); err != nil {
			return nil, err
		}
		if !s.policies.Exists(name) {
			rq.Warn("policy %q does not exist, and grants nothing", name)
		}
	}
	warnOfWithheldPolicies(rq, &s.policies)
	s.warnOfUntestedGates(rq)
	return s, nil
}

// warnOfUntestedGates names the conditions that an explanation assumes to hold.
func (s *subject) warnOfUntestedGates(rq *request.Context) {
	if cidrs := s.Record.BoundCIDRs; len(cidrs) > 0 {
		rq.Warn("the token works only from %s", strings.Join(cidrs, ", "))
	}
	c := s.Record.Constraints.Unpack()
	if !c.Binding.IsZero() {
		rq.Warn("the token works only with a client certificate whose public key has the SHA-256 %s", c.Binding.Key)
	}
	if len(c.Audience) > 0 {
		rq.Warn("other services accept the token only for the audience %s", strings.Join(c.Audience, ", "))
	}
}

func inspectCaller(rq *request.Context) *request.InspectedToken {
	return &request.InspectedToken{
		Record: rq.Caller, Status: rq.Auth.Status, BatchParent: rq.BatchTokens().ParentOfCaller(),
	}
}

func findToken(rq *request.Context) (*request.InspectedToken, error) {
	sent := slices.DeleteFunc([]string{"policies", "accessor", "token"}, func(name string) bool {
		return !rq.Fields.Has(name)
	})
	switch {
	case rq.Fields.Has("entity_id") && !slices.Equal(sent, []string{"policies"}):
		return nil, apierror.BadRequest("entity_id needs policies, and neither accessor nor token")
	case len(sent) == 0:
		return inspectCaller(rq), nil
	case len(sent) > 1:
		return nil, apierror.BadRequest("send only one of policies, accessor and token")
	case sent[0] == "accessor":
		return lookUpToken(rq, "auth/token/lookup-accessor", "accessor")
	case sent[0] == "token":
		return lookUpToken(rq, "auth/token/lookup", "token")
	}
	t := &request.InspectedToken{Record: token.Record{Policies: engine.ParsePolicies(rq.Fields.Strings("policies"))}}
	if t.Record.Path = rq.Key(""); t.Record.HasPolicy(policy.Root) {
		if err := rq.RequireRoot("the policy root"); err != nil {
			return nil, err
		}
	}
	if rq.Fields.Has("entity_id") {
		return t, addEntity(rq, t, rq.Fields.Text("entity_id"))
	}
	return t, nil
}

// addEntity makes t a token of an entity, if the caller may read that entity.
func addEntity(rq *request.Context, t *request.InspectedToken, id string) error {
	if _, ok := identity.ParseID(id); !ok {
		return apierror.BadRequest("entity_id %.64q: want the ID of an entity, in lower case", id)
	}
	if err := requireCapability(rq, "read", "identity/entity/id/"+id, nil); err != nil {
		return err
	}
	t.Record.Login.Proof = rq.Scope().AssumedProof()
	var stored bool
	rq.Scope().View(func(v fsm.ScopeView) {
		_, stored = v.Identities().OfToken(id)
		t.Record.Login.Entity, t.Status.Entity = id, v.Identities().Standing(id)
	})
	if !stored && !rq.InRoot() { // the ID may be that of another namespace
		return apierror.BadRequest("entity_id: no entity has the ID %s", id)
	} else if !stored {
		rq.Warn("no entity has the ID %s", id)
	}
	return nil
}

// lookUpToken finds the token in a field, if the caller could send that field to path.
func lookUpToken(rq *request.Context, path, field string) (*request.InspectedToken, error) {
	if err := requireCapability(rq, "update", path, map[string]any{field: rq.Fields.Text(field)}); err != nil {
		return nil, err
	}
	t, err := rq.Tokens().Inspect(token.ID(rq.Fields.Text("token")), token.Accessor(rq.Fields.Text("accessor")))
	if err == nil && t == nil {
		err = apierror.BadRequest("invalid %s: the token has ended, or never existed", field)
	}
	return t, err
}

func requireCapability(rq *request.Context, capability, path string, data map[string]any) error {
	path, anyCase := mountview.PolicyPath(rq, path)
	if rq.Scope().TokenACL(&rq.Caller, anyCase).
		Allowed(acl.Request{Op: operations[capability], Path: path, Data: data, Bounded: !rq.InRoot()}).Allowed {
		return nil
	}
	return apierror.New(http.StatusForbidden,
		fmt.Sprintf("the explanation needs the capability %s on %s", capability, path))
}
