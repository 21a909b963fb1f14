package operator

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// runAsRoot runs some members as root for a while. They must then start as the service user without any help.
func (r *run) runAsRoot() {
	members := r.pickSome(r.running(), 1)
	for _, asRoot := range []bool{true, false} {
		r.restartTogether(members, func() {
			for _, m := range members {
				r.logf("%s runs as root: %t", m, asRoot)
				m.asRoot = asRoot
			}
		})
		r.settle()
		if asRoot {
			r.provokeSnapshots()
		}
	}
}

// provokeSnapshots writes enough for a snapshot, and gives the nodes that compact the time for it.
func (r *run) provokeSnapshots() {
	if !r.compacts {
		return
	}
	for range 20 {
		r.ledger.create(r.running()[0].addr, r.root)
	}
	r.observe(4 * pollInterval)
}

// denyAccess takes files of some members from their user. Each of these nodes must refuse to start, name all of
// those files, and keep them. The operator then gives the files back.
func (r *run) denyAccess() {
	r.provokeSnapshots()
	members := r.pickSome(r.running(), 1)
	r.restartTogether(members, func() {
		for _, m := range members {
			r.startWithoutAccess(m, r.pickFiles(m))
		}
	})
}

// pickFiles returns up to three files or folders of a stopped node, of which none contains another. In half of the
// cases they belong to snapshots, without which a node could start.
func (r *run) pickFiles(m *machine) (picked []string) {
	own := r.ownFiles(m)
	snapshots := slices.DeleteFunc(slices.Clone(own), func(path string) bool { return !strings.HasPrefix(path, "snapshots/") })
	if r.oneIn(2) && len(snapshots) > 0 {
		own = snapshots
	}
	for range 3 {
		path := own[r.rng.IntN(len(own))]
		if !slices.ContainsFunc(picked, func(p string) bool { return isWithin(p, path) || isWithin(path, p) }) {
			picked = append(picked, path)
		}
	}
	return picked
}

func (r *run) startWithoutAccess(m *machine, denied []string) {
	r.logf("%s may not read %v", m, denied)
	before, own, since := r.list(m.Data()), r.ownFiles(m), len(r.output(m))
	for _, path := range denied {
		if r.host.hasServiceUser() {
			r.must(os.Chown(filepath.Join(m.Data(), path), 0, 0))
			r.must(os.Chmod(filepath.Join(m.Data(), path), before[path].Mode()&0o700))
		} else {
			r.must(os.Chmod(filepath.Join(m.Data(), path), 0))
		}
	}
	r.start(m)
	m.up = false
	said := r.awaitExit(m, since, "it may not read its files", func() {
		for _, path := range own {
			if _, err := os.Lstat(filepath.Join(m.Data(), path)); errors.Is(err, fs.ErrNotExist) {
				r.failf("%s may not read some files, and has deleted %s", m, path)
			}
		}
	})
	for _, path := range denied {
		if !strings.Contains(said, filepath.Base(path)) {
			r.failf("%s does not name %s among the files that it may not read", m, path)
		}
		r.must(os.Chmod(filepath.Join(m.Data(), path), before[path].Mode()))
		r.must(r.host.handOver(filepath.Join(m.Data(), path)))
	}
}

// applyFSGroup opens the volumes of some members to a group, as the kubelet does at every mount. The nodes must
// start, and make their keys private again.
func (r *run) applyFSGroup() {
	members := r.pickSome(r.running(), 1)
	r.restartTogether(members, func() {
		for _, m := range members {
			r.logf("apply fsGroup to the volume of %s", m)
			r.must(filepath.Walk(m.Data(), r.openToGroup))
		}
	})
	r.settle()
	for _, m := range members {
		info, err := os.Stat(filepath.Join(m.Data(), "credentials.json"))
		if r.must(err); info.Mode()&0o077 != 0 {
			r.failf("%s leaves credentials.json with the mode %s", m, info.Mode())
		}
	}
}

func (r *run) openToGroup(path string, info fs.FileInfo, err error) error {
	if err == nil && r.host.hasServiceUser() {
		err = os.Lchown(path, -1, fsGroup)
	}
	if err != nil {
		return err
	}
	if info.IsDir() {
		return os.Chmod(path, info.Mode()|0o770|fs.ModeSetgid)
	}
	return os.Chmod(path, info.Mode()|0o660)
}

// foreignPaths are files that file systems, schedules of backups and operators leave in a data directory.
var foreignPaths = []string{
	"lost+found/#1234", "notes.txt", "credentials.json.bak", "raft.db.old", "upload.tmp", "backups/monday.snap",
	"snapshots/daily/monday.snap", "snapshots/README", "snapshots/upload.tmp/part", "wal/README",
}

// leaveForeignFiles puts files into the data directories of some members, and restarts those. Half of the files
// belong to root, if the test does. The run checks after every further step that they are still there.
func (r *run) leaveForeignFiles() {
	members := r.pickSome(r.running(), 1)
	r.restartTogether(members, func() {
		for _, m := range members {
			for _, path := range foreignPaths {
				if !r.oneIn(3) && !slices.Contains(m.foreignFiles, path) {
					r.writeForeignFile(m, path)
				}
			}
			r.logf("%s has the foreign files %v", m, m.foreignFiles)
		}
	})
}

func (r *run) writeForeignFile(m *machine, path string) {
	file := filepath.Join(m.Data(), path)
	first := file // the first part of the path that is new
	for parent := filepath.Dir(first); !exists(parent); parent = filepath.Dir(first) {
		first = parent
	}
	r.must(os.MkdirAll(filepath.Dir(file), 0o700))
	r.must(os.WriteFile(file, []byte(foreignContent), 0o600))
	if r.oneIn(2) {
		r.must(r.host.handOver(first))
	}
	m.foreignFiles = append(m.foreignFiles, path)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// startSecondProcess starts another process with the data directory of a running member. It must stop, and must not
// advise the operator to empty that directory.
func (r *run) startSecondProcess() {
	first := r.pick(r.running())
	second := r.newMachine(first.id, r.addresses.next())
	r.must(os.Remove(second.Data()))
	r.must(os.Symlink(first.Data(), second.Data()))
	r.start(second)
	second.up = false
	said := r.awaitExit(second, 0, fmt.Sprintf("%s has locked its directory", first), func() {})
	if strings.Contains(strings.ToLower(said), "empty the") {
		r.failf("%s advises to empty the directory of %s", second, first)
	}
}
