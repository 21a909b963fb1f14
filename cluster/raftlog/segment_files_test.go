package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/test/poll"
)

// fullDisk makes the creation of segments fail with cause until makeRoom is called.
func fullDisk(o testLog, cause error) (makeRoom func()) {
	o.files.busy.Wait()
	if spare := o.files.takeSpare(); spare != nil {
		spare.Close()
		os.Remove(spare.Name())
	}
	var room atomic.Bool
	fill := o.files.fill
	o.files.fill = func(path string, size uint64) (*os.File, error) {
		if !room.Load() {
			return nil, &os.PathError{Op: "write", Path: path, Err: cause}
		}
		return fill(path, size)
	}
	return func() { room.Store(true) }
}

// TestFullDisk checks that writes block while the next segment cannot be created, and resume when
// there is space again, with or without a restart.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.EIO} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprintf("%v/restart %t", cause, restart), func(t *testing.T) {
				t.Parallel()
				dir := t.TempDir()
				o := openTestLog(t, dir, 0)
				makeRoom := fullDisk(o, cause)
				o.append(t, 1, 8) // fills the first file
				poll.Until(t, "the disk error blocks writes", func() bool { return errors.Is(o.Blocked(), cause) })
				if restart {
					if err := o.close(); err != nil {
						t.Fatal(err)
					}
					o = openTestLog(t, dir, 0)
					if len(o.recovery.Damage) > 0 {
						t.Errorf("a full disk counts as damage: %v", o.recovery.Damage)
					}
				}
				makeRoom()
				o.append(t, 9, entries)
				if err := o.Blocked(); err != nil {
					t.Errorf("writes are still blocked: %v", err)
				}
				o.verify(t, 1, entries)
			})
		}
	}
}

// TestSpareIsTheReserve: a write on a full disk takes room from the spare, which grows again by itself.
func TestSpareIsTheReserve(t *testing.T) {
	t.Parallel()
	files, err := newSegmentFiles(t.TempDir(), 1<<20, &diskRetrier{log: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	defer files.close()
	files.prepareSpare()
	files.busy.Wait()
	spareSize := func() int64 {
		info, err := os.Stat(filepath.Join(files.dir, spareName))
		if err != nil {
			t.Fatal(err)
		}
		return info.Size()
	}
	err = files.writeWithReserve(1000, func() error {
		if spareSize() > 1<<20-1000 {
			return syscall.ENOSPC
		}
		return nil
	})
	if err != nil {
		t.Errorf("a small write: got %v, want room from the spare", err)
	}
	if err := files.writeWithReserve(1<<20, func() error { return syscall.ENOSPC }); err == nil || spareSize() < 1<<19 {
		t.Errorf("a large write: got %v and a spare of %d bytes, want an error and the reserve", err, spareSize())
	}
	poll.Until(t, "the spare is whole", func() bool { return !files.full.Load() && spareSize() == 1<<20 })
}

// TestLeftovers checks that the log opens despite partial files left by a crash.
func TestLeftovers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := openTestLog(t, dir, 0)
	o.append(t, 1, entries)
	if err := o.close(); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{spareName, "00000000000000000021-0000000000000009.wal"} {
		if err := os.WriteFile(filepath.Join(Dir(dir), name), []byte("half"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	o = openTestLog(t, dir, 0)
	o.append(t, entries+1, entries+9)
	o.verify(t, 1, entries+9)
	if err := o.close(); err != nil {
		t.Error(err)
	}
}

func TestOnlyAFitSpareIsUsedAgain(t *testing.T) {
	t.Parallel()
	const size = 100 << 10
	for name, c := range map[string]struct {
		content []byte
		want    bool
	}{
		"whole":     {make([]byte, size), true},
		"shrunk":    {make([]byte, size/2), true},
		"too large": {make([]byte, size+1), false},
		"written":   {append(make([]byte, size-1), 1), false},
	} {
		path := filepath.Join(t.TempDir(), spareName)
		if err := os.WriteFile(path, c.content, 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := openSpare(path, size)
		if _, gone := os.Stat(path); err != nil || (f != nil) != c.want || (gone == nil) != c.want {
			t.Errorf("%s: got the file %v, %v, %v, want it kept: %t", name, f, err, gone, c.want)
		}
		f.Close()
	}
}

func TestCutSparesAChecksumOfZeros(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "segment")
	if err := os.WriteFile(path, append([]byte{frameCommit}, make([]byte, 99)...), 0o600); err != nil {
		t.Fatal(err)
	}
	for cutZeros(path, 1, frameBytes) {
	}
	if got, err := os.ReadFile(path); err != nil || len(got) < frameBytes || len(got) > 2*frameBytes {
		t.Errorf("got %d bytes, %v, want the whole commit frame and little more", len(got), err)
	}
}

// TestTruncatedLog checks that a log truncated at both ends keeps the rest across a restart.
func TestTruncatedLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := openTestLog(t, dir, 0)
	o.append(t, 1, entries)
	if err := errors.Join(o.DeleteRange(1, 12), o.DeleteRange(19, entries), o.close()); err != nil {
		t.Fatal(err)
	}
	o = openTestLog(t, dir, 12)
	if len(o.recovery.Damage) > 0 || o.recovery.Missing != (Position{}) {
		t.Errorf("deleted entries are reported as damage: %v, missing %+v", o.recovery.Damage, o.recovery.Missing)
	}
	o.verify(t, 13, 18)
	o.append(t, 19, 21)
	o.verify(t, 13, 21)
}

func TestForeignFilesAreIgnored(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := openTestLog(t, dir, 0)
	o.append(t, 1, 3)
	if err := o.close(); err != nil {
		t.Fatal(err)
	}
	names := []string{"copy of the log.wal", "00000000000000000001-0000000000000007.wal.wal"}
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(Dir(dir), name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	openTestLog(t, dir, 0).verify(t, 1, 3)
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(Dir(dir), name)); err != nil {
			t.Error(err)
		}
	}
}

func TestNoSegmentIsWrittenIntoAReplacedFolder(t *testing.T) {
	t.Parallel()
	dir, volume := t.TempDir(), t.TempDir()
	files, err := newSegmentFiles(dir, 1, &diskRetrier{log: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(os.WriteFile(filepath.Join(volume, "a"), []byte("kept"), 0o600),
		os.Rename(dir, dir+".hidden"), os.Rename(volume, dir))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := files.Create(dir, "a", 1); err == nil || files.Delete(dir, "a") == nil {
		t.Error("got no error, want refusals to create and to delete the segment")
	}
	if got, err := os.ReadFile(filepath.Join(dir, "a")); string(got) != "kept" {
		t.Errorf("got %q, %v, want the file unchanged", got, err)
	}
}
