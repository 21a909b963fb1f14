package sysapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxCheckedText bounds the text that a token without rights on policies may have checked.
const maxCheckedText = 128 << 10

// policyCheckRoute locates the problems of a text without storing it.
func policyCheckRoute() request.Route {
	check := func(rq *request.Context) (*wire.Response, error) {
		text, api := rq.Fields.Text("policy"), rq.Scope().LintAPI()
		if !rq.Scope().TokenACL(&rq.Caller, 0).GrantsBelow("sys/policies/acl/") {
			if api = rq.Scope().VisibleLintAPI(&rq.Caller); len(text) > maxCheckedText {
				return nil, apierror.BadRequest(
					"field policy: at most %d bytes are allowed without a right on policies", maxCheckedText)
			}
		}
		if err := rq.Pacer().AwaitTurnToParse(len(text)); err != nil {
			return nil, err
		}
		problems := append([]acl.Diagnostic{}, acl.Diagnose(api, text)...)
		return wire.System(map[string]any{"problems": problems}), nil
	}
	return request.Route{Path: "sys/grove/policy-check", Entrance: request.ByToken, Ops: request.Ops{
		acl.Update: request.Query(engine.Fields{"policy": engine.Text}, check),
	}}
}

// adviseOfMissedSecrets warns of the policies whose denies miss the secrets of the KV mounts below a
// prefix. It follows a change of these mounts, and names only policies that the caller may read.
func adviseOfMissedSecrets(rq *request.Context, prefix string) {
	if rq.Node.WaitIndex(rq.Ctx, rq.Outcome.Index) != nil {
		return
	}
	all := rq.Scope().Policies()
	names, rights := acl.PoliciesMissingSecrets(rq.Scope().LintAPI(), all, prefix), rq.Scope().TokenACL(&rq.Caller, 0)
	for i, name := range names {
		names[i] = "one that you may not read"
		if rights.Allowed(acl.Request{Op: acl.Read, Path: "sys/policies/acl/" + name}).Allowed {
			names[i] = request.QuoteName(name)
		}
	}
	if len(names) > 0 {
		rq.Advise("A deny in these policies misses its secrets, because their KV version has other paths: %s. "+
			"Write each policy again to see its warnings", request.ListNames(names))
	}
}
