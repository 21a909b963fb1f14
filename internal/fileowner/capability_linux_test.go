package fileowner

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestRootKeepsTheFilesThatItCouldNotOpenAgain(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o777); err != nil || os.Chown(dir, 1000, 1000) != nil || os.Geteuid() != 0 {
		t.Skip("NOT ROOT: the owners of files are not tested")
	}
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // capabilities belong to the thread, which ends with this goroutine
		sets := [2]unix.CapUserData{{Effective: 1 << unix.CAP_CHOWN, Permitted: 1 << unix.CAP_CHOWN}}
		err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
		for i := 0; i < 2 && err == nil; i++ {
			err = WriteFile(filepath.Join(dir, "file"), nil, 0o600)
		}
		done <- err
	}()
	if err := <-done; err != nil {
		t.Errorf("writing a file twice with only CAP_CHOWN: %v", err)
	}
}

func TestRefusalOfAnotherUsersLinkNamesTheRemedy(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	if os.Symlink("target", link) != nil || os.Lchown(link, 1000, 1000) != nil || os.Geteuid() != 0 {
		t.Skip("NOT ROOT: the owners of links are not tested")
	}
	if err := CheckLink(link); err == nil || !strings.Contains(err.Error(), "chown -h") {
		t.Errorf("got %v, want a refusal that names chown -h", err)
	}
}
