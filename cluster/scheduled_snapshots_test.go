package cluster_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
	"github.com/tokengrove/grove/test/harness"
)

// scheduledCluster is a cluster with one configuration of automatic snapshots.
type scheduledCluster struct {
	*testing.T
	c *harness.Cluster
}

func (s *scheduledCluster) put(to fsm.Schedule) {
	s.Helper()
	to.Name, to.Retain, to.FilePrefix = "often", 2, "grove"
	if to.Interval == 0 {
		to.Interval = time.Second
	}
	apply(s, s.c.Nodes[0], &fsm.PutSchedule{Caller: fsm.Caller{Token: s.c.Root, Epoch: 1}, Schedule: to})
	waitForMembership(s.T, s.c.Nodes[0].Node) // status reads from this node, which may be a follower
}

func (s *scheduledCluster) status() (found fsm.Schedule) {
	s.c.Nodes[0].View(func(m *fsm.Machine) { found, _ = m.Maintenance().Schedule("often") })
	return found
}

// nextRun waits for two more snapshots: the second begins after this call.
func (s *scheduledCluster) nextRun() fsm.SnapshotRun {
	s.Helper()
	for range 2 {
		last := s.status().Good.Index
		harness.Await(s, "one more snapshot", func() bool { return s.status().Good.Index > last })
	}
	return s.status().Good
}

func fileNames(t *testing.T, dir string) (all []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return all
}

// TestAutomaticSnapshots: the leader writes restorable snapshots, and the next leader continues.
// Retention deletes only the schedule's own files.
func TestAutomaticSnapshots(t *testing.T) {
	t.Parallel()
	s := &scheduledCluster{t, start(t, 3)}
	dir := filepath.Join(t.TempDir(), "new [folder]")
	s.put(fsm.Schedule{PathPrefix: dir})
	first := s.nextRun()
	others := []string{
		"notes", "grove.snap", "grove-20200101T000000.000000000Z-1.snap", "copy-" + filepath.Base(first.File),
		strings.TrimSuffix(filepath.Base(first.File), ".snap") + "-copy.snap",
		// files of another schedule
		"grove-20200101T000000.000000000Z-1-000000000000.snap", ".000000000000-1.tmp",
	}
	for _, name := range others {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	harness.Await(t, "the next leader takes one", func() bool {
		if l := s.c.Leader(); l.Name == first.Node {
			l.StepDown(ctx) // retried if the transfer times out or the node is reelected
		}
		return s.status().Good.Node != first.Node
	})
	s.nextRun()
	harness.Await(t, "the first file goes", func() bool { _, err := os.Stat(first.File); return errors.Is(err, fs.ErrNotExist) })
	all := fileNames(t, dir)
	// Two retained files, one about to be deleted, and one being written.
	if own := len(all) - len(others); own < 1 || own > 4 {
		t.Errorf("%q, want two besides %q", all, others)
	}
	for _, name := range others {
		if !slices.Contains(all, name) {
			t.Errorf("%q is gone", name)
		}
	}
	s.nextRun()
	// One more snapshot may be in progress. The retention keeps this one too.
	s.put(fsm.Schedule{PathPrefix: dir, Interval: time.Hour})
	checkSaved(t, s.status().Good.File)
}

// checkSaved restores a file and checks its permissions.
func checkSaved(t *testing.T, file string) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := snapshot.Read(f); err != nil {
		t.Errorf("the file: %v", err)
	}
	for what, want := range map[string]fs.FileMode{file: 0o600, filepath.Dir(file): 0o700} {
		if st, err := os.Stat(what); err != nil || st.Mode().Perm() != want {
			t.Errorf("%s: %v, %v, want mode %o", what, st, err, want)
		}
	}
}

