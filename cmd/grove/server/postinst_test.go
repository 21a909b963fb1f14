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
)

// newPostinst prepares the package's script for a temporary folder, which stands for /etc/grove and
// /etc/default. All tools of the system but chmod succeed without effect, and the cluster is already
// initialized. Its tests are not parallel: until its exec, the child would keep the ports of restarting
// nodes busy.
func newPostinst(t *testing.T) (dir string, run func(args string) ([]byte, error)) {
	if runtime.GOOS != "linux" {
		t.Skip("the package is for Linux")
	}
	dir, tools := t.TempDir(), t.TempDir()
	for _, tool := range strings.Fields("getent chown install deb-systemd-helper deb-systemd-invoke systemctl grove") {
		script := "#!/bin/sh\n[ " + tool + " != grove ]\n"
		if err := os.WriteFile(filepath.Join(tools, tool), []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	script := strings.NewReplacer("/etc/grove", dir, "/etc/default", dir, "/run/systemd/system", dir).
		Replace(cmdtest.ReadFile(t, "../../../scripts/debian/postinst"))
	return dir, func(args string) ([]byte, error) {
		cmd := exec.Command("sh", append([]string{"-c", script, "postinst"}, strings.Fields(args)...)...)
		cmd.Env = []string{"PATH=" + tools + ":/usr/bin:/bin"}
		return cmd.CombinedOutput()
	}
}

func TestPostinstKeepsTheRootToken(t *testing.T) {
	dir, postinst := newPostinst(t)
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
	dir, postinst := newPostinst(t)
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
