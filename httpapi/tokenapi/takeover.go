package tokenapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// takeover is the rotation of another token. The caller receives the new key, so it must be able to
// create a token with the same rights.
type takeover struct {
	rq     *request.Context
	target *token.Record
	// descendant reports that the caller is an ancestor of the target. The target then has the caller's
	// narrowing and budget. It lacks the caller's ceilings if sudo or a role made a token between them.
	descendant bool
}

// checkTakeover refuses a rotation that would give the caller more than it could create.
func checkTakeover(rq *request.Context, target *token.Record) error {
	t := takeover{rq: rq, target: target}
	if target.Hash == rq.Caller.Hash {
		return apierror.BadRequest("this is the accessor of the calling token, which rotates itself at %s", request.RotatesSelf)
	}
	rq.Node.Store.View(func(m *fsm.Machine) { t.descendant = m.Tokens().HasAncestor(target.Hash, rq.Caller.Accessor) })
	if reason := t.obstacle(); reason != "" {
		return apierror.New(http.StatusForbidden, "permission denied: you can rotate only a token that you could create, but "+reason)
	}
	return nil
}

// obstacle returns why the caller could not create the target, "" if it could.
func (t *takeover) obstacle() string {
	caller, target := &t.rq.Caller, t.target
	switch root := target.HasPolicy(policy.Root); {
	case caller.Type == token.Batch || caller.Limited():
		return "a batch token or a token with limited uses creates none"
	case root && !caller.HasPolicy(policy.Root):
		return "this is a root token"
	case root && target.TTL == 0 && caller.TTL != 0:
		return "this root token never expires, and yours does"
	case !t.descendant && t.escapesLimits():
		return "this token is outside of the rules, addresses or budget that limit yours"
	case caller.HasPolicy(policy.Root):
		return ""
	case target.FromLogin():
		return "this token comes from a login"
	case target.Role != "":
		return t.obstacleOfRole()
	}
	return t.obstacleWithoutRole()
}

// escapesLimits reports whether the caller passes limits to all tokens that it creates, which a token
// outside of its tree may lack.
func (t *takeover) escapesLimits() bool {
	return t.rq.Caller.Limits.Narrowed() || t.rq.Caller.Budget != 0
}

func (t *takeover) obstacleOfRole() string {
	rq, target := t.rq, t.target
	ro, ok := findRole(rq, target.Role)
	if !ok {
		return fmt.Sprintf("its role %q no longer exists", target.Role)
	}
	fields := t.creationFields()
	usual, _ := ro.policies(nil, rq.Caller.Policies, !ro.TokenNoDefaultPolicy)
	if slices.Equal(usual, target.Policies) {
		delete(fields, "policies")
	}
	alias := t.entityAlias()
	if alias != "" {
		fields["entity_alias"] = alias
	}
	path := createPath + "/" + ro.Name
	decision := t.decide(path, fields)
	switch {
	case !decision.Allowed:
		return "your policies do not allow creating it at " + path
	case ro.restricts() && !ro.allows(target.Policies, rq.Caller.Policies), !ro.restricts() && !decision.Sudo && !t.callerHasPolicies():
		return fmt.Sprintf("the role %q does not give you its policies", ro.Name)
	case len(ro.cidrs()) > 0 && len(target.BoundCIDRs) == 0, ro.TokenNumUses > 0 && !target.Limited(), ro.Budget != (budget.Limits{}) && target.Budget == 0:
		return fmt.Sprintf("the role %q now limits addresses, uses or the budget, and this token is older than that limit", ro.Name)
	case !t.callerHasEntity() && (alias == "" || !matchesAny(alias, ro.AllowedEntityAliases, ro.AllowedEntityAliases)):
		return "it belongs to another entity"
	case !ro.restricts() && !decision.Sudo && t.callerHasEntity() && t.escapesCeilings():
		return outsideOfCeilings
	}
	return ""
}

// allows reports whether a creator with the policies parent can get exactly the given ones.
func (ro *tokenRole) allows(policies, parent []string) bool {
	_, err := ro.policies(policies, parent, !ro.TokenNoDefaultPolicy)
	return err == nil
}

