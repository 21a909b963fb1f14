package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/plugintest"
)

func pluginDirectoryOption(dir string) string { return fmt.Sprintf("plugin_directory = %q\n", dir) }

func TestGuideToPlugins(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := plugintest.Install(t, dir)
	for _, name := range []string{"totp-1.0.0", "totp-1.1.0"} {
		if err := os.Link(filepath.Join(dir, b.Command), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	start(t, 1, pluginDirectoryOption(dir)).OpenPage("docs/plugins.md", "/usr/lib/grove/plugins", dir).Follow()
}

func TestVaultsClientManagesTheCatalog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b, c := plugintest.Install(t, dir), start(t, 1, pluginDirectoryOption(dir))
	log := filepath.Join(t.TempDir(), "audit.log")
	c.Write("sys/audit/file", map[string]any{"type": "file", "options": map[string]string{"file_path": log}})
	sys := e2etest.VaultClient(t, c.Nodes[0].URL, c.Root).Sys()
	for name, typ := range map[string]api.PluginType{"typed": api.PluginTypeSecrets, "untyped": api.PluginTypeUnknown} {
		rs, err := sys.RegisterPluginDetailed(&api.RegisterPluginInput{
			Name: name, Type: typ, Command: b.Command, SHA256: b.SHA256, Version: "1.0.0", Env: []string{"KEY=marked-value"},
		})
		if err != nil || len(rs.Warnings) > 0 {
			t.Fatalf("registering %s: got %+v, %v", name, rs, err)
		}
		got, err := sys.GetPlugin(&api.GetPluginInput{Name: name, Type: api.PluginTypeSecrets, Version: "v1.0.0"})
		if err != nil || got.SHA256 != b.SHA256 || got.Command != b.Command || got.Builtin {
			t.Errorf("reading %s: got %+v, %v", name, got, err)
		}
	}
	list, err := sys.ListPlugins(&api.ListPluginsInput{Type: api.PluginTypeSecrets})
	if text := fmt.Sprint(list); err != nil || !strings.Contains(text, "typed untyped") || !strings.Contains(text, "+builtin.grove") {
		t.Errorf("got the list %s, %v; want both plugins and the built-in engines", text, err)
	}
	if id, err := sys.RootReloadPlugin(t.Context(), &api.RootReloadPluginInput{Plugin: "typed", Type: api.PluginTypeSecrets, Scope: "global"}); id == "" {
		t.Errorf("got no ID of the reload: %v", err)
	}
	if err := sys.DeregisterPlugin(&api.DeregisterPluginInput{Name: "typed", Type: api.PluginTypeSecrets, Version: "v1.0.0"}); err != nil {
		t.Error(err)
	}
	c.Expect(404, c.Nodes[0], "GET", "sys/plugins/catalog/secret/typed?version=v1.0.0", c.Root, nil)
	if records := cmdtest.ReadFile(t, log); strings.Contains(records, "marked-value") || !strings.Contains(records, b.SHA256) {
		t.Errorf("want the hash of the binary in the audit records, and not the environment:\n%s", records)
	}
}

func TestDiagnoseFindsBrokenPlugins(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "plugins")
	if err := os.Mkdir(dir+".away", 0o755); err != nil {
		t.Fatal(err)
	}
	b := plugintest.Install(t, dir+".away")
	block := fmt.Sprintf(`plugin "secret" "example" { command = %q, version = "v1.0.0", sha256sum = %q }`, b.Command, b.SHA256)
	o := newOperator(start(t, 1, pluginDirectoryOption(dir), "plugin_auto_register = true", block, `plugin "secret" "pulled" { image = "x" }`))
	node := o.Nodes[0]
	removeFromConfig := func(words string) {
		o.run(fmt.Sprintf("sed -i '/%s/d' %s", words, node.Config()))
		node.Signal(syscall.SIGHUP)
	}
	o.run("dir=" + dir)

	o.awaitFinding("The plugin directory is unusable")
	o.run("mv $dir.away $dir")
	o.awaitEnd("The plugin directory is unusable")
	o.AwaitStatus(200, node, "GET", "sys/plugins/catalog/secret/example?version=v1.0.0", o.Root, nil)
	if f := o.awaitFinding("A plugin block has no effect"); !strings.Contains(f.Problem, "an image needs a version") {
		t.Errorf("got %q, want the block with an image", f.Problem)
	}
	removeFromConfig("pulled")
	o.awaitEnd("A plugin block has no effect")

	o.shell.RunChecked("grove plugin deregister -version=v1.0.0 secret example # refused: comes from a plugin block\n")
	o.run("grove secrets enable example; mv $dir/testplugin kept; cp /bin/true $dir/testplugin")
	if f := o.awaitFinding("The node cannot run the "); !strings.Contains(f.Problem, "altered") {
		t.Errorf("got %q, want an altered binary", f.Problem)
	}
	o.mend("No node can run a plugin", "mv kept $dir/testplugin")

	removeFromConfig("sha256sum") // the mount keeps the registration, and the API may now remove it
	o.AwaitStatus(200, node, "DELETE", "sys/plugins/catalog/secret/example?version=v1.0.0", o.Root, nil)
	o.mend("The catalog lacks a plugin", "grove secrets disable example")
}

