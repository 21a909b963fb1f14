package cli

import (
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestEmptyTokenVariableMeansNoToken(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(apitest.NewServer(t).Handler)
	defer server.Close()
	type vars = map[string]string
	const root = apitest.RootID
	for _, tc := range []struct {
		program, command string
		vars             vars
		code             int
		want             string
	}{
		{"grove", "token lookup", vars{}, 0, "accessor"},
		{"grove", "token lookup", vars{"VAULT_TOKEN": ""}, 2, "VAULT_TOKEN is empty"},
		{"grove", "token lookup", vars{"BAO_TOKEN": ""}, 2, "BAO_TOKEN is empty"},
		{"grove", "token lookup", vars{"GROVE_TOKEN": "", "VAULT_TOKEN": root}, 2, "GROVE_TOKEN is empty"},
		{"grove", "token lookup", vars{"GROVE_TOKEN": root, "VAULT_TOKEN": ""}, 0, "accessor"},
		{"grove", "print token", vars{"VAULT_TOKEN": ""}, 1, "VAULT_TOKEN is empty"},
		{"grove", "login " + root, vars{"VAULT_TOKEN": ""}, 0, "once you unset VAULT_TOKEN"},
		{"vault", "token lookup", vars{"VAULT_TOKEN": ""}, 0, "accessor"},
		{"bao", "token lookup", vars{"BAO_TOKEN": ""}, 0, "accessor"},
	} {
		tc.vars["VAULT_ADDR"], tc.vars["HOME"] = server.URL, t.TempDir()
		cmdtest.WriteFile(t, filepath.Join(tc.vars["HOME"], ".vault-token"), root)
		var out cmdtest.Buffer
		env := cmdtest.Env(tc.vars)
		env.Program, env.Stdout, env.Stderr = tc.program, &out, &out
		env.Environ = func() (all []string) {
			for name, value := range tc.vars {
				all = append(all, name+"="+value)
			}
			return all
		}
		if code := Run(t.Context(), strings.Fields(tc.command), env); code != tc.code || !strings.Contains(out.String(), tc.want) {
			t.Errorf("%+v: got the exit code %d and %s", tc, code, out.String())
		}
	}
}
