package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/test/poll"
)

// smallDisk returns a file system of that many MiB, and a function that takes all its free room.
func smallDisk(t *testing.T, mebibytes int) (dir string, fill func()) {
	t.Helper()
	dir = t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", mebibytes)); err != nil {
		t.Skipf("NO FULL DISKS: mounting is not permitted: %v", err)
	}
	ballast, err := os.Create(filepath.Join(dir, "ballast"))
	t.Cleanup(func() {
		if err := errors.Join(ballast.Close(), syscall.Unmount(dir, syscall.MNT_DETACH)); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir, func() {
		for block := make([]byte, 1<<20); ; {
			if _, err := ballast.Write(block); err != nil {
				return
			}
		}
	}
}

// openDefaultLog opens a log whose segments have the default size.
func openDefaultLog(t *testing.T, dir string) testLog {
	t.Helper()
	s, err := OpenStable(dir)
	if err != nil {
		t.Fatal(err)
	}
	r, err := s.Inspect(0)
	if err != nil || len(r.Damage) > 0 || r.Missing != (Position{}) {
		t.Fatalf("got %+v, %v, want an intact log", r, err)
	}
	l, err := r.Open(hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	o := testLog{l, s, r}
	t.Cleanup(func() { o.close() })
	return o
}

// TestTruncationsOnAFullDisk: each truncation needs a new segment, and only the first one finds a spare. Another
// writer takes all room that the log frees, also during restarts.
func TestTruncationsOnAFullDisk(t *testing.T) {
	t.Parallel()
	dir, fill := smallDisk(t, 20)
	o := openDefaultLog(t, dir)
	o.append(t, 1, 2)
	o.files.busy.Wait()
	for last := uint64(2); last < 24; last++ { // the list of segments outgrows its page
		fill()
		done := make(chan error, 1)
		go func() {
			err := o.DeleteRange(last, last)
			for _, i := range []uint64{last, last + 1} {
				e := testEntry(i)
				err = errors.Join(err, EnsureChecksum(e), o.StoreLog(e))
			}
			done <- err
		}()
		poll.Until(t, "the log replaces its last entry", func() bool { return len(done) > 0 })
		if err := errors.Join(<-done, o.close()); err != nil {
			t.Fatal(err)
		}
		fill()
		o = openDefaultLog(t, dir)
		o.verify(t, 1, last+1)
	}
}

func TestSpareOutlivesARestartOnAFullDisk(t *testing.T) {
	t.Parallel()
	dir, fill := smallDisk(t, 20)
	o := openDefaultLog(t, dir)
	o.files.busy.Wait()
	if err := o.close(); err != nil {
		t.Fatal(err)
	}
	datadir.RemoveLeftovers(dir)
	fill()
	o = openDefaultLog(t, dir)
	poll.Until(t, "the log has tried to complete its spare", func() bool {
		o.files.mu.Lock()
		defer o.files.mu.Unlock()
		return !o.files.filling || o.files.full.Load()
	})
	if o.files.full.Load() {
		t.Error("got a full disk, want the spare of the earlier process")
	}
}

// A follower goes on writing until it needs a segment for which there is no inode.
func TestLogOpensWithoutFreeInodes(t *testing.T) {
	t.Parallel()
	dir, _ := smallDisk(t, 20)
	limitInodes := func(option string) {
		if err := syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_REMOUNT, option); err != nil {
			t.Fatal(err)
		}
	}
	o := openTestLog(t, dir, 0)
	o.files.busy.Wait()
	var usage syscall.Statfs_t
	if err := syscall.Statfs(dir, &usage); err != nil {
		t.Fatal(err)
	}
	limitInodes(fmt.Sprintf("nr_inodes=%d", usage.Files-usage.Ffree))
	stored := make(chan uint64)
	go func(o testLog) {
		for i := uint64(1); ; i++ {
			if e := testEntry(i); errors.Join(EnsureChecksum(e), o.StoreLog(e)) != nil {
				stored <- i - 1
				return
			}
		}
	}(o)
	poll.Until(t, "the log waits for an inode", func() bool { return o.Blocked() != nil })
	o.close()
	last := <-stored

	for range 2 {
		o.close()
		o = openTestLog(t, dir, 0)
		o.verify(t, 1, last)
	}
	done := make(chan error)
	go func() {
		e := testEntry(last + 1)
		done <- errors.Join(EnsureChecksum(e), o.StoreLog(e))
	}()
	poll.Until(t, "the write waits for an inode", func() bool { return o.Blocked() != nil })
	limitInodes("nr_inodes=1000")
	if err := errors.Join(<-done, o.close()); err != nil {
		t.Fatal(err)
	}
	openTestLog(t, dir, 0).verify(t, 1, last+1)
}

// TestReserveHasRoomForASnapshot: the last spare has become a segment, so the reserve is the end of that segment.
func TestReserveHasRoomForASnapshot(t *testing.T) {
	t.Parallel()
	dir, fill := smallDisk(t, 40)
	o := openDefaultLog(t, dir)
	index := uint64(0)
	growTo := func(segments int) {
		for names := []string{}; len(names) < segments; names, _ = segmentNames(o.dir) {
			index++
			e := testEntry(index)
			e.Data, e.Extensions = make([]byte, 100_000), nil
			if err := errors.Join(EnsureChecksum(e), o.StoreLog(e)); err != nil {
				t.Fatal(err)
			}
		}
	}
	growTo(2)
	o.files.busy.Wait()
	fill()
	growTo(3)
	s := NewStore(o.Log, nil, func() error { return nil })
	defer s.Close()
	s.disk = o.Log
	poll.Until(t, "the disk counts as full", s.Full)

	snapshot := func(name string) func() error {
		return func() error { return os.WriteFile(filepath.Join(dir, name), make([]byte, 2<<20), 0o600) }
	}
	if err := s.WithReserve(snapshot("first")); err != nil {
		t.Errorf("got %v, want room for a snapshot of 2 MiB", err)
	}
	fill()
	if err := s.WithReserve(snapshot("second")); !isDiskFull(err) {
		t.Errorf("got %v, want a full disk, because the rest of the reserve is for elections", err)
	}
}
