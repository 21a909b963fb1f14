package sysapi

import (
	"encoding/base64"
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
	var names []string
	rq.Node.Store.View(func(m *fsm.Machine) { names = append(m.Rules().PolicyNames(), policy.Root) })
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
	rq.Node.Store.View(func(m *fsm.Machine) { p, ok = m.Rules().Policy(name) })
	if !ok {
		return p, apierror.ErrNotFound
	}
	return p, nil
}

// showPolicy returns the data of a policy, with its text in the given field.
func showPolicy(rq *request.Context, p *policy.Policy, textField string) map[string]any {
	data := map[string]any{"name": p.Name, textField: p.Text}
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

func writePolicy(rq *request.Context) (*wire.Response, error) {
	return putPolicy(rq, rq.Fields.Text("policy"))
}

// writeOldPolicy also accepts the deprecated field "rules".
func writeOldPolicy(rq *request.Context) (*wire.Response, error) {
	text := rq.Fields.Text("policy")
	if text == "" {
		text = rq.Fields.Text("rules")
		rq.Warn("'rules' is deprecated, please use 'policy' instead")
	}
	return putPolicy(rq, text)
}

func putPolicy(rq *request.Context, text string) (*wire.Response, error) {
	name := policyName(rq)
	if name != rq.Fields.Text("name") {
		rq.Warn("policy name was converted to %s", name)
	}
	if text == "" {
		return nil, apierror.BadRequest("'policy' parameter not supplied or empty")
	}
	if b, err := base64.StdEncoding.DecodeString(text); err == nil {
		text = string(b)
	}
	p, err := acl.Parse(name, text)
	switch {
	case err != nil:
		return nil, apierror.BadRequest("failed to parse policy: %v", err)
	case slices.Contains(request.UnassignablePolicies, name):
		return nil, apierror.BadRequest("cannot update %q policy", name)
	case len(name) > request.MaxNameBytes:
		return nil, apierror.BadRequest("field name: at most %d bytes are allowed", request.MaxNameBytes)
	}
	if err := activateTemplates(rq, &p); err != nil {
		return nil, err
	}
	warnings, err := acl.Review(rq.Node.LintAPI(), &p)
	if err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	rq.Outcome.Warnings = append(rq.Outcome.Warnings, warnings...)
	grantSnapshotRead(rq, &p)
	old, _ := findPolicy(rq) // a missing policy has no templates
	_, err = rq.Propose(&fsm.PutPolicy{Caller: rq.CommandCaller(), Policy: p})
	if advice := acl.RootAdvice(&p); err == nil && advice != "" {
		rq.Advise("%s", advice)
	}
	if err == nil && old.HasInactiveTemplates() && p.Templates != nil {
		rq.Advise("The templates of policy %s matched nothing until now, and apply from now on",
			request.QuoteName(name))
	}
	return nil, err
}

func deletePolicy(rq *request.Context) (*wire.Response, error) {
	name := policyName(rq)
	if slices.Contains(request.UnassignablePolicies, name) {
		return nil, apierror.BadRequest("cannot delete %q policy", name)
	}
	existed := len(rq.MissingPolicies([]string{name})) == 0
	if !existed && !rq.State.BarrierPassed {
		return nil, apierror.ErrStale
	}
	r, err := rq.Propose(&fsm.DeletePolicy{Caller: rq.CommandCaller(), Name: name})
	if err == nil && existed && rq.Node.Store.WaitIndex(rq.Ctx, r.Index) == nil {
		adviseOfPolicyUsage(rq, name)
	}
	return nil, err
}
