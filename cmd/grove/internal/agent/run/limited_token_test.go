package run

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestCutPoliciesAreNamedWhenTheyMayMatter(t *testing.T) {
	const (
		created   = `{"auth":{"client_token":"child"}}`
		oldServer = `{"auth":{"client_token":"child","identity_policies":["other","team"]}}`
	)
	for name, test := range map[string]struct {
		policies, response, command, want string
	}{
		"the command fails":       {"own", created, "false", "add -policy=team -policy=other"},
		"the command succeeds":    {"own", created, "true", ""},
		"nothing is cut":          {"own team other", created, "false", ""},
		"the server cuts nothing": {"own team", oldServer, "true", "upgrade it"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, test.response)
		}))
		t.Cleanup(server.Close)
		var got string
		j := &Job{
			Args: []string{test.command}, Policies: strings.Fields(test.policies), Caller: client.New(server.URL, "caller"),
			CheckLimits: func(*client.Response) error { return nil },
			Warn:        func(format string, args ...any) { got += fmt.Sprintf(format, args...) },
		}
		h := newHolder(t.Context(), j, "the token", &api.SecretAuth{
			ClientToken: "run", EntityID: "amy", TokenPolicies: []string{"own"}, IdentityPolicies: []string{"team", "other"},
		})
		if _, err := j.runBelow(t.Context(), cmdtest.Env(nil), h, withheld{}); err != nil {
			got += err.Error()
		}
		if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
