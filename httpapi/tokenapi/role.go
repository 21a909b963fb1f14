package tokenapi

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// RoleSchema defines the fields of a token role.
var RoleSchema = &engine.Schema{
	Noun: "token role",
	Help: "A token role lets its users create tokens with fixed settings, even with policies that they lack.",
	Deletion: "No more tokens can be created with this role. Existing tokens stay valid until they expire, " +
		"but cannot be renewed.",
	Groups: []engine.Group{
		{Title: "Policies", Fields: []engine.Field{
			{Name: "allowed_policies", Kind: engine.Strings,
				Help: "Policies that tokens can have. By default, those of their creator."},
			{Name: "allowed_policies_glob", Kind: engine.Strings,
				Help: "Patterns for further allowed policies, such as team-*."},
			{Name: "disallowed_policies", Kind: engine.Strings,
				Help: "Exceptions from the allowed policies and patterns, one of which the role then needs."},
			{Name: "disallowed_policies_glob", Kind: engine.Strings,
				Help: "Patterns for further disallowed policies."},
		}},
		{Title: "Behavior", Fields: []engine.Field{
			{Name: "orphan", Kind: engine.Boolean,
				Help: "Tokens have no parent, so they outlive their creator."},
			{Name: "renewable", Kind: engine.Boolean, Default: "true",
				Help: "Tokens can be renewed."},
			{Name: "token_type", Kind: engine.Text, Default: "default-service", Choices: request.TokenTypes,
				Help: "The creator of a token can override a default type."},
			{Name: "path_suffix", Kind: engine.Text,
				Help: "Ends the path of the tokens, so that they can be revoked by prefix."},
		}},
		engine.TokenGroup.Only("token_period", "token_explicit_max_ttl", "token_num_uses", "token_bound_cidrs",
			engine.BindCertificateField, "token_no_default_policy"),
		keyGroup,
		roleBudgetGroup,
		usageGroup,
		{Title: "Compatibility", Advanced: true, Fields: []engine.Field{
			{Name: "allowed_entity_aliases", Kind: engine.Strings,
				Help: "The names that entity_alias may have, with * as a wildcard. " +
					"The token then belongs to the entity of that alias."},
		}},
	},
	Compat: engine.Fields{
		"period": engine.Seconds, "explicit_max_ttl": engine.Seconds, "bound_cidrs": engine.Strings,
		allowOthersField: engine.Boolean,
	},
}

var roleFields = RoleSchema.Kinds()

// tokenRole is a role with getters that fall back to the deprecated fields.
type tokenRole struct{ role.Role }

func (ro *tokenRole) period() time.Duration { return cmp.Or(ro.TokenPeriod, ro.Period) }

func (ro *tokenRole) explicitMax() time.Duration {
	return cmp.Or(ro.TokenExplicitMaxTTL, ro.ExplicitMaxTTL)
}

func (ro *tokenRole) cidrs() []string {
	if len(ro.TokenBoundCIDRs) > 0 {
		return ro.TokenBoundCIDRs
	}
	return ro.BoundCIDRs
}

func roleExists(rq *request.Context, v fsm.ScopeView) bool {
	_, ok := v.Rules().Role(mux.Vars(rq.Input.HTTP)["role_name"])
	return ok
}

// findRole reads a role from the local replica.
func findRole(rq *request.Context, name string) (ro *tokenRole, ok bool) {
	ro = new(tokenRole)
	rq.Scope().View(func(v fsm.ScopeView) { ro.Role, ok = v.Rules().Role(name) })
	return ro, ok
}

func listRoles(rq *request.Context) (*wire.Response, error) {
	var roles ordered.Map[role.Role]
	rq.Scope().View(func(v fsm.ScopeView) { roles = v.Rules().RoleTable() })
	return wire.List(roles.Keys(), "token")
}

func readRole(rq *request.Context) (*wire.Response, error) {
	ro, ok := findRole(rq, rq.Fields.Text("role_name"))
	if !ok {
		return nil, apierror.ErrNotFound
	}
	return &wire.Response{Data: ro.show(), MountType: "token"}, nil
}

func (ro *tokenRole) show() map[string]any {
	data := map[string]any{
		"name": ro.Name, "orphan": ro.Orphan, "renewable": ro.Renewable, "path_suffix": ro.PathSuffix,
		"period": wire.Seconds(ro.Period), "token_period": wire.Seconds(ro.period()),
		"explicit_max_ttl": wire.Seconds(ro.ExplicitMaxTTL), "token_explicit_max_ttl": wire.Seconds(ro.explicitMax()),
		"allowed_policies":         wire.OrEmpty(ro.AllowedPolicies),
		"disallowed_policies":      wire.OrEmpty(ro.DisallowedPolicies),
		"allowed_policies_glob":    wire.OrEmpty(ro.AllowedPoliciesGlob),
		"disallowed_policies_glob": wire.OrEmpty(ro.DisallowedPoliciesGlob),
		"token_type":               ro.TokenType, "allowed_entity_aliases": ro.AllowedEntityAliases,
		"token_no_default_policy": ro.TokenNoDefaultPolicy,
	}
	ro.showBudget(data)
	ro.showUsageTracking(data)
	if cidrs := ro.cidrs(); len(cidrs) > 0 {
		data["token_bound_cidrs"] = cidrs
	}
	if len(ro.BoundCIDRs) > 0 {
		data["bound_cidrs"] = ro.BoundCIDRs
	}
	if ro.TokenNumUses > 0 {
		data["token_num_uses"] = ro.TokenNumUses
	}
	if ro.TokenBindCertificate {
		data[engine.BindCertificateField] = true
	}
	ro.showKeyFields(data)
	return data
}

