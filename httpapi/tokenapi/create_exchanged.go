package tokenapi

import (
	"slices"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/request"
)

// checkExchange refuses a token exchange that asks for more than the caller has. The result stands for
// the caller, so it inherits the caller's denies and metadata in spite of sudo.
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

// chooseScopedPolicies is choosePolicies for an exchange with a scope. Without ceilings, a child would
// lose the denies of the policies that it lacks. It then keeps them all, and only its scope limits it.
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
