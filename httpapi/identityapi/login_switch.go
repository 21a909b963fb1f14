package identityapi

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/engine/selector"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// LoginProofSwitch returns the row of fsm.SwitchLoginProof in the table of switches.
func LoginProofSwitch() request.Switch {
	return request.Switch{
		Name: fsm.SwitchLoginProof,
		On: "A token has only what its own login is known to have proved, " +
			"claims about an entity are the entity's values, and JWTs from before the upgrade are inactive.",
		Off: "Tokens from before the upgrade count as having passed MFA and gain the groups of later JWT logins, " +
			"templates read the last login at other methods, " +
			"older roles sign values of the token as those of its entity, and earlier JWTs of a clone are active.",
		Affected: func(rq *request.Context, visit func(wire.SwitchEffect)) error {
			visitPoliciesWithLoginValues(rq, visit)
			visitKeysOfEarlierJWTs(rq, visit)
			if err := visitIdentityTokenRoles(rq, visit); err != nil {
				return err
			}
			return visitTokensWithoutProof(rq, visit)
		},
	}
}

const ownLoginEffect = "Its templates with the metadata of an alias have values only for the tokens of a " +
	"login at that method."

// readsLoginValues reports whether a template has a selector for values that logins set.
func readsLoginValues(template string) bool {
	return slices.ContainsFunc(strings.Split(template, "{{")[1:], func(rest string) bool {
		text, _, _ := strings.Cut(rest, "}}")
		s, _ := selector.Parse(text)
		isAlias := s.Object == selector.AliasByAccessor || s.Object == selector.AliasByPath
		return isAlias && (s.Field == selector.Metadata || s.Field == selector.CustomMetadata)
	})
}

func visitPoliciesWithLoginValues(rq *request.Context, visit func(wire.SwitchEffect)) {
	for _, p := range rq.Scope().Policies() {
		if p.TemplatesActive() &&
			slices.ContainsFunc(p.Rules, func(r policy.Rule) bool { return readsLoginValues(r.Path) }) {
			visit(wire.SwitchEffect{
				Kind: "policy", ID: "sys/policies/acl/" + p.Name, Name: p.Name, Effect: ownLoginEffect,
			})
		}
	}
}

func visitIdentityTokenRoles(rq *request.Context, visit func(wire.SwitchEffect)) error {
	settings := rq.Scope().Settings()
	for name := range settings.Below(idtoken.RolePrefix) {
		r, err := idtoken.Load[idtoken.Role](settings, idtoken.RolePrefix+name)
		if err != nil {
			return err
		}
		var effects []string
		if r.HasSelectorsOfToken() {
			effects = append(effects,
				"Signs the entity's values for identity.entity.id, name and metadata, and not those of the token.")
		}
		if readsLoginValues(r.Template) {
			effects = append(effects, ownLoginEffect)
		}
		if len(effects) > 0 {
			visit(wire.SwitchEffect{
				Kind: "role", ID: "identity/oidc/role/" + name, Name: name, Effect: strings.Join(effects, " "),
			})
		}
	}
	return nil
}

// visitKeysOfEarlierJWTs cannot tell which JWTs are still valid, because none is stored.
func visitKeysOfEarlierJWTs(rq *request.Context, visit func(wire.SwitchEffect)) {
	var issuers []fsm.BatchIssuer
	rq.Scope().View(func(v fsm.ScopeView) { issuers = v.BatchIssuers() })
	earlier := issuers[len(issuers)-1]
	if earlier.Cluster != "" || earlier.Replaced == 0 || rq.Node.Enforces(fsm.SwitchLoginProof) {
		return
	}
	effect := fmt.Sprintf("If it has signed JWTs under an earlier release, before %s, those are inactive.",
		rq.Clock().Time(earlier.Replaced).Format(time.RFC3339))
	for name := range rq.Scope().Settings().Below(setting.SigningKeyPrefix) {
		visit(wire.SwitchEffect{Kind: "key", ID: "identity/oidc/key/" + name, Name: name, Effect: effect})
	}
}

// visitTokensWithoutProof scans a frozen copy, so it delays no other request.
func visitTokensWithoutProof(rq *request.Context, visit func(wire.SwitchEffect)) error {
	state, err := rq.Scope().Freeze()
	if err != nil {
		return err
	}
	state.TokensWithoutProof(rq.State.Now, func(rec *token.Record) bool {
		if lost := unprovenGroups(rq, rec.ProvenEntity()); len(lost) > 0 {
			effect := fmt.Sprintf("Loses the rights of the groups %s, which require MFA or come from a later login: "+
				"its user has to log in again.", request.ListNames(lost))
			visit(wire.SwitchEffect{
				Kind: wire.AffectedToken, ID: string(rec.Accessor), Name: rec.DisplayName, Effect: effect,
			})
		}
		return rq.Ctx.Err() == nil
	})
	return apierror.AsUnavailable(rq.Ctx.Err())
}

// unprovenGroups is fsm.ScopeView.UnprovenGroups for the local replica.
func unprovenGroups(rq *request.Context, entity string) (names []string) {
	rq.Scope().View(func(v fsm.ScopeView) { names = v.UnprovenGroups(entity) })
	return names
}
