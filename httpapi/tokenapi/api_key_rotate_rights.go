package tokenapi

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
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
	status fsm.TokenStatus // of the target
	// descendant reports that the caller is an ancestor of the target. The target then has the caller's
	// narrowing and budget. It lacks the caller's ceilings if sudo or a role made a token between them.
	descendant bool
}

// checkTakeover refuses a rotation that would give the caller more than it could create.
func checkTakeover(rq *request.Context, target *token.Record, anyTree bool) error {
	t := takeover{rq: rq, target: target}
	if target.Hash == rq.Caller.Hash {
		return apierror.BadRequest("this is the accessor of the calling token, which rotates itself at %s",
			request.RotatesSelf)
	}
	rq.Scope().View(func(v fsm.ScopeView) {
		t.descendant = v.Tokens().HasAncestor(target.Hash, rq.Caller.Accessor)
		t.status = v.Tokens().Status(target.Hash, rq.State.Now)
	})
	if !t.descendant && !anyTree {
		return apierror.New(http.StatusForbidden,
			"permission denied: you can rotate only the descendants of your token, because another token's key "+
				"would outlive yours: create a new token and revoke this one, or use "+rotatesAny+" with sudo")
	}
	if reason := t.obstacle(); reason != "" {
		if rq.Input.WrapTTL > 0 && strings.HasPrefix(reason, notAllowedAt) {
			reason += " without wrapping"
		}
		return apierror.New(http.StatusForbidden,
			"permission denied: you can rotate only a token that you could create, but "+reason)
	}
	return nil
}

