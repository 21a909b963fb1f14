package sysapi

import (
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxCheckedText bounds the text that a token without rights on policies may have checked.
const maxCheckedText = 128 << 10

// policyCheckRoute locates the problems of a text without storing it. Tokens with a right on policies
// share one processor for that, and all others another.
func policyCheckRoute() request.Route {
	authors, others := make(chan struct{}, 1), make(chan struct{}, 1)
	check := func(rq *request.Context) (*wire.Response, error) {
		text, api, turn := rq.Fields.Text("policy"), rq.Scope().LintAPI(), authors
		if !rq.Scope().TokenACL(&rq.Caller, 0).GrantsBelow("sys/policies/acl/") {
			if api, turn = rq.VisibleLintAPI(), others; len(text) > maxCheckedText {
				return nil, apierror.BadRequest(
					"field policy: at most %d bytes are allowed without a right on policies", maxCheckedText)
			}
		}
		endTurn, err := takeCheckTurn(rq, turn)
		if err != nil {
			return nil, err
		}
		defer endTurn()
		problems := append([]acl.Diagnostic{}, acl.Diagnose(api, text)...)
		return wire.System(map[string]any{"problems": problems}), nil
	}
	return request.Route{Path: "sys/grove/policy-check", Entrance: request.ByToken, Ops: request.Ops{
		acl.Update: request.Query(engine.Fields{"policy": engine.Text}, check),
	}}
}

// takeCheckTurn takes the node's one turn for a check. A team has turns of its own instead, so that it
// keeps nobody else from checking.
func takeCheckTurn(rq *request.Context, turn chan struct{}) (end func(), err error) {
	if rq.Pacer().TeamPass().Admitted() {
		return rq.Pacer().AwaitTeamTurn(rq.ClientCtx())
	}
	select {
	case turn <- struct{}{}:
		return func() { <-turn }, nil
	default:
		return nil, apierror.New(http.StatusTooManyRequests, "this node is busy with another check: try again")
	}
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
