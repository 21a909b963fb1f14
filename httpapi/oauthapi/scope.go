package oauthapi

import (
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/request"
)

// setScope lists policies as the member "scope". Percent-encoding keeps a name with a space from
// becoming two scopes. Without policies the member is omitted, because a scope is never empty
// (RFC 6749, 3.3).
func setScope(body map[string]any, policies []string) {
	if len(policies) > 0 {
		body["scope"] = scopeText(policies)
	}
}

// scopeText is the inverse of parseScope.
func scopeText(policies []string) string {
	scopes := make([]string, len(policies))
	for i, name := range policies {
		scopes[i] = strings.ReplaceAll(url.PathEscape(name), "%2F", "/")
	}
	return strings.Join(scopes, " ")
}

// requiredScopes returns the scopes in the body and in the query of an introspection. Many gateways
// can configure only the URL, and ignoring its scopes would admit every token.
func requiredScopes(rq *request.Context) string {
	return strings.Join(append(rq.Input.HTTP.URL.Query()["scope"], rq.Fields.Text("scope")), " ")
}

// hasScopes reports whether the member "scope" of claims has all of the required scopes, which
// spaces separate. In an identity token, the role's template can make that member a list.
func hasScopes(claims map[string]any, required string) bool {
	if required == "" {
		return true
	}
	var granted []string
	switch scope := claims["scope"].(type) {
	case string:
		granted = strings.Split(scope, " ")
	case []any:
		for _, element := range scope {
			name, _ := element.(string)
			granted = append(granted, name)
		}
	}
	slices.Sort(granted)
	for name := range strings.SplitSeq(required, " ") {
		if _, found := slices.BinarySearch(granted, name); !found && name != "" {
			return false
		}
	}
	return true
}
