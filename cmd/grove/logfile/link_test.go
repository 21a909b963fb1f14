package logfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestRootFollowsOnlyItsOwnLinks(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("the test needs root")
	}
	for owner, want := range map[int]string{0: "line\n", 65534: ""} {
		target, link := filepath.Join(t.TempDir(), "target"), filepath.Join(t.TempDir(), "link")
		if err := errors.Join(os.Symlink(target, link), os.Lchown(link, owner, owner)); err != nil {
			t.Fatal(err)
		}
		w := New(Config{Path: link}, io.Discard)
		w.Write([]byte("line\n"))
		w.Close()
		if got, _ := os.ReadFile(target); string(got) != want {
			t.Errorf("a link of user %d: got %q in its target, want %q", owner, got, want)
		}
	}
}
