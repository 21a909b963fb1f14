package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/cluster/disk"
)

const serviceUser = 65534

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// dropRoot gives dir to the service user, and makes permissions apply to the test if it runs as root.
func dropRoot(t *testing.T, dir string) {
	if os.Geteuid() != 0 {
		return
	}
	must(t, filepath.Walk(filepath.Dir(dir), func(name string, _ os.FileInfo, _ error) error {
		return os.Lchown(name, serviceUser, serviceUser)
	}))
	runtime.LockOSThread() // for good, so that the thread ends with the test
	must(t, syscall.Setfsuid(serviceUser))
}

func TestAllUnusableFilesAreNamedAtOnce(t *testing.T) {
	dir := directoryWith(t, nodeFiles, dataFiles, foreignFiles)
	in := func(name string) string { return filepath.Join(dir, name) }
	dropRoot(t, dir)
	for _, name := range []string{"lost+found", "snapshots/daily", "snapshots/2024-10-15", "wal/copy.wal"} {
		must(t, os.Chmod(in(name), 0))
		defer os.Chmod(in(name), 0o700)
	}
	must(t, os.Chmod(in("credentials.json"), 0o400), CheckAccess(dir))

	defer os.Chmod(in("snapshots/2-10-17000"), 0o700)
	spoiled := map[string]error{
		"credentials.json: permission denied":     os.Chmod(in("credentials.json"), 0),
		segment + ": permission denied":           os.Chmod(in(segment), 0o400),
		"snapshots/2-10-17000: permission denied": os.Chmod(in("snapshots/2-10-17000"), 0),
		"raft.db: is a directory":                 errors.Join(os.Remove(in("raft.db")), os.Mkdir(in("raft.db"), 0o700)),
		"standby/1-0123456789abcdef":              os.Symlink("unmounted", in("standby/1-0123456789abcdef")),
		"log-conflict is not a regular file":      syscall.Mkfifo(in("log-conflict"), 0o600),
	}
	err := CheckAccess(dir)
	for want, failure := range spoiled {
		if must(t, failure); err == nil || !strings.Contains(err.Error(), in(want)) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestRestrictNarrowsOnlyOwnFiles(t *testing.T) {
	dir, outside := directoryWith(t, nodeFiles, dataFiles, foreignFiles), directoryWith(t, []string{"target"})
	must(t, os.Symlink(filepath.Join(outside, "target"), filepath.Join(dir, "initialize.json")))
	own := slices.Concat(nodeFiles, dataFiles, []string{".", "wal", "snapshots/2-10-17000"})
	all := slices.Concat(own, foreignFiles, []string{"initialize.json"})
	for _, name := range all {
		must(t, os.Chmod(filepath.Join(dir, name), 0o775))
	}
	if exposed, err := Restrict(dir); err != nil || !slices.Equal(exposed, []string{"initialize.json"}) {
		t.Errorf("got %q, %v, want only the link that leads outside", exposed, err)
	}
	for _, name := range all {
		info, err := os.Stat(filepath.Join(dir, name))
		if must(t, err); (info.Mode().Perm() == 0o700) != slices.Contains(own, name) {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
	}
}

func TestRestrictAsRootReturnsOwnFilesToTheOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	dir := directoryWith(t, dataFiles, foreignFiles)
	must(t, os.Chown(dir, serviceUser, serviceUser))
	_, err := Restrict(dir)
	must(t, err)
	for _, name := range slices.Concat(dataFiles, foreignFiles) {
		info, err := os.Stat(filepath.Join(dir, name))
		must(t, err)
		if uid, _ := disk.Owner(info); (uid == serviceUser) != slices.Contains(dataFiles, name) {
			t.Errorf("%s belongs to user %d", name, uid)
		}
	}
}

func TestRootFollowsNoLinkOfAnotherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	dir, outside := directoryWith(t, dataFiles), directoryWith(t, []string{"target"})
	links := map[string]string{"generate-root.key": "target", "wal/segment.spare": "target", "standby": "."}
	for name, target := range links {
		must(t, os.Symlink(filepath.Join(outside, target), filepath.Join(dir, name)))
	}
	must(t, CheckAccess(dir))
	for name := range links {
		must(t, os.Lchown(filepath.Join(dir, name), serviceUser, serviceUser))
		if err := CheckAccess(dir); err == nil || !strings.Contains(err.Error(), name+" is a symbolic link") {
			t.Errorf("got %v, want %s refused", err, name)
		}
	}
	if err := Save(dir, nil, []string{"generate-root.key"}); err == nil {
		t.Error("got a copy of the target of a link, want an error")
	}
	if batches, err := Batches(dir); len(batches) > 0 || err != nil {
		t.Errorf("got %q, %v, want no batch after the failure", batches, err)
	}
}

func TestRootKeepsItsDirectoryUsableByTheService(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	dir := directoryWith(t, nodeFiles)
	identity := filepath.Join(dir, identityFile)
	must(t, os.Chown(dir, 0, serviceUser), os.Chmod(dir, 0o770), os.Chown(identity, serviceUser, serviceUser))
	for range 2 { // the second start sees the owner of the replaced file
		exposed, err := Restrict(dir)
		if must(t, err, disk.WriteFile(identity, nil)); !slices.Equal(exposed, []string{"."}) {
			t.Errorf("got %q, want the directory left open", exposed)
		}
	}
}
