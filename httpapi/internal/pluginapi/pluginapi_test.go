package pluginapi_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/plugintest"
)

type obj = apitest.Obj

const (
	root    = apitest.RootID
	example = "sys/plugins/catalog/secret/example"
)

// server has the test plugin in its plugin directory.
type server struct {
	*apitest.Server
	dir, sum string
}

func newServer(t *testing.T) *server {
	s := &server{dir: t.TempDir()}
	s.sum = plugintest.Install(t, s.dir).SHA256
	runner := plugin.NewRunner(plugin.Config{Directory: s.dir})
	t.Cleanup(runner.Close)
	s.Server = apitest.NewServer(t, apitest.AllEngines, func(c *httpapi.Config) {
		c.Engines.Plugins = runner
		database.HostPlugins(c.Engines.Secrets["database"], runner)
	})
	s.RaiseClusterVersion()
	return s
}

func (s *server) register(path string, fields obj) *apitest.Response {
	s.Helper()
	body := obj{"command": plugintest.Command, "sha256": s.sum}
	maps.Copy(body, fields)
	return s.Put(root, path, body)
}

// generation returns the identity of the process of a mount.
func (s *server) generation(path string) uint64 {
	s.Helper()
	mt, _ := s.Store.Leader.MountTable().Get(path)
	r, _ := catalog.OfMount(&mt)
	p, err := s.Store.Leader.Plugins().Resolve(r)
	if err != nil {
		s.Fatal(err)
	}
	return s.Store.Leader.Plugins().Generation(p, mt.UUID)
}

// wantText looks for texts in the printed body of a success.
func (s *server) wantText(r *apitest.Response, texts ...string) {
	s.Helper()
	got := fmt.Sprint(r.Want(200).Body)
	for _, text := range texts {
		if !strings.Contains(got, text) {
			s.Errorf("got %s, want %q", got, text)
		}
	}
}

func (s *server) alterBinary() {
	path := filepath.Join(s.dir, plugintest.Command)
	if err := errors.Join(os.Remove(path), os.WriteFile(path, []byte("other"), 0o755)); err != nil {
		s.Fatal(err)
	}
}

func TestRegistrationReadsBackWithoutItsEnvironment(t *testing.T) {
	s := newServer(t)
	fields := obj{"version": "1.2", "args": []string{"secret", "a,b"}, "env": []string{"KEY=marked-value"}, "sha256": strings.ToUpper(s.sum)}
	s.register(example, fields).Want(204)
	s.Get(root, example+"?version=v1.2.0").Is("data.sha256", s.sum).Is("data.args", []any{"secret", "a,b"}).
		Is("data.env_names", []any{"KEY"}).Is("data.builtin", false).Is("data.command", plugintest.Command)
	s.Get(root, "sys/plugins/catalog/example?version=1.2").Is("data.version", "v1.2.0")
	s.Get(root, example).Want(404)
	s.List(root, "sys/plugins/catalog/secret").Is("data.keys", []any{"database", "example", "kv", "pki", "ssh", "transit", "webhook"})
	s.Get(root, "sys/plugins/catalog/database/mysql-database-plugin").Is("data.builtin", true).Is("data.version", "v1.2.3+builtin.grove")

	var stored bytes.Buffer
	if err := s.Store.Leader.Freeze().Rows(func(_ fsm.RowKind, row any) error {
		if p, ok := row.(catalog.Plugin); ok {
			stored.Write(p.SealedEnv)
		}
		return nil
	}); err != nil || stored.Len() == 0 || bytes.Contains(stored.Bytes(), []byte("marked-value")) {
		t.Errorf("got the stored environment %q, %v; want it encrypted", &stored, err)
	}

	s.Post(root, "sys/mounts/a", obj{"type": "example"}).Want(204)
	before := s.generation("a/")
	if s.register(example, fields).Want(204); s.generation("a/") != before {
		t.Error("an equal registration replaces the process")
	}
	fields["env"] = []string{"KEY=other"}
	if s.register(example, fields).Want(204); s.generation("a/") == before {
		t.Error("another environment keeps the process")
	}
}

func TestRegistrationAsksTheBinary(t *testing.T) {
	s := newServer(t)
	reports := []string{"TESTPLUGIN_VERSION=v2.0.0"}
	s.register("sys/plugins/catalog/login", obj{"command": plugintest.Command + " auth", "type": 0, "env": reports}).Want(204)
	s.Get(root, "sys/plugins/catalog/auth/login?version=v2.0.0").Is("data.args", []any{"auth"})
	s.register(example, obj{"version": "v1.0.0", "env": reports}).Refused(400, "plugin version mismatch")
	s.register(example, obj{"args": "database"}).Refused(400, "of the type database, and not secret")
	s.register("sys/plugins/catalog/x", obj{"env": "TESTPLUGIN_START=exit"}).Refused(400, "cannot learn the type")

	wrong := obj{"sha256": strings.Repeat("0", 64)}
	s.wantText(s.register(example, wrong), "does not run on this node: plugin example was altered")
	s.Post(root, "sys/mounts/a", obj{"type": "example"}).Refused(400, "altered")
	s.register(example, nil).Want(204)
	s.Post(root, "sys/mounts/a", obj{"type": "example"}).Want(204)
	s.register(example, wrong).Refused(400, "would stop a/")
}

