package cli

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestLimitsOfATokenArePrinted(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	server := httptest.NewServer(s.Handler)
	defer server.Close()
	s.Post(apitest.RootID, "auth/token/roles/metered", apitest.Obj{"token_budget_requests": 50}).Want(204)
	narrowed := s.Token(apitest.Obj{"allow": []string{"read:app/*", "update:auth/token/create"}, "budget_requests": 90})
	metered := s.TokenWithPolicy(apitest.EverythingButSudo, apitest.Obj{"budget_requests": 70})
	const note = "This token is narrowed from root"
	for _, tc := range []struct {
		token, command string
		want           []string // on standard error, which is otherwise empty
	}{
		{apitest.RootID, "token create -policy=default", nil},
		{apitest.RootID, "token create -allow=read:app/a -field=token", nil},
		{apitest.RootID, "token create -allow=read:app/a -format=json", nil},
		{apitest.RootID, "token create -allow=read:app/a -use-limit=2", []string{"limit_allow read:app/a", "num_uses 2", note}},
		{apitest.RootID, "token create -role=metered -policy=default", []string{"budget_requests 50 of 50 left"}},
		{narrowed, "token create -budget-requests=5", []string{"read:app/*", "budget_requests 5 of 5 left", "outer_budget_requests 89 of 90", note}},
		{metered, "token create -type=batch -allow=read:app/a", []string{"read:app/a", "of 70 left"}},
		{narrowed, "token lookup", []string{note}},
		{apitest.RootID, "login -no-store " + narrowed, []string{note}},
	} {
		r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": tc.token}, "", strings.Fields(tc.command)...)
		if r.code != 0 || tc.want == nil && r.errOut != "" {
			t.Errorf("%s: got %+v, want success, and no remark unless the token has limits", tc.command, r)
		}
		if strings.HasPrefix(tc.command, "token create") && (strings.Contains(r.out, "limit") || strings.Contains(r.out, "budget")) {
			t.Errorf("%s: got the output %q, want only Vault's fields", tc.command, r.out)
		}
		for _, want := range tc.want {
			if !strings.Contains(strings.Join(strings.Fields(r.errOut), " "), want) {
				t.Errorf("%s: got %q on standard error, want %q", tc.command, r.errOut, want)
			}
		}
	}
	r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": apitest.RootID}, "", "token", "list")
	if !strings.Contains(r.out, "root(narrowed)") {
		t.Errorf("got the list %+v, want root(narrowed)", r)
	}
}
