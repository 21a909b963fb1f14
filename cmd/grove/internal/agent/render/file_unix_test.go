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
