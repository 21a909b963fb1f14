package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/plugintest"
)

func TestMountChangesItsVersionWithoutLosingALease(t *testing.T) {
	t.Parallel()
	dir, outside := t.TempDir(), plugintest.NewOutside(t)
	b, c := plugintest.Install(t, dir), start(t, 3, pluginDirectoryOption(dir))
	const registration = "sys/plugins/catalog/secret/example"
	call := func(node, status int, method, path string, body map[string]any) string {
		t.Helper()
		return fmt.Sprint(c.Expect(status, c.Nodes[node], method, path, c.Root, body).Body)
	}
	awaitProcess := func(what string, ok func(pid, description string) bool) (pid string) {
		t.Helper()
		c.Await(what, func() bool {
			r, _ := e2etest.Call(c.Nodes[2], "GET", "example/process", c.Root, nil)
			data, _ := r.Body["data"].(map[string]any)
			pid = fmt.Sprint(data["pid"])
			return r.Status == 200 && ok(pid, fmt.Sprint(data))
		})
		return pid
	}
	for node, version := range []string{"v1.0.0", "v2.0.0"} {
		call(node, 204, "PUT", registration, map[string]any{
			"command": b.Command, "sha256": b.SHA256, "version": version, "env": "MARK=marked-" + version,
		})
	}
	call(2, 204, "POST", "sys/mounts/example", map[string]any{"type": "example", "plugin_version": "v1.0.0"})
	c.Write("example/config", map[string]any{"directory": string(outside), "password": plugintest.RootPassword})
	lease := map[string]any{"lease_id": c.Write("example/creds/a", nil).Text("lease_id")}
	if got := call(0, 400, "DELETE", registration+"?version=v1.0.0", nil); !strings.Contains(got, "must revoke the leases of example/") {
		t.Errorf("got %s, want a refusal that names the mount", got)
	}

	call(1, 204, "POST", "sys/mounts/example/tune", map[string]any{"plugin_version": "v2.0.0"})
	call(0, 204, "DELETE", registration+"?version=v1.0.0", nil)
	first := awaitProcess("the new version", func(_, description string) bool { return strings.Contains(description, "marked-v2.0.0") })
	call(0, 200, "PUT", "sys/plugins/reload/backend", map[string]any{"mounts": "example"})
	awaitProcess("the reload", func(pid, _ string) bool { return pid != first })
	call(1, 200, "PUT", "sys/leases/renew", lease)

	outside.SetDown(true)
	call(0, 204, "DELETE", "sys/mounts/example", nil)
	if got := call(1, 400, "DELETE", registration+"?version=v2.0.0", nil); !strings.Contains(got, "example/ (removed)") {
		t.Errorf("got %s, want a refusal for the lease of the disabled mount", got)
	}
	outside.SetDown(false)
	c.AwaitStatus(204, c.Nodes[1], "DELETE", registration+"?version=v2.0.0", c.Root, nil)
	if left := outside.Users(); len(left) > 0 {
		t.Errorf("got the users %v, want the new version to revoke that of the old one", left)
	}
	for _, n := range c.Nodes {
		c.NewPage().RunScript("test -z \"$(grep -rl marked-v " + n.Data() + " " + n.Log() + ")\"\n")
	}
}