func (t *takeover) obstacleWithoutRole() string {
	target, fields := t.target, t.creationFields()
	path := createPath
	if target.Orphan() && !t.decide(path, fields).Sudo {
		path += "-orphan"
	}
	switch decision := t.decide(path, fields); {
	case !decision.Allowed:
		return "your policies do not allow creating it at " + path
	case !t.callerHasEntity():
		return "it belongs to another entity"
	case decision.Sudo:
		return ""
	case !t.callerHasPolicies():
		return "it has policies that your token lacks"
	case target.Period > 0:
		return "a periodic token needs sudo"
	case !t.descendant && !t.derivesFromEqual():
		return "its creator had other policies, addresses or metadata than your token"
	case t.escapesCeilings():
		return outsideOfCeilings
	}
	return ""
}

const outsideOfCeilings = "your policies would limit such a token, and they do not limit this one"

// escapesCeilings reports whether the target lacks a ceiling that a token gets if it derives its
// rights from the caller.
func (t *takeover) escapesCeilings() bool {
	return t.rq.Node.EnforcesCeilings() && !t.hasCeilingsOfCaller()
}

// derivesFromEqual reports whether the target has the limits and the vouched metadata of a token that
// the caller has created. A policy that the target lacks may deny paths, so a subset is not enough.
func (t *takeover) derivesFromEqual() bool {
	caller, target := &t.rq.Caller, t.target
	own, _ := t.rq.Node.ServiceIdentity(caller)
	its, known := t.rq.Node.ServiceIdentity(target)
	for key, value := range own.Meta {
		if other, ok := its.Meta[key]; !ok || other != value {
			return false
		}
	}
	bound := target.Orphan() || len(caller.BoundCIDRs) == 0 || slices.Equal(caller.BoundCIDRs, target.BoundCIDRs)
	return known && bound && own.DisplayName == its.DisplayName && t.hasCeilingsOfCaller()
}

// hasCeilingsOfCaller reports whether each list of policies that limits the caller limits the target,
// with the same entity.
func (t *takeover) hasCeilingsOfCaller() bool {
	caller, target := &t.rq.Caller, t.target
	own, its := caller.Limits.Unpack(), target.Limits.Unpack()
	if cmp.Or(target.Login.Entity, its.Creator) != cmp.Or(caller.Login.Entity, own.Creator) {
		return false
	}
	lists := append(its.Ceilings, token.Ceiling{Policies: target.Policies})
	for _, want := range append(own.Ceilings, token.Ceiling{Policies: caller.Policies}) {
		if !slices.ContainsFunc(lists, func(c token.Ceiling) bool { return slices.Equal(c.Policies, want.Policies) }) {
			return false
		}
	}
	return true
}

func (t *takeover) callerHasPolicies() bool {
	return !slices.ContainsFunc(t.target.Policies, func(p string) bool { return !t.rq.Caller.HasPolicy(p) })
}

func (t *takeover) callerHasEntity() bool {
	entity := t.target.Login.Entity
	return entity == "" || entity == t.rq.Caller.Login.Entity
}

// entityAlias returns the name at the token store of the target's entity, if that is not the caller's.
func (t *takeover) entityAlias() (name string) {
	if t.callerHasEntity() {
		return ""
	}
	t.rq.Node.Store.View(func(m *fsm.Machine) {
		mt, _ := m.MountTable().Get(request.TokenMount)
		if e, ok := m.Identities().OfToken(t.target.Login.Entity); ok {
			alias, _ := e.Aliases.On(mt.Accessor)
			name = alias.Name
		}
	})
	return name
}

// creationFields returns the fields of a request for the target that decide its rights. Policies may
// restrict their values.
func (t *takeover) creationFields() map[string]any {
	fields := map[string]any{}
	if !slices.Equal(t.target.Policies, t.rq.Caller.Policies) || t.target.Role != "" {
		var names []any
		for _, p := range t.target.Policies {
			if p != policy.Default {
				names = append(names, p)
			}
		}
		fields["policies"] = names
	}
	if len(t.target.Meta) > 0 {
		meta := map[string]any{}
		for key, value := range t.target.Meta {
			meta[key] = value
		}
		fields["meta"] = meta
	}
	return fields
}

// decide evaluates the caller's policies for an update. The request that created a descendant has
// passed the rules for parameters, so for a descendant only the capabilities count.
func (t *takeover) decide(path string, fields map[string]any) acl.Decision {
	rq := t.rq
	rules := rq.Node.TokenACL(&rq.Caller, 0)
	d := rules.Allowed(acl.Request{Op: acl.Update, Path: path, Data: fields, Wrapped: rq.Input.WrapTTL > 0, WrapTTL: rq.Input.WrapTTL})
	if t.descendant && !d.Allowed {
		d.Allowed = slices.Contains(rules.Capabilities(path), "update")
	}
	return d
}
