package httpapi

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/request"
)

func TestPatternsKeepOnlyTheNamesOfVariables(t *testing.T) {
	t.Parallel()
	for pattern, want := range map[string]string{
		"auth/token/create": "auth/token/create",
		"creds/{name}":      "creds/{name}",
		"data/{path...}":    "data/{path}",
		"sys/leases/revoke-prefix/" + request.PrefixVar: "sys/leases/revoke-prefix/{prefix}",
		"a/{id:[a-f]{8}:x}/b" + request.OptionalSlash:   "a/{id}/b",
	} {
		if got := withoutExpressions(pattern); got != want {
			t.Errorf("%s: got %s, want %s", pattern, got, want)
		}
	}
}
