package server

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func TestNotify(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "n")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	env := func(socket string) *process.Env {
		return &process.Env{Getenv: func(k string) string { return map[string]string{"NOTIFY_SOCKET": socket}[k] }}
	}
	if err := process.NotifySystemd(env(name), "READY=1"); err != nil {
		t.Fatal(err)
	}
	conn.SetReadDeadline(time.Now().Add(cmdtest.Timeout))
	b := make([]byte, 64)
	if n, err := conn.Read(b); err != nil || string(b[:n]) != "READY=1" {
		t.Errorf("systemd was told %q, %v", b[:n], err)
	}
	if err := process.NotifySystemd(env(""), "READY=1"); err != nil {
		t.Errorf("without systemd: %v", err)
	}
	if err := process.NotifySystemd(env(name+"gone"), "READY=1"); err == nil {
		t.Error("no error for a missing socket")
	}
}

// TestSystemdUnit verifies the packaged systemd unit and configuration.
func TestSystemdUnit(t *testing.T) {
	// Not parallel: until its exec, the child would keep the ports of restarting nodes busy.
	if _, warnings, err := loadConfig([]string{"../../../scripts/debian/etc/grove"}, &process.Env{Getenv: func(string) string { return "" }}); err != nil || len(warnings) > 0 {
		t.Errorf("the packaged configuration: %v, %v", err, warnings)
	}
	b, err := os.ReadFile("../../../scripts/systemd/grove.service")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(b), "\nStartLimitIntervalSec=0\n") {
		t.Error("systemd gives up on a node that cannot start for a while, because its disk is full for example")
	}
	if !strings.Contains(string(b), "\nTimeoutStartSec=infinity\n") {
		t.Error("systemd ends a node that takes long to load its state")
	}
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("SKIPPED: no systemd-analyze here, so that scripts/systemd/grove.service is not verified")
	}
	self, err := os.Executable() // systemd requires an existing program
	if err != nil {
		t.Fatal(err)
	}
	unit := filepath.Join(t.TempDir(), "grove.service")
	if err := os.WriteFile(unit, []byte(strings.ReplaceAll(string(b), "/usr/bin/grove", self)), 0o644); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(analyze, "verify", "--man=no", "--recursive-errors=no", unit).CombinedOutput()
	if err != nil || strings.Contains(string(out), "grove.service") {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}
