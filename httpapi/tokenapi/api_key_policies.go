package tokenapi

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// inheritsPolicies reports whether a token of the role gets its creator's policies if the request
// names no policies.
func (ro *tokenRole) inheritsPolicies() bool {
	return len(ro.AllowedPolicies)+len(ro.AllowedPoliciesGlob) == 0
}

// withholdIssuer prevents a customer's key from inheriting the entity and the policies of its
// creator. While fsm.SwitchAPIKeys is off, it only warns that the key inherits them.
func (d *tokenDraft) withholdIssuer() error {
	rq, rec := d.rq, &d.rec
	if d.role == nil || !d.role.IssuesCustomerKeys() {
		return nil
	}
	policies := d.role.inheritsPolicies() && len(request.SanitizePolicies(rq.Fields.Strings("policies"), false)) == 0
	entity := rec.Login.Entity != "" && d.entityAlias() == ""
	switch enforced := rq.Node.Enforces(fsm.SwitchAPIKeys); {
	case !enforced && (policies || entity):
		rq.Warn("this key has your own rights: before you hand it to a customer, " +
			"give its role allowed_policies and orphan=true, and create another one")
	case policies:
		return apierror.BadRequest("the role %q has no allowed_policies, so name the policies of the key: "+
			"otherwise it would get yours. "+
			"For personal keys, set key_acts_for_creator in the role", d.role.Name)
	case entity:
		rec.Login = rec.Login.ForOrphan()
	}
	if !rec.Orphan() && rq.Caller.TTL != 0 {
		rq.Warn("this key ends when your token expires or you sign out, whatever its own lifetime: "+
			"for the keys of customers, set orphan=true in the role %q", d.role.Name)
	}
	return nil
}

// APIKeysSwitch returns the row of fsm.SwitchAPIKeys.
func APIKeysSwitch() request.Switch {
	return request.Switch{
		Name: fsm.SwitchAPIKeys,
		On: "A new API key has no rights of its issuer unless its role says so, " +
			"and an import needs the right to create its keys.",
		Off:      "An API key inherits from its issuer like any token, and an import chooses owners by their names.",
		Affected: visitKeyRights,
	}
}

// visitKeyRights lists the roles and policies whose effect depends on fsm.SwitchAPIKeys, and the keys
// that still have the entity or the policies of their issuer.
func visitKeyRights(rq *request.Context, visit func(wire.SwitchEffect)) error {
	var roles iter.Seq2[string, role.Role]
	var policies []policy.Policy
	rq.Scope().View(func(v fsm.ScopeView) { roles, policies = v.Rules().RoleTable().All, v.Rules().Policies() })
	for name, stored := range roles {
		if effect := (&tokenRole{stored}).keyRightsEffect(); effect != "" {
			visit(wire.SwitchEffect{Kind: "role", ID: "auth/token/roles/" + name, Name: name, Effect: effect})
		}
	}
	for _, p := range policies {
		if rq.Ctx.Err() == nil && mayImport(rq.Scope(), p, roles) {
			visit(wire.SwitchEffect{Kind: "policy", ID: "sys/policies/acl/" + p.Name, Name: p.Name,
				Effect: "Its imports also need update on auth/token/create/ROLE, " +
					"and their owners an alias at auth/token."})
		}
	}
	state, err := rq.Scope().Freeze()
	if err != nil {
		return err
	}
	state.CustomerKeys(rq.State.Now, func(rec *token.Record, stored role.Role, hasIssuersEntity bool) bool {
		kept := "keeps the entity"
		if ro := (&tokenRole{stored}); !hasIssuersEntity {
			if !ro.inheritsPolicies() && ro.allows(rq, rec.Policies, rec.Policies) {
				return rq.Ctx.Err() == nil
			}
			kept = fmt.Sprintf("keeps the policies %s, which may be those", request.ListNames(rec.Policies))
		}
		visit(wire.SwitchEffect{Kind: wire.AffectedToken, ID: string(rec.Accessor), Name: rec.DisplayName,
			Effect: fmt.Sprintf("This key of the role %q %s of its issuer: if a customer holds it, issue a new one.",
				rec.Role, kept)})
		return rq.Ctx.Err() == nil
	})
	return apierror.AsUnavailable(rq.Ctx.Err())
}

// mayImport reports whether a policy names the route of imports, or grants the import for one of the
// roles without granting the creation of that role's tokens.
func mayImport(s request.ScopeReader, p policy.Policy, roles iter.Seq2[string, role.Role]) bool {
	if strings.Contains(p.Text, importPath) {
		return true
	}
	if !slices.ContainsFunc(p.Rules, func(r policy.Rule) bool { return r.Capabilities&policy.Sudo != 0 }) {
		return false
	}
	rules := s.TokenACL(&token.Record{Policies: []string{p.Name}}, 0)
	for name := range roles {
		if d := rules.Allowed(acl.Request{Op: acl.Update, Path: importPath + "/" + name}); d.Allowed && d.Sudo &&
			!rules.Allowed(acl.Request{Op: acl.Update, Path: "auth/token/create/" + name}).Allowed {
			return true
		}
	}
	return false
}

// keyRightsEffect describes what the switch changes for the keys of a role, "" if nothing.
func (ro *tokenRole) keyRightsEffect() string {
	var effects []string
	if ro.IssuesCustomerKeys() && !ro.Orphan {
		effects = append(effects, "New keys lack the entity of their creator, unless you set key_acts_for_creator.")
	}
	if ro.IssuesCustomerKeys() && ro.inheritsPolicies() {
		effects = append(effects, "A creator must name the policies of a key.")
	}
	return strings.Join(effects, " ")
}
