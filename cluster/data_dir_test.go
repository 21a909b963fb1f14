package cluster_test

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/damage"
	"github.com/tokengrove/grove/test/harness"
)

// contentsOf returns the regular files below dir by name.
func contentsOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	contents := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			contents[name] = readFile(t, dir, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return contents
}

func checkUnchanged(t *testing.T, dir string, before map[string]string) {
	t.Helper()
	if !maps.Equal(contentsOf(t, dir), before) {
		t.Errorf("the files in %s have changed", dir)
	}
}

// stoppedNodeWithSnapshot returns the only node of a cluster, and the folder of one of its snapshots.
func stoppedNodeWithSnapshot(t *testing.T) (c *harness.Cluster, n *harness.Node, snapshot string) {
	c = startWith(t, harness.Options{Nodes: 1, Tune: manySnapshots})
	n = c.Nodes[0]
	createAll(c, 40, 0)
	awaitSnapshots(c)
	n.Kill()
	folders, _ := fs.Glob(os.DirFS(n.Dir()), "snapshots/*[0-9]")
	return c, n, folders[0]
}

func TestForeignFilesStay(t *testing.T) {
	t.Parallel()
	c, n, snapshot := stoppedNodeWithSnapshot(t)
	if err := damage.Copy(filepath.Join(n.Dir(), snapshot+".bak"), filepath.Join(n.Dir(), snapshot)); err != nil {
		t.Fatal(err)
	}
	foreign := []string{
		"notes.txt.tmp", "upload-mine.tmp", "old.rewriting/a", "old.rewritten/a", "lost+found/a", "standby/notes",
		"snapshots/daily/a.snap", "snapshots/2026-10-15/a.snap", "snapshots/a.tmp", "snapshots/permTest",
		snapshot + "/meta.json~", "wal/copy.wal", firstSegment + ".wal", "wal/lost+found/a",
	}
	for _, name := range foreign {
		file := filepath.Join(n.Dir(), name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(name), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	restartAlone(t, n)
	harness.Await(t, "newer snapshots replace the first", func() bool {
		createAll(c, 25, 0)
		_, err := os.Stat(filepath.Join(n.Dir(), snapshot, "state.bin"))
		return err != nil
	})
	n.Kill()
	restartAlone(t, n)
	for _, name := range foreign {
		if got := readFile(t, n.Dir(), name); got != name {
			t.Errorf("%s: got %q, want its name", name, got)
		}
	}
	readFile(t, n.Dir(), snapshot+".bak/state.bin")
}

func TestUnreadableFilesAreNoDamage(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("needs a file whose reads fail")
	}
	c, n, snapshot := stoppedNodeWithSnapshot(t)
	intact := copyData(t, n)
	var want []string
	for _, name := range []string{snapshot + "/state.bin", "wal/wal-meta.db", "raft.db"} {
		file := filepath.Join(n.Dir(), name)
		if err := errors.Join(os.Remove(file), os.Symlink("/proc/self/mem", file)); err != nil { // its start is unmapped
			t.Fatal(err)
		}
		want = append(want, file+": input/output error")
	}
	before := contentsOf(t, n.Dir())
	checkOpenFails(t, cluster.Config{DataDir: n.Dir()}, want...)
	checkUnchanged(t, n.Dir(), before)
	n.Crash(intact)
	create(c, n, 0)
}

func TestDamagedFilesStayUntilTheNodeHasCaughtUp(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	n := c.Followers()[0]
	advance(c, n)
	for _, each := range c.Nodes {
		each.Kill()
	}
	if err := damage.Halve(filepath.Join(n.Dir(), firstSegment)); err != nil {
		t.Fatal(err)
	}
	damaged := readFile(t, n.Dir(), firstSegment)
	for range 2 {
		n.Start()
		n.Kill()
	}
	if readFile(t, n.Dir(), "set-aside/batch-1/"+firstSegment) != damaged {
		t.Error("the segment that is set aside differs from the damaged one")
	}
	for _, each := range c.Nodes {
		each.Start()
	}
	harness.Await(t, "the files are deleted", func() bool {
		_, err := os.Stat(filepath.Join(n.Dir(), "set-aside"))
		return errors.Is(err, fs.ErrNotExist)
	})
	if err := n.Vote(); err != nil {
		t.Errorf("the files were deleted before the node had caught up: %v", err)
	}
}

func TestInitWritesNothingIntoALateVolume(t *testing.T) {
	t.Parallel()
	former := start(t, 1).Nodes[0]
	former.Kill()
	for name, arrive := range map[string]func(dir, volume string) error{
		"renamed": func(dir, volume string) error {
			return errors.Join(os.Rename(dir, dir+".hidden"), os.Rename(volume, dir))
		},
		"copied in": func(dir, volume string) error {
			return errors.Join(os.Remove(filepath.Join(dir, "grove.json")), os.CopyFS(dir, os.DirFS(volume)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, volume := t.TempDir(), copyData(t, former)
			n, before := openNode(t, cluster.Config{DataDir: dir}), contentsOf(t, volume)
			if err := arrive(dir, volume); err != nil {
				t.Fatal(err)
			}
			if err := n.Init(ctx, harness.Genesis("second")); !isRefusal(err, fsm.Unavailable, "has changed") {
				t.Errorf("got %v, want a refusal", err)
			}
			checkError(t, <-n.Failed(), dir, "start the node again")
			checkUnchanged(t, dir, before)
		})
	}
}

func TestSecondProcessFindsTheDirectoryInUse(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	openNode(t, cluster.Config{DataDir: dir, NodeID: "a"})
	checkOpenFails(t, cluster.Config{DataDir: dir, NodeID: "b"}, dir+" is in use by another process")
}

func TestMissingFileBringsNoAdviceToErase(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	n := c.Nodes[0]
	token := create(c, n, 0)
	n.Kill()
	for _, name := range []string{"credentials.json", "grove.json"} {
		file := filepath.Join(n.Dir(), name)
		if err := os.Rename(file, file+".away"); err != nil {
			t.Fatal(err)
		}
		before := contentsOf(t, n.Dir())
		_, err := tryOpen(t, cluster.Config{DataDir: n.Dir()})
		checkError(t, err, name, "it may be the only copy")
		checkUnchanged(t, n.Dir(), before)
		if err := os.Rename(file+".away", file); err != nil {
			t.Fatal(err)
		}
	}
	restartAlone(t, n)
	awaitTokens(t, n, token)
}

func TestRunAsRootLeavesFilesWithTheOwner(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user = 65534
	c := startWith(t, harness.Options{Nodes: 3, Tune: manySnapshots})
	n := c.Followers()[0]
	n.Kill()
	n.Wipe("acknowledged", "credentials.json", "grove.json", "raft.db", "snapshots", "wal")
	if err := os.Chown(n.Dir(), user, user); err != nil {
		t.Fatal(err)
	}
	n.Start()
	awaitTokens(t, n)
	createAll(c, 40, 0)
	awaitSnapshots(c)
	n.Kill()
	err := filepath.Walk(n.Dir(), func(name string, info fs.FileInfo, err error) error {
		if uid, gid := disk.Owner(info); uid != user || gid != user {
			t.Errorf("%s belongs to %d:%d, want %d", name, uid, gid, user)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