func TestRegistrationRefusals(t *testing.T) {
	s := newServer(t)
	for text, fields := range map[string]obj{
		"OCI images":           {"oci_image": "example/image"},
		"no plugin runtimes":   {"runtime": "runsc"},
		"does not download":    {"download": true},
		"missing SHA-256":      {"sha256": ""},
		"64 hexadecimal":       {"sha256": "abc"},
		"missing command":      {"command": " "},
		"without a folder":     {"command": "../" + plugintest.Command},
		"is missing":           {"command": "absent"},
		"command and args":     {"command": plugintest.Command + " a", "args": "b"},
		"KEY=value":            {"env": "value"},
		"semantic version":     {"version": "latest"},
		"reserved metadata":    {"version": "v1.0.0+builtin.grove"},
		"with its arguments a": {"args": []string{"secret", strings.Repeat("a", catalog.MaxPluginBytes)}},
	} {
		s.register(example, fields).Refused(400, text)
	}
	s.register("sys/plugins/catalog/secret/a:b", nil).Refused(400, "letters, digits")
	s.register("sys/plugins/catalog/kms/a", nil).Refused(404, "auth, database or secret")
	s.Get(root, "sys/plugins/runtimes/catalog").Refused(405, "not in containers")

	without := &server{Server: apitest.NewServer(t), sum: s.sum}
	without.register(example, nil).Refused(400, "cluster version 9")
	without.RaiseClusterVersion()
	without.register(example, nil).Refused(400, "plugin_directory is not set")
}

func TestMountSelectsAndChangesItsVersion(t *testing.T) {
	s := newServer(t)
	s.Post(root, "sys/mounts/a", obj{"type": "aws"}).Refused(400, "plugin not found in the catalog: aws. Grove runs aws as an external plugin")
	for _, version := range []string{"v1.9.0", "v1.10.0"} {
		s.register(example, obj{"version": version}).Want(204)
	}
	s.Post(root, "sys/auth/a", obj{"type": "example"}).Refused(400, "plugin not found in the catalog: example")
	s.Post(root, "sys/mounts/a", obj{"type": "plugin", "plugin_name": "plugin"}).Refused(400, "not found in the catalog")
	s.Post(root, "sys/mounts/a", obj{"type": "example", "plugin_version": "v3"}).Refused(400, "registered: v1.9.0, v1.10.0")
	s.Post(root, "sys/mounts/latest", obj{"type": "plugin", "plugin_name": "example"}).Want(204)
	s.Get(root, "sys/mounts/latest").Is("data.type", "example").Is("data.plugin_version", "v1.10.0").Is("data.running_sha256", s.sum)

	s.Post(root, "sys/mounts/a", obj{"type": "example", "config": obj{"plugin_version": "1.9"}}).Want(204)
	uuid, before := s.Get(root, "sys/mounts/a").Text("data.uuid"), s.generation("a/")
	s.Post(root, "sys/mounts/a/tune", obj{"plugin_version": "v3.0.0"}).Refused(400, "not found in the catalog")
	s.Post(root, "sys/mounts/a/tune", obj{"plugin_version": "v1.0.0+builtin.grove"}).Refused(400, "enable a new mount")
	s.Post(root, "sys/mounts/a/tune", obj{"plugin_version": "v1.10.0"}).Want(204)
	s.Get(root, "sys/mounts/a").Is("data.uuid", uuid).Is("data.running_plugin_version", "v1.10.0")
	if s.generation("a/") == before {
		t.Error("another version keeps the process")
	}

	const pin = "sys/plugins/pins/secret/example"
	s.Post(root, pin, obj{"version": "v3.0.0"}).Refused(400, "register it first")
	s.Post(root, pin, obj{"version": "1.9"}).Want(204)
	s.Get(root, pin).Is("data.version", "v1.9.0")
	s.Get(root, "sys/mounts/a").Is("data.plugin_version", "v1.10.0").Is("data.running_plugin_version", "v1.9.0")
	s.Post(root, "sys/mounts/a/tune", obj{"plugin_version": "v1.10.0"}).Want(204) // as Terraform repeats it
	s.Delete(root, example+"?version=v1.9.0").Refused(400, "pinned")
	s.Delete(root, pin).Want(204)
	s.Get(root, pin).Want(404)
	s.Get(root, "sys/mounts/a").Is("data.running_plugin_version", "v1.10.0")
}

