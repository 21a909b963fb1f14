package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// TestPostinstKeepsTheRootToken runs the package's script on a temporary folder, where all tools of
// the system succeed without effect and the cluster is already initialized.
func TestPostinstKeepsTheRootToken(t *testing.T) {
	// Not parallel: until its exec, the child would keep the ports of restarting nodes busy.
	if runtime.GOOS != "linux" {
		t.Skip("the package is for Linux")
	}
	dir := t.TempDir()
	for _, tool := range strings.Fields("getent chown chmod install deb-systemd-helper deb-systemd-invoke systemctl grove") {
		script := "#!/bin/sh\n[ " + tool + " != grove ]\n"
		if err := os.WriteFile(filepath.Join(dir, tool), []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	script := strings.NewReplacer("/etc/grove", dir, "/run/systemd/system", dir).Replace(cmdtest.ReadFile(t, "../../../scripts/debian/postinst"))
	token := filepath.Join(dir, "root-token")
	for _, args := range []string{"abort-remove", "abort-remove in-favour x 1", "abort-upgrade 0.3.0", "configure 0.2.0", "configure"} {
		cmdtest.WriteFile(t, token, "secret")
		cmd := exec.Command("sh", append([]string{"-c", script, "postinst"}, strings.Fields(args)...)...)
		cmd.Env = []string{"PATH=" + dir + ":/usr/bin:/bin"}
		out, err := cmd.CombinedOutput()
		if got, _ := os.ReadFile(token); err != nil || string(got) != "secret" || (len(out) > 0) != (args == "configure") {
			t.Errorf("postinst %s: %v, printed %q, the token is %q", args, err, out, got)
		}
	}
}
