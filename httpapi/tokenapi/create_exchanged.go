package tokenapi

import (
	"slices"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// checkExchange refuses a token exchange that asks for more than the caller has. The new token acts
// for the caller, so it must inherit the caller's denies and metadata. The caller's sudo is therefore
// ignored, unless the caller is a root token.
func (d *tokenDraft) checkExchange() error {
	rq := d.rq
	if rq.Input.Exchange == nil {
		return nil
	}
	if !rq.Caller.HasPolicy(policy.Root) {
		rq.Auth.Decision.Sudo, d.elevated = false, false
	}
	return rq.Input.Exchange.Check(rq.Node.PolicyNames(&rq.Caller), rq.Caller.Constraints.Audience())
}

// markChildOfConsent gives the child of a consent the source path and the grant that the gates check.
func (d *tokenDraft) markChildOfConsent() error {
	if access := d.rq.Caller.Access(); access.Kind == token.Consent {
		access.Kind = token.Exchanged
		d.rec.Path = access.Path()
		d.rec.DisplayName = string(access.Kind) + "-" + access.Target
		d.rec.Meta = map[string]string{request.GrantMeta: d.rq.Caller.Meta[request.GrantMeta]}
	}
	return nil
}

// chooseScopedPolicies is choosePolicies for an exchange with a scope. The new token normally gets
// the caller's policies that the scope names. While ceilings are not enforced, it would thereby lose
// the denies of the other policies, so it keeps all of them, and only its scope limits it.
func (d *tokenDraft) chooseScopedPolicies(scope []string) error {
	policies := d.rq.Caller.Policies
	if d.rq.Caller.HasPolicy(policy.Root) {
		policies = scope
	} else if d.rq.Node.EnforcesCeilings() {
		policies = request.WithinScope(policies, scope)
	}
	d.rec.Policies = slices.Clone(policies)
	return request.CheckPolicies(policies, false)
}
