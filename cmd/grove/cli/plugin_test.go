package cli

import (
	"strings"
	"testing"
)

func TestPluginCommands(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{"data":{"command":"file","auth":["radius"],"detailed":[
		{"type":"auth","name":"radius","version":"v1.0.0","sha256":"ab12"}]}}`))
	vars := map[string]string{"VAULT_ADDR": f.URL, "VAULT_TOKEN": "root", "HOME": t.TempDir()}
	for _, c := range []struct{ args, request, body, out string }{
		{"plugin register -sha256=ab -args=a -args=b,c -env=A=b,c auth radius", "PUT /v1/sys/plugins/catalog/auth/radius", `"args":["a","b,c"],"command":"radius","download":false,"env":["A=b,c"]`, "Registered plugin: radius"},
		{"plugin register -sha256=ab -command=file radius", "PUT /v1/sys/plugins/catalog/radius", `"command":"file"`, "Registered"},
		{"plugin deregister -version=v1.0.0 auth radius", "DELETE /v1/sys/plugins/catalog/auth/radius?version=v1.0.0", "", "Deregistered"},
		{"plugin info -field=command auth radius", "GET /v1/sys/plugins/catalog/auth/radius", "", "file"},
		{"plugin list -detailed auth", "GET /v1/sys/plugins/catalog", "", "ab12"},
		{"plugin list -format=json", "GET /v1/sys/plugins/catalog", "", `"details"`},
		{"plugin reload -plugin=radius -scope=global", "PUT /v1/sys/plugins/reload/backend", `"plugin":"radius","scope":"global"`, "Reloaded plugin: radius"},
		{"plugin reload -type=auth radius", "PUT /v1/sys/plugins/reload/auth/radius", "", "Reloaded plugin"},
		{"plugin reload -mounts=a,b", "PUT /v1/sys/plugins/reload/backend", `"mounts":["a","b"]`, "Reloaded mounts: [a b]"},
		{"auth enable -plugin-version=v1.0.0 radius", "PUT /v1/sys/auth/radius", `"config":{"plugin_version":"v1.0.0"}`, "Enabled"},
		{"secrets tune -plugin-version=v1.0.0 aws", "PUT /v1/sys/mounts/aws/tune", `{"plugin_version":"v1.0.0"}`, "Tuned"},
	} {
		r := runCLI(t.Context(), vars, "", strings.Fields(c.args)...)
		got, _ := f.requests()
		if r.code != 0 || got.method+" "+got.uri != c.request || !strings.Contains(got.body, c.body) || !strings.Contains(r.out, c.out) {
			t.Errorf("grove %s: code %d, asked %+v\nout %q\nerr %q", c.args, r.code, got, r.out, r.errOut)
		}
	}
	for args, want := range map[string]string{
		"plugin register auth radius":            "-sha256 is required",
		"plugin register -sha256=ab secrets aws": "not a supported plugin type",
		"plugin deregister auth":                 "must follow the type",
		"plugin reload":                          "one of -plugin and -mounts",
		"plugin reload -type=auth -mounts=a":     "-type goes with -plugin",
		"plugin runtime list -type=container":    "no container runtimes",
	} {
		if r := runCLI(t.Context(), vars, "", strings.Fields(args)...); r.code != 1 || !strings.Contains(r.errOut, want) {
			t.Errorf("grove %s: got code %d and %q, want 1 and %q", args, r.code, r.errOut, want)
		}
	}
}
