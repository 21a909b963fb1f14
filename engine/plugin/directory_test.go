package plugin_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/engine/plugin"
)

func TestCheckConfinesAndVerifiesFiles(t *testing.T) {
	parent, content := t.TempDir(), []byte("binary")
	dir := filepath.Join(parent, "plugins")
	in := func(name string) string { return filepath.Join(dir, name) }
	if err := errors.Join(
		os.MkdirAll(in("..data"), 0o755), os.WriteFile(filepath.Join(parent, "outer"), content, 0o755),
		os.WriteFile(in("good"), content, 0o700), os.Chmod(in("good"), 0o755), os.WriteFile(in("..data/file"), content, 0o755),
		os.WriteFile(in("other"), []byte("other"), 0o755), os.WriteFile(in("plain"), content, 0o644),
		os.WriteFile(in("open"), content, 0o755), os.Chmod(in("open"), 0o777), syscall.Mkfifo(in("pipe"), 0o755),
		os.Symlink("..data/file", in("inward")), os.Symlink("../outer", in("outward")),
	); err != nil {
		t.Fatal(err)
	}
	normal := plugin.Config{Directory: dir}
	for _, c := range []struct {
		cfg           plugin.Config
		command, want string
	}{
		{normal, "good", ""},
		{normal, "inward", ""},
		{normal, "outward", "leads out of the directory"},
		{normal, "../outer", "without a folder"},
		{normal, "nosuch", "no such file"},
		{normal, "other", "was altered"},
		{normal, "plain", "not executable"},
		{normal, "open", "everyone may write"},
		{normal, "pipe", "not a regular file"},
		{normal, "..data", "not a regular file"},
		{plugin.Config{}, "good", "plugin_directory is not set"},
		{plugin.Config{Directory: in("good")}, "good", "not a directory"},
		{plugin.Config{Directory: dir, FileUID: new(os.Geteuid())}, "good", ""},
		{plugin.Config{Directory: dir, FileUID: new(os.Geteuid() + 1)}, "good", "plugin_file_uid"},
		{plugin.Config{Directory: dir, FilePermissions: 0o755}, "good", ""},
		{plugin.Config{Directory: dir, FilePermissions: 0o750}, "good", "plugin_file_permissions"},
	} {
		err := plugin.NewRunner(c.cfg).Check(plugin.Binary{Name: "p", Command: c.command, SHA256: fmt.Sprintf("%X", sha256.Sum256(content))})
		if got := fmt.Sprint(err); (err == nil) != (c.want == "") || !strings.Contains(got, c.want) || strings.Contains(got, parent) {
			t.Errorf("%s with %+v: got %v, want %q and no path", c.command, c.cfg, err, c.want)
		}
	}
}

func TestNilRunnerRunsNothing(t *testing.T) {
	var r *plugin.Runner
	defer r.Close()
	_, err := r.Backend(plugin.BackendConfig{}).Start(t.Context())
	wantError(t, err, plugin.NoDirectory, false)
	wantError(t, r.CheckDirectory(), plugin.NoDirectory, false)
}

func TestValidate(t *testing.T) {
	sum := strings.Repeat("a", 64)
	for want, b := range map[string]plugin.Binary{
		"<nil>":            {Command: "p", SHA256: sum, Args: []string{"-x"}, Env: []string{"A=", "TMPDIR=/var"}},
		"without a folder": {Command: "/bin/sh", SHA256: sum},
		"64 hexadecimal":   {Command: "p", SHA256: sum[2:]},
		"NUL":              {Command: "p", SHA256: sum, Args: []string{"\x00"}},
		"KEY=value":        {Command: "p", SHA256: sum, Env: []string{"secret"}},
		"handshake":        {Command: "p", SHA256: sum, Env: []string{"PLUGIN_CLIENT_CERT=x"}},
	} {
		if err := b.Validate(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%+v: got %v, want %s", b, err, want)
		}
	}
}
