package cli

import (
	"strings"
	"testing"
)

func TestPathHelp(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	vars := map[string]string{"GROVE_ADDR": s.addrs[0], "GROVE_TOKEN": s.root}
	for _, tt := range []struct {
		args string
		code int
		want string
	}{
		{"/auth/token/create/", 0, "POST auth/token/create\n"},
		{"auth/token/roles/{role_name}", 0, "allowed_policies (list)"},
		{"sys/grove/authorize", 0, "Checks up to 1,000 capabilities"},
		{"/", 0, "GET sys/health"},
		{"-format=json sys/audit", 0, `"x-vault-sudo": true`},
		{"auth/nothing", 2, "no route is at or below this path"},
	} {
		r := runCLI(t.Context(), vars, "", append([]string{"path-help"}, strings.Fields(tt.args)...)...)
		if r.code != tt.code || !strings.Contains(r.out+r.errOut, tt.want) {
			t.Errorf("path-help %s: got code %d and %.300s%s, want code %d and %q", tt.args, r.code, r.out, r.errOut, tt.code, tt.want)
		}
	}
}
