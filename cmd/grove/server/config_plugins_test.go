package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

const plainListener = "\nlistener \"tcp\" { tls_disable = true }\n"

var someSum = strings.Repeat("aB", 32)

func TestFaultyPluginOptionsAreOnlyWarnings(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	inDir, valid := fmt.Sprintf("plugin_directory = %q\n", dir), fmt.Sprintf(`command = "a", sha256sum = %q`, someSum)
	image := fmt.Sprintf(`plugin "secret" "a" { image = "127.0.0.1:1/a", version = "v1", sha256sum = %q }`, someSum)
	for _, c := range []struct {
		text, want string
		runs       bool // the node has a plugin directory
	}{
		{`plugin_directory = "/does/not/exist"`, "runs no plugins: plugin_directory is unusable", true},
		{`plugin_directory = ["a"]`, "want a string", false},
		{`plugin_directory = "~/plugins"`, "runs no plugins", false},
		{inDir + `plugin_file_uid = "grove"`, "want the number of a user", false},
		{inDir + `plugin_file_uid = [1]`, "runs no plugins", false},
		{inDir + `plugin_file_uid = 54321`, "plugin_file_uid is 54321", true},
		{inDir + `plugin_file_permissions = "rwx"`, "want an octal mode", false},
		{inDir + fmt.Sprintf(`log_file = "%s/log"`, dir), "a log of the configuration", false},
		{inDir + fmt.Sprintf(`audit "file" "a" { options { file_path = "%s/log" } }`, dir), "a log of the configuration", false},
		{`plugin = 3`, "needs a type and a name", false},
		{`plugin "secret" "a" { ` + valid + ` }`, "needs the option plugin_directory", false},
		{inDir + `plugin "secret" "a" { ` + valid + ` }`, "only with plugin_auto_register = true", true},
		{`plugin "kms" "a" { ` + valid + ` }`, "auth, database or secret", false},
		{`plugin "secret" "a" { image = "x" }`, "an image needs a version", false},
		{`plugin "secret" "a" { image = "x:v1" }`, "needs sha256sum", false},
		{`plugin "secret" "a" { image = "x:v1", ` + valid + ` }`, "image and command exclude each other", false},
		{`plugin "secret" "a" { image = "x", version = "latest" }`, "semantic version", false},
		{image, "plugin_directory and plugin_auto_download = true and plugin_auto_register = true", false},
		{inDir + image, "set plugin_auto_download = true, or run `grove plugin init`", true},
		{inDir + `plugin_auto_download = "sometimes"`, "want true or false", true},
		{inDir + "plugin_auto_download = true\nplugin_download_max_size = \"1MB\"\n" + image, "is not downloaded: plugin_download_max_size", true},
		{inDir + `plugin_download_behavior = "fail"`, "has no effect on a server", true},
		{`plugin "secret" "a" { command = "a" }`, "command and sha256sum are needed", false},
		{`plugin "secret" "a" { ` + valid + `, version = "new" }`, "semantic version", false},
		{`plugin "secret" "a" { ` + valid + `, sandbox = true }`, `unknown option "sandbox"`, false},
	} {
		files := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.RaftStorage + plainListener + c.text})
		_, nc, warnings, err := validateConfig([]string{files}, cmdtest.Env(nil))
		if err != nil {
			t.Errorf("%s: got %v, want only a warning", c.text, err)
		} else if !strings.Contains(strings.Join(warnings, "\n"), c.want) || (nc.plugins.Directory != "") != c.runs {
			t.Errorf("%s: got %q and the directory %q, want %q", c.text, warnings, nc.plugins.Directory, c.want)
		}
	}
}

func TestPluginBlocksInBothSyntaxes(t *testing.T) {
	t.Parallel()
	files := cmdtest.WriteFiles(t, map[string]string{
		"a.hcl": cmdtest.RaftStorage + plainListener + fmt.Sprintf(`plugin_file_permissions = 0750
			plugin_directory = "/plugins"
			plugin "secret" "aws" { command = "old", version = "v1.0.0", sha256sum = %q }
			plugin "auth" "aws" { command = "login", sha256sum = %[1]q }`, someSum),
		"b.json": fmt.Sprintf(`{"plugin": [{"secret": {"aws": {"command": "new", "version": "1.0", "sha256sum": %q,
			"args": ["-a"], "env": ["A=b,c"]}}}]}`, someSum),
	})
	c, _, err := loadConfig([]string{files}, cmdtest.Env(nil))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, b := range c.Plugins.Blocks {
		got = append(got, fmt.Sprint(b.Ref, ": ", b.binary.Command, b.binary.Args, b.binary.Env))
	}
	const want = "[auth plugin aws: login[] [] secret plugin aws v1.0.0: new[-a] [A=b,c]]"
	if mode := c.runnerConfig().FilePermissions; fmt.Sprint(got) != want || mode != 0o750 {
		t.Errorf("got %s, %q and the mode %o; want %s and 750", got, c.Plugins.BlockErrors, mode, want)
	}
}