func TestPluginWithTheNameOfABuiltinType(t *testing.T) {
	s := newServer(t)
	s.register("sys/plugins/catalog/auth/userpass", obj{"args": "auth", "version": "v1.0.0"}).Want(204)
	s.Post(root, "sys/auth/own", obj{"type": "userpass"}).Want(204)
	s.Post(root, "sys/auth/external", obj{"type": "userpass", "config": obj{"plugin_version": "v1.0.0"}}).Want(204)
	s.Get(root, "sys/auth").Is("data.own/.running_sha256", "").Is("data.external/.running_sha256", s.sum).Is("data.external/.type", "userpass")
	s.Post(root, "sys/auth/own/tune", obj{"plugin_version": "v1.0.0"}).Refused(400, "cannot select non-builtin version")
}

func TestReload(t *testing.T) {
	s := newServer(t)
	const backend = "sys/plugins/reload/backend"
	s.register(example, nil).Want(204)
	s.Post(root, "sys/mounts/a", obj{"type": "example"}).Want(204)
	s.Post(root, "sys/mounts/b", obj{"type": "example"}).Want(204)
	for _, c := range []struct {
		path string
		body obj
		a, b bool // whether the process changes
	}{
		{backend, obj{"plugin": "example", "scope": "global", "mounts": nil}, true, true},
		{backend, obj{"mounts": "a/"}, true, false},
		{backend, obj{"plugin": "pki"}, false, false},
		{backend, obj{"plugin": "unknown"}, false, false},
		{"sys/plugins/reload/secret/example", nil, true, true},
	} {
		a, b := s.generation("a/"), s.generation("b/")
		id := s.Put(root, c.path, c.body).Want(200).Text("data.reload_id")
		if gotA, gotB := s.generation("a/") != a, s.generation("b/") != b; id == "" || gotA != c.a || gotB != c.b {
			t.Errorf("%s %v: got the ID %q and the changes %v, %v; want %v, %v", c.path, c.body, id, gotA, gotB, c.a, c.b)
		}
	}
	s.Put(root, backend, nil).Refused(400, "must be provided")
	s.Put(root, backend, obj{"plugin": "example", "mounts": "a"}).Refused(400, "at the same time")
	s.Put(root, backend, obj{"mounts": "a/below"}).Refused(400, "cannot fetch mount entry")
	s.Put(root, backend, obj{"plugin": "example", "scope": "local"}).Refused(400, "global")
	s.Put(root, "sys/plugins/reload/auth/example", nil).Refused(404, "no plugins were reloaded")
	s.alterBinary()
	s.Put(root, backend, obj{"mounts": "a"}).Refused(400, "altered")
	s.Delete(root, "sys/mounts/a").Want(204)
	if left := s.Store.Leader.Plugins().MountReloads(); len(left) > 0 {
		t.Errorf("got the reloads %v of a disabled mount, want none", left)
	}
}

func TestDeregistrationWarnsOfMounts(t *testing.T) {
	s := newServer(t)
	s.register(example, nil).Want(204)
	s.Post(root, "sys/mounts/a", obj{"type": "example"}).Want(204)
	s.wantText(s.Get(root, "sys/grove/plugins"), "path:a/", "problem: registered:true")
	s.wantText(s.Delete(root, example+"?version="), "still used by a/")
	s.wantText(s.Get(root, "sys/grove/plugins"), "path:a/", "registered:false")
	s.Get(root, "sys/mounts/a").Is("data.running_sha256", "")
	s.Delete(root, example).Want(204)
	s.Delete(root, "sys/plugins/catalog/unknown").Want(204)
	s.Delete(root, "sys/plugins/catalog/secret/pki?version=v1.2.3%2Bbuiltin.grove").Refused(400, "cannot be deleted")
}

func TestConnectionKeepsItsPluginWhileItHasLeases(t *testing.T) {
	s := newServer(t)
	const registration = "sys/plugins/catalog/database/cassandra-database-plugin"
	connection := obj{
		"plugin_name": "cassandra-database-plugin", "directory": string(plugintest.NewOutside(t)), "username": "root",
		"password": plugintest.RootPassword, "allowed_roles": "*",
	}
	s.Post(root, "sys/mounts/db", obj{"type": "database"}).Want(204)
	s.Post(root, "db/config/main", connection).Refused(400, "plugins/database/cassandra")
	s.register(registration, obj{"args": "database"}).Want(204)
	s.Post(root, "db/config/main", connection).Want(204)
	s.Post(root, "db/roles/app", obj{"db_name": "main"}).Want(204)
	s.Get(root, "db/creds/app").Want(200)
	s.wantText(s.Get(root, "sys/grove/plugins"), "leases:1 mount:db/ path:db/config/main removed:false")
	s.Delete(root, registration).Refused(400, "must revoke the leases of db/config/main")
	s.Delete(root, "db/config/main").Want(204)
	s.Delete(root, registration).Refused(400, "db/config/main (removed)")
}
