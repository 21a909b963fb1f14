package e2e

import (
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/plugintest"
)

func TestDatabasePluginServesEveryNode(t *testing.T) {
	t.Parallel()
	dir, outside := t.TempDir(), plugintest.NewOutside(t)
	b, c := plugintest.Install(t, dir), newCluster(t, 3)
	for _, node := range c.Nodes[1:] { // the first leader lacks the binary, and must use a peer's
		if err := node.PrependConfig(pluginDirectoryOption(dir)); err != nil {
			t.Fatal(err)
		}
	}
	c.Restart(c.Nodes...)
	c.Initialize()
	audit := filepath.Join(t.TempDir(), "audit.log")
	c.Write("sys/audit/file", fields{"type": "file", "options": fields{"file_path": audit}})
	c.Write("sys/mounts/database", fields{"type": "database"})
	c.AwaitStatus(204, c.Nodes[1], "PUT", "sys/plugins/catalog/database/test", c.Root,
		fields{"command": b.Command, "sha256": b.SHA256, "args": []string{"database"}})
	c.Expect(204, c.Nodes[1], "PUT", "database/config/main", c.Root, fields{ // a 200 would bring a warning
		"plugin_name": "test", "directory": string(outside), "username": "root", "password": plugintest.RootPassword,
		"api_key": "marked-key", "allowed_roles": "*",
	})
	c.Write("database/roles/app", fields{"db_name": "main"})
	c.Write("database/roles/crash", fields{"db_name": "main", "creation_statements": "fault:crash"})
	c.Write("database/rotate-root/main", nil)

	holder := c.Create(c.Nodes[0], c.Root, fields{"policies": []string{"root"}, "ttl": "1h"})
	for _, node := range c.Nodes {
		rs := c.Expect(200, node, "GET", "database/creds/app", holder, nil)
		c.Write("sys/leases/renew", fields{"lease_id": rs.Text("lease_id")})
		if u, err := outside.User(rs.Text("data", "username")); err != nil || u.Password != rs.Text("data", "password") || u.Renewals != 1 {
			t.Fatalf("%s: got %+v, %v, want the issued user with one renewal", node.Name, u, err)
		}
	}
	c.Expect(503, c.Nodes[2], "GET", "database/creds/crash", holder, nil)
	c.Await("the revocation of the user that no answer named", func() bool { return len(outside.Users()) == 3 })

	static := outside.Users()[0] + "-static"
	if err := outside.PutUser(static, plugintest.User{}); err != nil {
		t.Fatal(err)
	}
	c.Write("database/static-roles/s", fields{"db_name": "main", "username": static, "rotation_period": "5s"})
	first, _ := outside.User(static)
	c.Write("auth/token/revoke", fields{"token": holder})
	c.Await("the end of the token's users", func() bool { return len(outside.Users()) == 1 })
	c.Await("a rotation by the leader", func() bool { u, err := outside.User(static); return err == nil && u.Password != first.Password })

	files := []string{audit}
	for _, node := range c.Nodes {
		node.Kill()
		files = append(files, node.Log())
		_ = filepath.WalkDir(node.Data(), func(path string, e fs.DirEntry, _ error) error {
			if e.Type().IsRegular() {
				files = append(files, path)
			}
			return nil
		})
	}
	for _, file := range files {
		text := cmdtest.ReadFile(t, file)
		for _, secret := range []string{"marked-key", plugintest.RootPassword, outside.Root(), first.Password} {
			if strings.Contains(text, secret) {
				t.Errorf("%s contains the secret %q", file, secret)
			}
		}
	}
}
