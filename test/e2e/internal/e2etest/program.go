package e2etest

import (
	"os/exec"
	"strings"
	"testing"
)

// NeedPrograms skips the test unless the programs that a guide calls are installed.
func NeedPrograms(t *testing.T, programs ...string) {
	t.Helper()
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("NO %s: THIS GUIDE IS NOT TESTED", strings.ToUpper(name))
		}
	}
}

// InstalledProgram returns the path of a server, or skips the test.
func InstalledProgram(t *testing.T, name string) string {
	for _, candidate := range []string{name, "/usr/sbin/" + name} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	t.Skipf("NO %s: its configuration is not tested (Debian: apt-get install %[1]s)", name)
	return ""
}