// writeRole updates the fields that were sent. A concurrent change of the role makes the command
// stale, and the pipeline retries.
func writeRole(rq *request.Context) (*wire.Response, error) {
	ro, ok := findRole(rq, rq.Fields.Text("role_name"))
	if !ok {
		ro.Role = role.Role{Name: rq.Fields.Text("role_name"), Renewable: true, TokenType: "default-service"}
	}
	for _, step := range []func(*request.Context, *tokenRole) error{
		setPlain, setPolicies, setType, setTokenFields, checkStoredType, setCIDRs, setKeyPlan, setKeyFields,
		setTimes, setRoleBudget, setUsageTracking, setRoleBinding,
	} {
		if err := step(rq, ro); err != nil {
			return nil, err
		}
	}
	if err := ro.check(); err != nil {
		return nil, err
	}
	if err := rq.RequireRoot("a role for API keys"); err != nil && ro.HasKeyFields() {
		return nil, err
	}
	_, err := rq.Propose(&fsm.PutRole{Caller: rq.CommandCaller(), Role: ro.Role})
	if err == nil {
		// A misspelled name among the disallowed policies leaves the intended one allowed.
		rq.Responder().AdviseOfMissingPolicies(engine.ParsePolicies(slices.Concat(ro.AllowedPolicies, ro.DisallowedPolicies)))
		rq.Responder().AdviseOfGroupPolicies(engine.ParsePolicies(ro.AllowedPolicies))
	}
	return nil, err
}

var pathSuffix = lazyregexp.New(`\w[\w-.]+\w`)

func setPlain(rq *request.Context, ro *tokenRole) error {
	engine.Set(rq.Fields, "orphan", &ro.Orphan)
	engine.Set(rq.Fields, "renewable", &ro.Renewable)
	engine.Set(rq.Fields, "path_suffix", &ro.PathSuffix)
	switch s := ro.PathSuffix; {
	case s != "" && !pathSuffix.MatchString(s):
		return apierror.BadRequest("given role path suffix contains invalid characters; must match %s", pathSuffix)
	case strings.Contains(s, ".."):
		return apierror.BadRequest("error registering path suffix: path cannot contain parent references")
	case len(s) > request.MaxNameBytes:
		return apierror.BadRequest("field path_suffix: at most %d bytes are allowed", request.MaxNameBytes)
	}
	return nil
}

// allowOthersField lets a write make a role with role.Role.OnlyDisallows, as a migration must. The glob *
// is no substitute there: with it, a request that names no policies does not get those of its creator.
const allowOthersField = "allow_all_other_policies"

var errOnlyDisallows = apierror.BadRequest("a role with disallowed policies and no allowed ones would give every " +
	"other policy, also one that the creator of the token lacks: set allowed_policies, " +
	"or allowed_policies_glob=* to allow all others")

// setPolicies stores the policy and alias lists in lower case, like policy names. It refuses lists that
// would lift the rule that a child has a subset of its parent's policies, unless the stored ones already do.
func setPolicies(rq *request.Context, ro *tokenRole) error {
	mayOnlyDisallow := ro.OnlyDisallows() || rq.Fields.Boolean(allowOthersField)
	if rq.Fields.Has("allowed_policies") {
		ro.AllowedPolicies = request.SanitizePolicies(rq.Fields.Strings("allowed_policies"), false)
	}
	if rq.Fields.Has("allowed_policies_glob") {
		ro.AllowedPoliciesGlob = request.SanitizePolicies(rq.Fields.Strings("allowed_policies_glob"), false)
	}
	if rq.Fields.Has("disallowed_policies") {
		ro.DisallowedPolicies = engine.ParsePolicies(rq.Fields.Strings("disallowed_policies"))
	}
	if rq.Fields.Has("disallowed_policies_glob") {
		ro.DisallowedPoliciesGlob = engine.ParsePolicies(rq.Fields.Strings("disallowed_policies_glob"))
	}
	if rq.Fields.Has("allowed_entity_aliases") {
		// Aliases are normalized like policy names.
		ro.AllowedEntityAliases = engine.ParsePolicies(rq.Fields.Strings("allowed_entity_aliases"))
	}
	if ro.OnlyDisallows() && !mayOnlyDisallow {
		return errOnlyDisallows
	}
	return nil
}

func deleteRole(rq *request.Context) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.DeleteRole{Caller: rq.CommandCaller(), Name: rq.Fields.Text("role_name")})
}
