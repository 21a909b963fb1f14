package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/process"
)

const packageSample = "../../../scripts/debian/etc/grove/grove.hcl"

// newPackageScript prepares a script of a package for a temporary folder, which stands for /etc/grove and
// /etc/default, and holds /var/lib/grove as "data". The tools that change the system succeed without effect, and
// the cluster is already initialized. Its tests are not parallel: until its exec, the child would keep the ports
// of restarting nodes busy.
func newPackageScript(t *testing.T, dir, name string) func(args string) ([]byte, error) {
	if runtime.GOOS != "linux" {
		t.Skip("the package is for Linux")
	}
	tools := t.TempDir()
	for _, tool := range strings.Fields("getent userdel chown install deb-systemd-helper deb-systemd-invoke systemctl grove") {
		script := "#!/bin/sh\n[ " + tool + " != grove ]\n"
		if err := os.WriteFile(filepath.Join(tools, tool), []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	script := strings.ReplaceAll(cmdtest.ReadFile(t, "../../../scripts/"+name),
		". /usr/share/grove/seal.sh", cmdtest.ReadFile(t, "../../../scripts/debian/seal.sh"))
	script = strings.NewReplacer("/etc/grove", dir, "/etc/default", dir, "/run/systemd/system", dir,
		"/var/lib/grove", dir+"/data", "/var/log/grove", dir+"/log",
		"/usr/share/grove", filepath.Dir(packageSample)).Replace(script)
	return func(args string) ([]byte, error) {
		cmd := exec.Command("sh", append([]string{"-c", script, name}, strings.Fields(args)...)...)
		cmd.Env = []string{"PATH=" + tools + ":/usr/bin:/bin"}
		return cmd.CombinedOutput()
	}
}

func TestPostinstKeepsTheRootToken(t *testing.T) {
	dir := t.TempDir()
	postinst := newPackageScript(t, dir, "debian/postinst")
	token := filepath.Join(dir, "root-token")
	for _, args := range []string{"abort-remove", "abort-remove in-favour x 1", "abort-upgrade 0.3.0", "configure 0.2.0", "configure"} {
		cmdtest.WriteFile(t, token, "secret")
		out, err := postinst(args)
		if got, _ := os.ReadFile(token); err != nil || string(got) != "secret" || (len(out) > 0) != (args == "configure") {
			t.Errorf("postinst %s: %v, printed %q, the token is %q", args, err, out, got)
		}
	}
}

func TestPackageHidesTheVariablesOfTheService(t *testing.T) {
	private := regexp.MustCompile(`dst: /etc/default/grove,.*mode: 0600`)
	if !private.MatchString(cmdtest.ReadFile(t, "../../../scripts/debian/nfpm.yaml")) {
		t.Error("the package installs /etc/default/grove with another mode than 0600")
	}
	dir := t.TempDir()
	postinst := newPackageScript(t, dir, "debian/postinst")
	file := filepath.Join(dir, "grove")
	cmdtest.WriteFile(t, file, "TRANSIT_TOKEN=secret")
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := postinst("configure 0.5.0"); err != nil {
		t.Fatalf("postinst: %v: %s", err, out)
	}
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	if got := info.Mode().Perm(); got != 0o640 {
		t.Errorf("got the mode %o after an upgrade, want 640", got)
	}
}

func TestPackagesAddTheSampleOnlyToAnEmptyFolder(t *testing.T) {
	for _, c := range []struct {
		upgrade      bool
		before, want string // the files in /etc/grove
	}{
		{false, "", "grove.hcl static-seal.key"},
		{false, "tls.crt", "grove.hcl static-seal.key tls.crt"},
		{false, "static-seal.key", "grove.hcl static-seal.key"},
		{false, "config.hcl", "config.hcl"},
		{false, "config.json", "config.json"},
		{false, "grove.hcl", "grove.hcl"},
		{true, "", ""},
		{true, "config.hcl", "config.hcl"},
		{true, "config.hcl grove.hcl", "config.hcl grove.hcl"},
	} {
		for _, format := range []string{"deb", "rpm"} {
			dir := t.TempDir()
			for name := range strings.FieldsSeq(c.before) {
				cmdtest.WriteFile(t, filepath.Join(dir, name), "# mine")
			}
			run := func(script, first, upgrade string) string {
				if c.upgrade {
					first = upgrade
				}
				out, err := newPackageScript(t, dir, script)(first)
				if err != nil {
					t.Fatalf("%s with %+v: %v: %s", script, c, err, out)
				}
				return string(out)
			}
			if format == "deb" {
				out := run("debian/postinst", "configure", "configure 0.7.0")
				if got, want := strings.Contains(out, "makes no cluster"), !c.upgrade && c.before == c.want; got != want {
					t.Errorf("deb with %+v: omits init: got %v, want %v", c, got, want)
				}
			} else {
				run("rpm/preinstall", "1", "2")
				if !strings.Contains(c.before, "grove.hcl") { // as rpm does
					cmdtest.WriteFile(t, filepath.Join(dir, "grove.hcl"), cmdtest.ReadFile(t, packageSample))
				}
				run("rpm/postinstall", "1", "2")
			}
			var names []string
			entries, _ := os.ReadDir(dir)
			for _, e := range entries {
				names = append(names, e.Name())
				if strings.Contains(c.before, e.Name()) && cmdtest.ReadFile(t, filepath.Join(dir, e.Name())) != "# mine" {
					t.Errorf("%s with %+v: %s has changed", format, c, e.Name())
				}
			}
			if got := strings.Join(names, " "); got != c.want {
				t.Errorf("%s with %+v: got the files %q", format, c, got)
			}
		}
	}
}

// installPackage runs the scripts of a first installation, and returns their output.
func installPackage(t *testing.T, dir, format string) string {
	t.Helper()
	script, args := "debian/postinst", "configure"
	if format == "rpm" {
		script, args = "rpm/postinstall", "1"
		cmdtest.WriteFile(t, filepath.Join(dir, "grove.hcl"), cmdtest.ReadFile(t, packageSample))
	}
	out, err := newPackageScript(t, dir, script)(args)
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

func TestPackagesGenerateASealAndKeepItsKey(t *testing.T) {
	for _, format := range []string{"deb", "rpm"} {
		dir := t.TempDir()
		keyFile, configFile := filepath.Join(dir, "static-seal.key"), filepath.Join(dir, "grove.hcl")
		if out := installPackage(t, dir, format); !strings.Contains(out, keyFile) || !strings.Contains(out, "Keep a copy") {
			t.Errorf("%s: got %q, want the place of the key and the advice to copy it", format, out)
		}
		c, warnings, err := readConfig([]string{dir}, &process.Env{Getenv: func(string) string { return "" }})
		if err != nil || len(warnings) > 0 || c.Seal.active == nil {
			t.Fatalf("%s: got %v and the warnings %q, want an active seal", format, err, warnings)
		}
		if info, err := os.Stat(keyFile); err != nil || info.Mode().Perm() != 0o640 {
			t.Errorf("%s: got %v, %v, want a key with the mode 640", format, info, err)
		}

		key, config := cmdtest.ReadFile(t, keyFile), cmdtest.ReadFile(t, configFile)
		if out, err := newPackageScript(t, dir, "debian/postrm")("purge"); err != nil {
			t.Fatalf("postrm: %v: %s", err, out)
		}
		installPackage(t, dir, format)
		if cmdtest.ReadFile(t, keyFile) != key || cmdtest.ReadFile(t, configFile) != config {
			t.Errorf("%s: a purge and another installation have changed the seal", format)
		}
	}
}

func TestPackagesGenerateNoKeyForDataOrAnotherSeal(t *testing.T) {
	for file, content := range map[string]string{"data/credentials.json": "{}", "grove": "VAULT_SEAL_TYPE=transit"} {
		for _, format := range []string{"deb", "rpm"} {
			dir := t.TempDir()
			if err := os.Mkdir(filepath.Join(dir, "data"), 0o700); err != nil {
				t.Fatal(err)
			}
			cmdtest.WriteFile(t, filepath.Join(dir, file), content)
			installPackage(t, dir, format)
			_, err := os.Stat(filepath.Join(dir, "static-seal.key"))
			if err == nil || cmdtest.ReadFile(t, filepath.Join(dir, "grove.hcl")) != cmdtest.ReadFile(t, packageSample) {
				t.Errorf("%s with %s: got a seal, want none", format, file)
			}
		}
	}
}