func TestPluginBlockServesInitializeBlocksAndLeavesWithoutUse(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := plugintest.Install(t, dir)
	c := e2etest.New(t, 1, pluginDirectoryOption(dir), "plugin_auto_register = true", staticSeal,
		fmt.Sprintf(`plugin "secret" "example" { command = %q, sha256sum = %q }`, b.Command, b.SHA256), `
initialize "all" {
  request "mount" { operation = "update", path = "sys/mounts/example", data = { type = "example" } }
  request "token" { operation = "update", path = "auth/token/create-orphan", data = { id = "operator", policies = ["root"] } }
}`)
	c.Restart(c.Nodes...)
	node := c.Nodes[0]
	c.AwaitStatus(200, node, "GET", "sys/mounts/example", "operator", nil)
	c.Expect(204, node, "DELETE", "sys/mounts/example", "operator", nil)
	c.NewPage().RunScript("sed -i /sha256sum/d " + node.Config() + "\n")
	node.Signal(syscall.SIGHUP)
	c.AwaitStatus(404, node, "GET", "sys/plugins/catalog/secret/example", "operator", nil)
}

func TestEarlierWritersIntoThePluginDirectoryStopOnlyPlugins(t *testing.T) {
	t.Parallel()
	o := newOperator(start(t, 1))
	node, dir := o.Nodes[0], o.shell.Dir+"/plugins"
	const schedule = "grove write sys/storage/raft/snapshot-auto/config/s interval=1s storage_type=local path_prefix="
	o.run(`mkdir plugins; ln -s plugins link
grove operator archive enable $PWD/link
grove audit enable file file_path=$PWD/link/audit.log
` + schedule + "$PWD/plugins")
	node.Kill()
	b := plugintest.Install(t, dir)
	if err := node.PrependConfig(pluginDirectoryOption(dir)); err != nil {
		t.Fatal(err)
	}
	o.Restart(node)
	o.AwaitLeader()

	o.Write("cubbyhole/a", map[string]any{"b": "c"})
	o.awaitFinding("The plugin directory is unusable")
	register := fmt.Sprintf("grove plugin register -sha256=%s -command=%s secret example", b.SHA256, b.Command)
	o.shell.RunChecked(`grep -c cubbyhole/a plugins/audit.log # prints: 2
` + schedule + `$PWD/plugins file_prefix=upgraded
timeout 60 sh -c 'until ls plugins/upgraded*.snap; do sleep 0.1; done'
grove audit enable -path=new file file_path=$PWD/link/new skip_test=true # refused: is in plugin_directory
grove audit enable -path=new file file_path=$PWD/plugins/sub/new # refused: is in plugin_directory
` + schedule + `$PWD/link/sub # refused: is in plugin_directory
grove operator archive enable $PWD/link/sub # refused: is in plugin_directory
test ! -e plugins/sub
` + register + ` # refused: for the audit device file/, the snapshot schedule s, the archive:
grove audit disable file
` + schedule + `$PWD/snapshots
` + register + ` # refused: for the archive:
grove operator archive enable $PWD/archive
`)
	o.awaitEnd("The plugin directory is unusable")
	o.run(register)
}
