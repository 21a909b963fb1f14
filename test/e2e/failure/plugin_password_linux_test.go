package failure

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/plugintest"
)

// TestPluginPasswords takes passwords through rotations and restores, and then searches all files for them.
func TestPluginPasswords(t *testing.T) {
	t.Parallel()
	c := startWithPlugin(t, "snapshot_threshold = 1", `snapshot_interval = "1s"`)
	dir := t.TempDir()
	archive, audit, backup := filepath.Join(dir, "archive"), filepath.Join(dir, "audit.log"), filepath.Join(dir, "backup")
	c.Write("sys/storage/raft/archive/config", map[string]any{"storage_type": "local", "path_prefix": archive})
	c.Write("sys/audit/file", map[string]any{"type": "file", "options": map[string]string{"file_path": audit}})
	secrets := map[string]string{
		"the environment of a registration": "marked-environment", "the configured password": plugintest.RootPassword,
		"a stored value": "marked-stored-value", "the password of a login": "marked-login-password",
	}
	const mountName = "searched-engine" // stored in clear, which shows that the search can find something
	engine := c.mountEngine(mountName, "API_KEY="+secrets["the environment of a registration"])
	database := c.mountDatabase("sql")
	c.Write(mountName+"/data/key", map[string]any{"value": secrets["a stored value"]})
	c.register(plugin.Auth, "logins", c.binary.Command)
	c.Write("sys/auth/logins", map[string]any{"type": "logins"})
	login := map[string]any{"password": secrets["the password of a login"]}
	c.Write("auth/logins/users/ada", login)
	token := c.Write("auth/logins/login/ada", login).Text("auth", "client_token")

	// Each step needs a secret in its plugin: the root passwords, the data of a lease, and that of a login.
	lease := c.Expect(200, c.Nodes[0], "GET", mountName+"/creds/app", c.Root, nil)
	secrets["the password in a lease"] = lease.Text("data", "password")
	wantAllWorks := func(when string) {
		t.Helper()
		for _, nd := range c.Nodes {
			for _, mount := range []string{mountName, "sql"} {
				r := c.Expect(200, nd, "GET", mount+"/creds/app", c.Root, nil)
				secrets[fmt.Sprintf("a password of %s from %s %s", mount, nd.Name, when)] = r.Text("data", "password")
			}
			c.Expect(200, nd, "POST", "sys/leases/renew", c.Root, map[string]any{"lease_id": lease.Text("lease_id")})
			c.Expect(200, nd, "POST", "auth/token/renew-self", token, nil)
		}
	}
	rotate := func(when string) {
		t.Helper()
		for path, outside := range map[string]plugintest.Outside{mountName + "/rotate-root": engine, "sql/rotate-root/main": database} {
			old := outside.Root()
			if c.Write(path, nil); outside.Root() == old {
				t.Fatalf("%s has not changed the password", path)
			}
			secrets[fmt.Sprintf("the password of %s %s", path, when)] = outside.Root()
		}
	}
	wantAllWorks("at first")

	c.WantOutput(c.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", backup)
	c.wantRestored(func() { rotate("after the backup") }, func() {
		c.duringRotation(mountName, engine, func() {
			c.WantOutput(c.Nodes[0], 0, "", "operator", "raft", "snapshot", "restore", backup)
		})
	})
	wantAllWorks("after the restore of a backup")

	moment := c.Write("sys/grove/check", nil).Body["data"].(map[string]any)["index"]
	c.wantRestored(func() { rotate("after the moment") }, func() {
		c.Write("sys/storage/raft/archive/restore", map[string]any{"index": moment})
	})
	wantAllWorks("after the restore of a moment")

	c.Kill()
	places := map[string]bool{backup: true, audit: true, archive: false} // whether names are in clear there
	for _, nd := range c.Nodes {
		places[nd.Data()], places[filepath.Join(nd.Data(), "snapshots")], places[nd.Log()] = true, true, false
	}
	for place, hasNames := range places {
		files := e2etest.ReadFiles(place)
		if len(files) == 0 || hasNames && !e2etest.AnyContains(files, mountName) {
			t.Errorf("the %d files at %s lack the name %s, so the search proves nothing", len(files), place, mountName)
		}
		for what, secret := range secrets {
			if slices.ContainsFunc(e2etest.Encodings([]byte(secret)), func(form string) bool { return e2etest.AnyContains(files, form) }) {
				t.Errorf("%s contains %s", place, what)
			}
		}
	}
}

// wantRestored makes a change and a token, and checks that the restore takes the token away on all nodes.
func (c *pluginCluster) wantRestored(change, restore func()) {
	c.T.Helper()
	change()
	later := c.Create(c.Nodes[0], c.Root, nil)
	restore()
	for _, nd := range c.Nodes {
		c.AwaitStatus(403, nd, "GET", "auth/token/lookup-self", later, nil)
	}
}

// duringRotation makes a change while a rotation has set a password that it has not stored yet. The rotation goes on
// when the mount refuses new calls.
func (c *pluginCluster) duringRotation(mount string, outside plugintest.Outside, change func()) {
	c.T.Helper()
	rotation := c.callInBackground(c.Nodes[1], "POST", mount+"/rotate-root", map[string]any{"fault": "hold"})
	c.awaitHeld(outside, 1)
	var changing sync.WaitGroup
	changing.Go(change)
	defer changing.Wait()
	c.AwaitStatus(503, c.Nodes[2], "GET", mount+"/echo", c.Root, nil)
	outside.Release()
	if r := rotation(); r.Status != 204 {
		c.T.Errorf("the rotation has ended with %d %s, want 204", r.Status, r.Raw)
	}
}
