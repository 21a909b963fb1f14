//go:build unix

package render

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
)

func TestCreatedFileObeysTheUmaskAndInheritsNoOwner(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	sink := config.File{Path: filepath.Join(t.TempDir(), "token"), Mode: config.DefaultSinkMode}
	cmdtest.WriteFile(t, sink.Path, "token")
	_ = os.Chown(sink.Path, 65534, 65534) // works only for root
	if err := CreateFile(sink, []byte("token")); err != nil {
		t.Fatal(err)
	}
	info, _ := os.Stat(sink.Path)
	if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != os.Getuid() || info.Mode() != 0o600 {
		t.Errorf("got the owner %d and the mode %o, want %d and 600", owner, info.Mode(), os.Getuid())
	}
}

func TestOnlyANewFileGetsTheDefaultMode(t *testing.T) {
	f := config.File{Path: filepath.Join(t.TempDir(), "out")}
	for _, want := range []os.FileMode{0o640, 0o604} {
		if _, err := WriteFile(f, []byte(want.String())); err != nil {
			t.Fatal(err)
		}
		if info, _ := os.Stat(f.Path); info.Mode() != want {
			t.Errorf("got the mode %o, want %o", info.Mode(), want)
		}
		if err := os.Chmod(f.Path, 0o604); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOthersReadNewFilesOnlyInTheInjectorsFolder(t *testing.T) {
	for path, want := range map[string]os.FileMode{
		"/vault/secrets/a": 0o644, "/vault/secrets/a/b": 0o644, "/vault/secrets/../a": 0o640, "/vault/secrets-2/a": 0o640,
	} {
		if got := defaultMode(path); got != want {
			t.Errorf("%s: got the mode %o, want %o", path, got, want)
		}
	}
}