// TestAutomaticSnapshotsFail: a failure is reported and counted, leaves no file, and is retried.
func TestAutomaticSnapshotsFail(t *testing.T) {
	t.Parallel()
	s := &scheduledCluster{t, start(t, 1)}
	blocked, dir := filepath.Join(t.TempDir(), "file"), t.TempDir()
	if err := os.WriteFile(blocked, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s.put(fsm.Schedule{PathPrefix: blocked})
	harness.Await(t, "a failure is visible, and counted", func() bool {
		now := s.status()
		return now.Failures >= 2 && strings.Contains(now.Last.Error, "not a directory")
	})
	s.put(fsm.Schedule{PathPrefix: dir, MaxSpace: 10})
	harness.Await(t, "no room", func() bool { return strings.Contains(s.status().Last.Error, "local_max_space is too small") })
	if now := s.status(); now.Good.Index != 0 || now.Last.File != "" {
		t.Errorf("%+v: none has succeeded", now)
	}
	s.put(fsm.Schedule{PathPrefix: dir})
	harness.Await(t, "it works again", func() bool { now := s.status(); return now.Failures == 0 && now.Good.Index > 0 })
	if now := s.status(); now.Last.Error != "" {
		t.Errorf("%+v", now)
	}
	// Retry, because the retention may have deleted the file since its name was read.
	harness.Await(t, "the file is there", func() bool {
		return slices.Contains(fileNames(t, dir), filepath.Base(s.status().Good.File))
	})
}

func TestADrillDoesNotWaitForASnapshot(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	defer c.Any().StallSchedules()()
	(&scheduledCluster{t, c.Cluster}).put(fsm.Schedule{PathPrefix: t.TempDir()})
	apply(t, c.Any(), &fsm.ScheduleDrills{Interval: time.Hour})
	harness.Await(t, "the drill", func() (ended bool) {
		c.Any().View(func(m *fsm.Machine) { ended = m.Maintenance().Archive().Drills.Last.End != 0 })
		return ended
	})
}

func (s *scheduledCluster) awaitFolderProblem(want bool) {
	s.Helper()
	harness.Await(s, fmt.Sprint("a problem with the folder: ", want), func() bool {
		now := s.status()
		return now.FolderProblem() != "" == want
	})
}

// TestAScheduleReportsAnotherFolder mounts and unmounts a share by changing a link.
func TestAScheduleReportsAnotherFolder(t *testing.T) {
	t.Parallel()
	share, bare, dir := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "backups")
	s := &scheduledCluster{t, startSteady(t, 3)}
	mount := func(target string) {
		if err := errors.Join(os.Symlink(target, dir+".new"), os.Rename(dir+".new", dir)); err != nil {
			t.Fatal(err)
		}
	}
	mount(share)
	s.put(fsm.Schedule{PathPrefix: dir})
	harness.Await(t, "a second node sees the folder", func() bool {
		status := s.status()
		folders := status.Folders()
		return len(folders) == 1 && folders[0].Shared
	})
	mount(bare)
	s.awaitFolderProblem(true)
	s.nextRun()
	s.awaitFolderProblem(true)
	mount(share)
	s.awaitFolderProblem(false)
	s.nextRun()
	mount(bare) // it has snapshots of the first outage
	s.awaitFolderProblem(true)
	s.put(fsm.Schedule{PathPrefix: dir})
	s.nextRun()
	if now := s.status(); now.FolderProblem() != "" {
		t.Errorf("got %q after the schedule was written again, want no problem", now.FolderProblem())
	}
}

func TestAClusterThatHasLostWritesTakesNoSnapshot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var paused atomic.Bool
	c := startArchived(t, harness.Options{Nodes: 1, Logged: func(_ *harness.Node, message string) {
		if strings.HasPrefix(message, "automatic snapshots pause") {
			paused.Store(true)
		}
	}})
	s := &scheduledCluster{t, c.Cluster}
	n := c.returnToOlderDisk(func() { c.write() }, func() {})
	awaitRefusal(t, n, "writes that its cluster has lost")
	_, err := n.SaveSnapshot(ctx)
	checkError(t, err, "nothing was saved")

	s.put(fsm.Schedule{PathPrefix: dir})
	harness.Await(t, "the pause", paused.Load)
	if names := fileNames(t, dir); len(names) > 0 {
		t.Errorf("got %q, want no snapshot", names)
	}
	if err := prepareArchive(n, fsm.ArchiveAccess{Location: c.location}, true); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "a snapshot once it serves", func() bool { return s.status().Good.Index != 0 })
}
