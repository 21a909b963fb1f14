package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
)

// isStrayName reports whether the name of an unknown field may be a secret. A secret that a client
// sends in a form or a query without a field name is parsed as a name.
func isStrayName(rq *request.Context, name string) bool {
	r := rq.Input.HTTP
	isForm := r.Method == http.MethodGet || r.ContentLength == 0 ||
		strings.Contains(strings.ToLower(r.Header.Get("Content-Type")), "form-urlencoded")
	return audit.IsKeyText(name) || (isForm && audit.IsStrayText(name, rq.Input.Data[name]))
}

// strayNames lists the names in the request's data that devices must hash.
func strayNames(rq *request.Context, known func(string) bool) (names []string) {
	for name := range rq.Input.Data {
		if !known(name) && isStrayName(rq, name) {
			names = append(names, name)
		}
	}
	return names
}

// hideStrayNames replaces the names that may be secrets in the warning about unknown fields. It
// returns any other warning unchanged.
func hideStrayNames(rq *request.Context, warning string) string {
	ignored := rq.IgnoredFields
	if len(ignored) == 0 || warning != field.IgnoredWarning(ignored) {
		return warning
	}
	shown := slices.Clone(ignored)
	for i, name := range shown {
		if isStrayName(rq, name) {
			shown[i] = "(hidden)"
		}
	}
	return field.IgnoredWarning(shown)
}
