package cli

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestRefusedCommandPointsToWhy(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.CreateBob("staff", apitest.Obj{"token_bound_cidrs": "203.0.113.0/24"})
	server := httptest.NewServer(s.Handler)
	defer server.Close()
	agent := s.Token(apitest.Obj{"allow": "read:app/a"})
	bound := s.Token(apitest.Obj{"policies": "default", "bound_cidrs": "203.0.113.0/24"})
	for _, tc := range []struct {
		token, command string
		code           int
		want           string
	}{
		{agent, "policy list", 2, "run: grove token why list sys/policies/acl\n"},
		{agent, "write app/it's a=b", 2, `run: grove token why write 'app/it'\''s'`},
		{agent, "kv get secret/db", 2, "run: grove token why read secret/db\n"},
		{agent, "token why list sys/policies/acl", exitDenied, "Denied: list on sys/policies/acl/\nThe inline rules of the token allow only read:app/a."},
		{agent, "token why read app/a", 0, "Allowed: read on app/a"},
		{agent, "token why -field=reason write app/a", exitDenied, "inline_rule"},
		{agent, "token why -accessor= read app/a", 2, "accessor is empty"},
		{bound, "token why read app/a", 2, "bound to other addresses"},
		{"hvs.unknown", "policy list", 2, "invalid token"},
		{agent, "write auth/staff/login/bob password=pw", 2, "permission denied"},
	} {
		r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": tc.token}, "", strings.Fields(tc.command)...)
		if got := r.out + r.errOut; r.code != tc.code || !strings.Contains(got, tc.want) ||
			strings.Contains(got, "run: ") != strings.Contains(tc.want, "run: ") {
			t.Errorf("%s: got %+v, want the code %d and %q", tc.command, r, tc.code, tc.want)
		}
	}
}
