package oauthapi

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
)

// The identifiers of RFC 8693.
const (
	exchangeGrant   = "urn:ietf:params:oauth:grant-type:token-exchange"
	accessTokenType = "urn:ietf:params:oauth:token-type:access_token"
	jwtType         = "urn:ietf:params:oauth:token-type:jwt"
	idTokenType     = "urn:ietf:params:oauth:token-type:id_token"
)

var exchangeFields = engine.Fields{
	"subject_token": engine.Text, "subject_token_type": engine.Text, "actor_token": engine.Text,
	"actor_token_type": engine.Text, "requested_token_type": engine.Text, "scope": engine.Text,
	"mount": engine.Text, "role": engine.Text,
}

// targetFields name the audience of a new token (RFC 8693 and RFC 8707).
var targetFields = engine.Fields{"audience": engine.Strings, "resource": engine.Strings}

// exchangeForm holds the parameters of a token exchange. An empty one counts as omitted (RFC 6749, 3.2).
type exchangeForm struct {
	subject, subjectType string
	actor                token.ID
	scope, audience      []string // sorted
	mount, role          string   // of the login of a JWT
}

// parseExchange validates the parameters. Many clients can add none of their own, so mount and role may
// be part of the endpoint's URL.
func parseExchange(body map[string]any, query url.Values) (*exchangeForm, error) {
	for _, name := range slices.Sorted(maps.Keys(exchangeFields)) {
		if hasValue(query, name) && name != "mount" && name != "role" {
			return nil, apierror.BadRequest("send %s in the body, not in the URL", name)
		}
	}
	v, _, _, err := field.Decode(exchangeFields, body, nil)
	if err != nil {
		return nil, err
	}
	f := &exchangeForm{
		subject: strings.TrimSpace(v.Text("subject_token")), subjectType: v.Text("subject_token_type"),
		actor: token.ID(strings.TrimSpace(v.Text("actor_token"))),
		mount: cmp.Or(v.Text("mount"), query.Get("mount")), role: cmp.Or(v.Text("role"), query.Get("role")),
	}
	switch actorType := v.Text("actor_token_type"); {
	case f.subject == "":
		return nil, apierror.BadRequest("the body needs subject_token")
	case !slices.Contains([]string{accessTokenType, jwtType, idTokenType}, f.subjectType):
		return nil, apierror.BadRequest("subject_token_type must be %s, %s or %s", accessTokenType, jwtType, idTokenType)
	case f.actor == "" && actorType != "":
		return nil, apierror.BadRequest("actor_token_type needs an actor_token")
	case f.actor != "" && actorType != accessTokenType:
		return nil, apierror.BadRequest("actor_token must be a Grove token, with the actor_token_type %s", accessTokenType)
	case cmp.Or(v.Text("requested_token_type"), accessTokenType) != accessTokenType:
		return nil, apierror.BadRequest("the only requested_token_type is %s", accessTokenType)
	}
	if f.scope, err = parseScope(v.Text("scope")); err != nil {
		return nil, err
	}
	f.audience, err = parseTargets(body, query)
	return f, err
}

// parseScope is the inverse of scopeText.
func parseScope(text string) ([]string, error) {
	invalid := func(text string) error { return newError(http.StatusBadRequest, "invalid_scope", text) }
	var names []string
	for word := range strings.FieldsSeq(text) {
		name, err := url.PathUnescape(word)
		if err != nil {
			return nil, invalid("scope takes names of policies, percent-encoded and separated by spaces")
		}
		names = append(names, name)
	}
	switch names = request.SanitizePolicies(names, false); {
	case text != "" && len(names) == 0:
		return nil, invalid("scope is blank: name policies, or leave it out to keep all of them")
	case slices.Contains(names, policy.Root):
		return nil, invalid("root narrows nothing: name other policies, or leave scope out")
	}
	return names, checkBounds(token.Constraints{Scope: names}, "invalid_scope")
}

// parseTargets returns the audience that the parameters audience and resource (RFC 8707) name together.
func parseTargets(body map[string]any, query url.Values) ([]string, error) {
	v, _, _, err := field.Decode(targetFields, body, nil)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"audience", "resource"} {
		if hasValue(query, name) {
			return nil, apierror.BadRequest("send %s in the body, not in the URL", name)
		}
		if text, _ := body[name].(string); text != "" && len(v.Strings(name)) == 0 {
			return nil, newError(http.StatusBadRequest, "invalid_target", name+" is blank: name a service, or leave it out")
		}
	}
	audience, resources := v.Strings("audience"), v.Strings("resource")
	for _, resource := range resources {
		if u, err := url.Parse(resource); err != nil || !u.IsAbs() || strings.Contains(resource, "#") {
			return nil, newError(http.StatusBadRequest, "invalid_target",
				"resource must be an absolute URI without a fragment or a comma: send other names as audience")
		}
	}
	names := slices.Compact(slices.Sorted(slices.Values(slices.Concat(audience, resources))))
	return names, checkBounds(token.Constraints{Audience: names}, "invalid_target")
}

// checkBounds refuses constraints that no token can have.
func checkBounds(c token.Constraints, code string) error {
	if _, err := token.PackedConstraints("").Derive(c.Pack()); err != nil {
		return newError(http.StatusBadRequest, code, err.Error())
	}
	return nil
}
