package sysapi

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	policyFields = engine.Fields{
		"policy": engine.Text, allowSlashesField: engine.Boolean, allowWildcardsField: engine.Boolean,
	}
	oldPolicyFields = policyFields.With(engine.Fields{"rules": engine.Text})
)

func policyNames(rq *request.Context) []string {
	names := []string{policy.Root}
	for _, p := range rq.Scope().Policies() {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return names
}

// policyName is the policy that the path names.
func policyName(rq *request.Context) string {
	return strings.ToLower(strings.TrimSpace(rq.Fields.Text("name")))
}

func listPolicies(rq *request.Context) (*wire.Response, error) {
	warnOfInactiveTemplates(rq)
	adviseOfMissedSecrets(rq, "")
	return wire.List(policyNames(rq), "system")
}

func listOldPolicies(rq *request.Context) (*wire.Response, error) {
	warnOfInactiveTemplates(rq)
	adviseOfMissedSecrets(rq, "")
	names := policyNames(rq)
	return wire.LegacySystem(map[string]any{"keys": names, "policies": names}), nil
}

func findPolicy(rq *request.Context) (policy.Policy, error) {
	name := policyName(rq)
	switch name {
	case policy.Root:
		return policy.Policy{Name: name}, nil
	case policy.Wrapping:
		return acl.WrappingPolicy(), nil
	}
	var p policy.Policy
	var ok bool
	rq.Scope().View(func(v fsm.ScopeView) { p, ok = v.Rules().LivePolicy(name, rq.State.Now) })
	if !ok {
		return p, apierror.ErrNotFound
	}
	return p, nil
}

// showPolicy returns the data of a policy, with its text in the given field.
func showPolicy(rq *request.Context, p *policy.Policy, textField string) map[string]any {
	data := map[string]any{"name": p.Name, textField: p.Text, "version": p.Version(), "cas_required": p.CASRequired}
	if p.Expiration != 0 {
		data["expiration"] = rq.Clock().Time(p.Expiration)
	}
	if p.Templates != nil && p.Templates.AllowSlashes {
		data[allowSlashesField] = true
	}
	if p.HasInactiveTemplates() {
		data["inactive_templates"] = true
		rq.Warn("%s", acl.InactiveTemplatesWarning(p.Name))
	}
	return data
}

func readPolicy(rq *request.Context, p policy.Policy) (*wire.Response, error) {
	return wire.System(showPolicy(rq, &p, "policy")), nil
}

func readOldPolicy(rq *request.Context, p policy.Policy) (*wire.Response, error) {
	return wire.LegacySystem(showPolicy(rq, &p, "rules")), nil
}

func deletePolicy(rq *request.Context) (*wire.Response, error) {
	name := policyName(rq)
	if slices.Contains(request.UnassignablePolicies, name) {
		return nil, apierror.BadRequest("cannot delete %q policy", name)
	}
	existed := len(rq.Scope().MissingPolicies([]string{name}, rq.State.Now)) == 0
	if !existed && !rq.State.BarrierPassed {
		return nil, apierror.ErrStale
	}
	r, err := rq.Propose(&fsm.DeletePolicy{Caller: rq.CommandCaller(), Name: name})
	if err == nil && existed && rq.Node.WaitIndex(rq.Ctx, r.Index) == nil {
		adviseOfPolicyUsage(rq, name)
	}
	return nil, err
}