// obstacle returns why the caller could not create the target, "" if it could.
func (t *takeover) obstacle() string {
	caller, target := &t.rq.Caller, t.target
	switch root := target.HasPolicy(policy.Root); {
	case caller.Type == token.Batch || caller.UseLimited():
		return "a batch token or a token with limited uses creates none"
	case t.status.Entity != identity.Active:
		return "its entity is disabled or deleted"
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

// The reasons that hold with and without a role.
const (
	notAllowedAt      = "your policies do not allow creating it at "
	ofAnotherEntity   = "it belongs to another entity, or to another login of yours"
	periodNeedsSudo   = "a periodic token needs sudo"
	outsideOfCeilings = "your policies would limit such a token, and they do not limit this one"
	livesTooLong      = "it lives longer than a new token can"
)

func (t *takeover) obstacleOfRole() string {
	rq, target := t.rq, t.target
	ro, ok := findRole(rq, target.Role)
	if !ok {
		return fmt.Sprintf("its role %q no longer exists", target.Role)
	}
	path, fields := createPath+"/"+ro.Name, t.creationFields()
	inherited := target.Login.Entity == "" || t.inheritsEntity(path)
	alias := ""
	if !inherited {
		alias = tokenAliasOf(rq, target.Login.Entity)
		fields["entity_alias"] = alias
	}
	usual, _ := ro.policies(rq, nil, rq.Caller.Policies, !ro.TokenNoDefaultPolicy)
	decision := t.decide(path, fields, usual)
	// Without lists in the role and without sudo, a new token derives its rights from the caller.
	derivesRights := !ro.restricts() && !decision.Sudo
	hasCallersEntity := inherited && target.Login.Entity != ""
	switch {
	case !decision.Allowed:
		return notAllowedAt + path
	case ro.restricts() && !ro.allows(rq, target.Policies, rq.Caller.Policies),
		derivesRights && !t.callerHasPolicies():
		return fmt.Sprintf("the role %q does not give you its policies", ro.Name)
	case hasCallersEntity && ro.IssuesCustomerKeys() && rq.Node.Enforces(fsm.SwitchAPIKeys):
		return fmt.Sprintf("it has your entity, which the role %q now keeps from its keys: create a new one", ro.Name)
	case t.exceeds(ro):
		return fmt.Sprintf("the role %q now limits addresses, uses, renewals, the type or the budget, "+
			"and this token exceeds that limit", ro.Name)
	case t.outlives(ro):
		return livesTooLong
	case target.Period > 0 && !decision.Sudo:
		return periodNeedsSudo
	case !inherited && (!ro.allowsAlias(alias) || target.Login.Proof.Unpack().ProvesLogin()):
		return ofAnotherEntity
	case derivesRights && inherited && t.escapesCeilings():
		return outsideOfCeilings
	}
	return ""
}

// exceeds reports whether the target has more than the role now gives to a new token.
func (t *takeover) exceeds(ro *tokenRole) bool {
	target, budgets := t.target, t.status.Budgets
	switch {
	case len(ro.cidrs()) > 0 && !boundWithin(target.BoundCIDRs, ro.cidrs()):
		return true
	case ro.TokenNumUses > 0 && (!target.UseLimited() || target.UsesLeft > ro.TokenNumUses):
		return true
	case !budgets.Within(ro.Budget):
		return true
	case ro.KeyPlan != "" && budgets.Customer() == nil:
		return true
	case target.Renewable && !ro.Renewable:
		return true
	}
	return ro.TokenType == "batch"
}

// boundWithin reports whether a token with the addresses inner works only at the addresses outer.
func boundWithin(inner, outer []string) bool {
	if len(outer) == 0 {
		return true
	}
	return len(inner) > 0 && engine.CIDRsWithin(inner, outer)
}

// outlives reports whether the target ends later than a new token of the role can. ro may be nil.
func (t *takeover) outlives(ro *tokenRole) bool {
	_, longest := ro.ttls(t.rq)
	if ro != nil && ro.explicitMax() > 0 {
		longest = min(longest, ro.explicitMax())
	}
	return t.target.Deadline.Sub(t.rq.State.Now) > longest
}

// allows reports whether a creator with the policies parent can get exactly the given ones.
func (ro *tokenRole) allows(rq *request.Context, policies, parent []string) bool {
	_, err := ro.policies(rq, policies, parent, !ro.TokenNoDefaultPolicy)
	return err == nil
}

// obstacleWithoutRole is obstacle for a target that has no role. It treats a target outside of the
// caller's tree as an orphan, because its key does not end with the caller.
func (t *takeover) obstacleWithoutRole() string {
	caller, target := &t.rq.Caller, t.target
	path, fields := createPath, t.creationFields()
	switch {
	case t.descendant:
	case t.rq.Scope().HasSudo(caller, path):
		fields["no_parent"] = true
	default:
		path += "-orphan"
	}
	switch decision := t.decide(path, fields, caller.Policies); {
	case !decision.Allowed:
		return notAllowedAt + path
	case target.Login.Entity != "" && !t.inheritsEntity(path):
		return ofAnotherEntity
	case t.outlives(nil):
		return livesTooLong
	case decision.Sudo:
		return ""
	case !t.callerHasPolicies():
		return "it has policies that your token lacks"
	case target.Period > 0:
		return periodNeedsSudo
	case t.escapesCeilings():
		return outsideOfCeilings
	case !t.descendant && !(t.hasCeilingsOfCaller() && t.countsForCaller()), !t.hasIdentityOfCaller():
		return "its creator had other policies, addresses or metadata than your token, or another entity"
	}
	return ""
}

// escapesCeilings reports whether the target lacks a ceiling that a token gets if it derives its
// rights from the caller.
func (t *takeover) escapesCeilings() bool {
	return t.rq.Node.EnforcesCeilings() && !t.hasCeilingsOfCaller()
}

// hasIdentityOfCaller reports whether the target has the addresses and the vouched metadata of a token
// that the caller has created.
func (t *takeover) hasIdentityOfCaller() bool {
	caller, target := &t.rq.Caller, t.target
	own, _ := t.rq.Node.ServiceProfile(caller)
	its, known := t.rq.Node.ServiceProfile(target)
	for key, value := range own.Meta {
		if other, ok := its.Meta[key]; !ok || other != value {
			return false
		}
	}
	if !known || own.DisplayName != its.DisplayName {
		return false
	}
	return target.Orphan() || boundWithin(target.BoundCIDRs, caller.BoundCIDRs)
}

// countsForCaller reports whether the target counts for every entity that the caller counts for, so
// that it stops working with each of them.
func (t *takeover) countsForCaller() bool {
	its := slices.Collect(t.target.Login.Entities)
	for id := range t.rq.Caller.Login.Entities {
		if !slices.Contains(its, id) {
			return false
		}
	}
	return true
}

// hasCeilingsOfCaller reports whether each list of policies that limits the caller limits the target,
// with the same entity and proof. A policy that the target lacks may deny paths, so a subset is not
// enough.
func (t *takeover) hasCeilingsOfCaller() bool {
	caller, target := &t.rq.Caller, t.target
	own, its := caller.Limits.Unpack(), target.Limits.Unpack()
	if target.ProvenEntity() != caller.ProvenEntity() || !t.hasProofOfCaller() {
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

// inheritsEntity reports whether the target has its entity from the caller: both must have the same
// entity and the same proof. A target outside of the caller's tree, such as one from another login of
// that entity, counts only if the caller has sudo at path.
func (t *takeover) inheritsEntity(path string) bool {
	caller := &t.rq.Caller
	sameLogin := t.target.Login.Entity == caller.Login.Entity && t.hasProofOfCaller()
	return sameLogin && (t.descendant || t.rq.Scope().HasSudo(caller, path))
}

// hasProofOfCaller reports whether an entity grants the target no more than it would grant the caller.
func (t *takeover) hasProofOfCaller() bool {
	own, its := &t.rq.Caller.Login, &t.target.Login
	return its.Proof == own.Proof && (its.NamedOnly || !own.NamedOnly)
}

// tokenAliasOf returns the name of an entity at the token store, "" if it has none.
func tokenAliasOf(rq *request.Context, entity string) (name string) {
	rq.Scope().View(func(v fsm.ScopeView) {
		mt, _ := v.MountTable().Get(request.TokenMount)
		if e, ok := v.Identities().OfToken(entity); ok {
			alias, _ := e.Aliases.On(mt.Accessor)
			name = alias.Name
		}
	})
	return name
}

// allowsAlias reports whether a creator may send the alias as entity_alias.
func (ro *tokenRole) allowsAlias(alias string) bool {
	return alias != "" && matchesAny(strings.ToLower(alias), ro.AllowedEntityAliases, ro.AllowedEntityAliases)
}

// creationFields returns the fields of a request for the target that decide its rights. Policies may
// restrict their values.
func (t *takeover) creationFields() map[string]any {
	var names []any
	for _, p := range t.target.Policies {
		if p != policy.Default {
			names = append(names, p)
		}
	}
	fields := map[string]any{"policies": names}
	if len(t.target.Meta) > 0 {
		fields["meta"] = asObject(t.target.Meta)
	}
	if t.target.Period > 0 {
		fields["period"] = inSeconds(t.target.Period)
	}
	return fields
}

// settings returns the target's values for further fields of a creation. The ACL checks them against
// allowed and denied parameters as defaults, because the record does not tell whether the creator or
// the role has chosen them. While fsm.SwitchParameterDefaults is off, the result has only the values
// that the creator must have sent explicitly.
func (t *takeover) settings(policies any) map[string]any {
	target, values := t.target, map[string]any{}
	ro, _ := findRole(t.rq, target.Role)
	judgesDefaults := t.rq.Node.Enforces(fsm.SwitchParameterDefaults)
	set := func(name string, value any, chosen bool) {
		if judgesDefaults || (chosen && target.Role == "") {
			values[name] = value
		}
	}
	set("policies", policies, false)
	set("type", "service", false)
	set("renewable", target.Renewable, !target.Renewable)
	if ro == nil || ro.TokenNumUses == 0 || target.NumUses != ro.TokenNumUses { // a role lowers any larger number
		set("num_uses", strconv.Itoa(int(target.NumUses)), target.NumUses > 0)
	}
	set("no_default_policy", !target.HasPolicy(policy.Default), false)
	if ro == nil || ro.explicitMax() == 0 {
		set("explicit_max_ttl", inSeconds(target.ExplicitMax), target.ExplicitMax > 0)
	}
	if name, named := strings.CutPrefix(target.DisplayName, "token-"); named {
		values["display_name"] = name
	}
	return values
}

// asObject returns metadata as a request would have it.
func asObject(meta map[string]string) map[string]any {
	object := make(map[string]any, len(meta))
	for key, value := range meta {
		object[key] = value
	}
	return object
}

// decide evaluates the caller's policies for the creation of the target. usual are the policies of a
// token whose creator names none.
//
// The creation is judged as an unwrapped request, so a caller whose policies require wrapping cannot
// rotate. Such a caller could otherwise unwrap the new key itself, unnoticed: the receiver of the
// first key would still find its own wrapping token intact.
//
// The record does not tell how fields such as ttl were spelled, so the reconstructed request omits
// them. For a descendant, that does not violate required_parameters, because the request that created
// it had the required fields.
func (t *takeover) decide(path string, fields map[string]any, usual []string) acl.Decision {
	rq := t.rq
	rules := rq.Scope().TokenACL(&rq.Caller, 0)
	r := acl.Request{Op: acl.Update, Path: path, Data: fields}
	settings := t.settings(fields["policies"])
	// A TTL above the default must have been named in the request. The TTL of a descendant is not
	// checked, because its creator may have named a longer one that was cut.
	ro, _ := findRole(rq, t.target.Role)
	if usual, _ := ro.ttls(rq); !t.descendant && t.target.Period == 0 && t.target.TTL > usual {
		r.Named, settings["ttl"] = "ttl", inSeconds(t.target.TTL)
	}
	r.Decoder = &acl.Decoding{Fields: createFields, Defaults: settings}
	if t.descendant {
		r.Unknown = func(name string) bool { return name != "policies" && name != "meta" && name != "entity_alias" }
	}
	d := rules.Allowed(r)
	if !d.Allowed && slices.Equal(usual, t.target.Policies) {
		delete(fields, "policies")
		return rules.Allowed(r)
	}
	return d
}
