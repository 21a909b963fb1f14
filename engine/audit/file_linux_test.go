package audit

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestFileOfARunAsRoot(t *testing.T) {
	const serviceUser = 65534
	dir := t.TempDir()
	if os.Geteuid() != 0 || os.Chown(dir, serviceUser, serviceUser) != nil {
		t.Skip("the test needs root")
	}
	created := &file{path: filepath.Join(dir, "new", "audit.log")}
	if err := created.open(); err != nil {
		t.Fatal(err)
	}
	created.close()
	for _, name := range []string{created.path, filepath.Dir(created.path)} {
		var st syscall.Stat_t
		if err := syscall.Stat(name, &st); err != nil || st.Uid != serviceUser {
			t.Errorf("%s: got the owner %d, %v; want %d", name, st.Uid, err, serviceUser)
		}
	}
	for owner, followed := range map[int]bool{0: true, serviceUser: false} {
		linked := &file{path: filepath.Join(t.TempDir(), "link")}
		if err := errors.Join(os.Symlink(created.path, linked.path), os.Lchown(linked.path, owner, owner)); err != nil {
			t.Fatal(err)
		}
		err := linked.open()
		if (err == nil) != followed {
			t.Errorf("a link of user %d: got %v, want it followed: %v", owner, err, followed)
		}
		if err == nil {
			linked.close()
		}
	}
}
