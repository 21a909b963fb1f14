package server

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestRootWritesThePIDOnlyThroughItsOwnLinks(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("the test needs root")
	}
	for owner, followed := range map[int]bool{0: true, 65534: false} {
		target, link := filepath.Join(t.TempDir(), "target"), filepath.Join(t.TempDir(), "link")
		if err := errors.Join(os.Symlink(target, link), os.Lchown(link, owner, owner)); err != nil {
			t.Fatal(err)
		}
		_, err := writePID(link)
		if pid, _ := os.ReadFile(target); (err == nil) != followed || (len(pid) > 0) != followed {
			t.Errorf("a link of user %d: got %v and %q in its target, want it followed: %v", owner, err, pid, followed)
		}
	}
}
