package cli

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/process"
)

func TestSSHArgumentsAreUnchanged(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]string{
		"ssh -role web -no-exec host -tt ls -la": "ssh --role web --no-exec host -tt ls -la",
		"ssh -role=web -- -p22 host":             "ssh --role=web -- -p22 host",
		"read ssh/roles/web -field=ttl":          "read ssh/roles/web --field=ttl",
	} {
		args := strings.Fields(typed)
		if got := strings.Join(restoreSSHArguments(&process.Env{}, normalizeFlags(args), args), " "); got != want {
			t.Errorf("%s: got %q, want %q", typed, got, want)
		}
	}
}
