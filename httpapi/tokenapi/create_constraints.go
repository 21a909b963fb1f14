package tokenapi

import (
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// constraintFields are the fields with which a creator asks for token.Constraints.
var constraintFields = engine.Fields{
	"bind_certificate": engine.Boolean, "bound_certificate": engine.Text, "audience": engine.Array,
	"scope": engine.Array,
}

// constrain gives the token the constraints of its creator, its role and the request. Apply derives
// them again for a service token. A field that is sent empty is refused, for the same reason as in
// narrow.
func (d *tokenDraft) constrain() (err error) {
	rq := d.rq
	if d.asked.Binding, err = d.chooseBinding(); err != nil {
		return err
	}
	if rq.Fields.Has("audience") {
		d.asked.Audience = rq.Fields.Strings("audience")
		if len(d.asked.Audience) == 0 || len(d.asked.Audience) > token.MaxAudience {
			return apierror.BadRequest("field audience: want 1 to %d names, or leave the field out", token.MaxAudience)
		}
	}
	if rq.Fields.Has("scope") {
		if d.asked.Scope, err = d.parseScope(); err != nil {
			return err
		}
	}
	if x := rq.Input.Exchange; x != nil {
		d.asked = x.Constraints
	}
	if d.asked.Binding.IsZero() {
		d.asked.Binding = request.CurrentBinding(rq, rq.Caller.Constraints.Binding())
	}
	asked := d.asked.Pack()
	if asked != "" && request.ConstraintsFeature.Missing(rq.Node) {
		return request.ConstraintsFeature.Refusal()
	}
	if d.rec.Constraints, err = rq.Caller.Constraints.Derive(asked); err != nil {
		return apierror.BadRequest("%v", err)
	}
	return nil
}

// parseScope returns the policies of the field scope. A scope grants nothing, so it may name any policy.
func (d *tokenDraft) parseScope() ([]string, error) {
	scope := request.SanitizePolicies(d.rq.Fields.Strings("scope"), false)
	switch {
	case len(scope) == 0 || len(scope) > token.MaxScope:
		return nil, apierror.BadRequest("field scope: want 1 to %d policies, or leave the field out", token.MaxScope)
	case d.rec.HasPolicy(policy.Root) || slices.Contains(scope, policy.Root): // some checks ask only for the policy root
		return nil, apierror.BadRequest("field scope: a root token cannot have a scope: name other policies")
	}
	return scope, nil
}

// warnOfPoliciesOutsideScope names the token's own policies that grant nothing to it. The response lists
// them like the others, and the scope may be inherited, so the creator would not notice.
func (d *tokenDraft) warnOfPoliciesOutsideScope() {
	scope := d.rec.Constraints.Scope()
	if len(scope) == 0 {
		return
	}
	outside := slices.DeleteFunc(slices.Clone(d.rec.Policies), func(p string) bool { return slices.Contains(scope, p) })
	if len(outside) > 0 {
		d.rq.Warn("the token's scope leaves these of its policies without effect: %q; the scope is %q", outside, scope)
	}
}

// chooseBinding returns the binding that the request or the role asks for, or zero.
func (d *tokenDraft) chooseBinding() (none token.Binding, err error) {
	fields := d.rq.Fields
	switch own, named := fields.Boolean("bind_certificate"), fields.Has("bound_certificate"); {
	case own && named:
		return none, apierror.BadRequest("send either bind_certificate or bound_certificate")
	case named:
		c, err := request.ParseCertificate(fields.Text("bound_certificate"))
		if err != nil {
			return none, apierror.BadRequest("field bound_certificate: %.300v", err)
		}
		return request.BindingTo(c), nil
	case own, d.role != nil && d.role.TokenBindCertificate:
		return request.RequireCertificate(d.rq)
	}
	return none, nil
}

// setRoleBinding reads the field token_bind_certificate of a role.
func setRoleBinding(rq *request.Context, ro *tokenRole) error {
	engine.Set(rq.Fields, engine.BindCertificateField, &ro.TokenBindCertificate)
	if ro.TokenBindCertificate && request.ConstraintsFeature.Missing(rq.Node) {
		return request.ConstraintsFeature.Refusal()
	}
	return nil
}
