package server

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestIgnoredRestrictionsAreKeptForADiagnosis(t *testing.T) {
	t.Parallel()
	listener := func(option string) string { return "listener \"tcp\" {\ntls_disable = true\n" + option + "\n}\n" }
	for text, want := range map[string]string{
		listener(`chroot_namespace = "red"`):                                               "chroot_namespace",
		listener(`chroot_namespace = "/"`):                                                 "",
		listener(`require_request_header = true`):                                          "",
		listener(`tls_key_exchange_preferences = ["X25519", "P-1"]`):                       "P-1",
		listener(`require_request_header = "yes"`):                                         "require_request_header",
		listener(`max_request_duration = "soon"`):                                          "max_request_duration",
		listener(`custom_response_headers { "all" = { "X-A" = ["b"] } }`):                  "custom_response_headers",
		listener(`disable_unauthed_rekey_endpoints = "yes"`):                               "disable_unauthed_rekey_endpoints",
		listener(`telemetry { disallow_metrics = true, metrics_onyl = true }`):             "telemetry block is ignored",
		listener("") + `audit "file" "a" { options { file_path = "stdout", hide = "x" } }`: `"hide"`,
		listener("") + `initialize "a" { request "b" { operation = "update", path = "auth/userpass/users/amy",
			data = { token_strictly_bind_ip = true } } }`: `request "b": Grove cannot enforce token_strictly_bind_ip`,
		listener(`require_request_header = false`): "",
		listener(`max_request_json_memory = -1`):   "",
		listener(`cors_enabled = true`):            "",
	} {
		c, _, err := loadText(t, cmdtest.RaftStorage+text, nil)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got := strings.Join(c.ignoredRestrictions(), "; "); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestRestrictingOptionsCanBeIgnored(t *testing.T) {
	t.Parallel()
	for _, name := range restrictingOptions {
		if !slices.Contains(ignoredListener, name) && !slices.Contains(formerlyIgnored, name) {
			t.Errorf("got %s among the restricting options, but no listener ignores it", name)
		}
	}
}
