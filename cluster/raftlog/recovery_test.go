package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/test/damage"
)

// entries is the length of a test log. It spans several segments.
const entries = 20

func testEntry(i uint64) *raft.Log {
	return &raft.Log{Index: i, Term: 1 + i/8, Data: bytes.Repeat([]byte{byte(i)}, 8<<10)}
}

// testLog is an open log with its stable store and the result of its inspection.
type testLog struct {
	*Log
	stable   *Stable
	recovery *Recovery
}

func openTestLog(t *testing.T, dir string, snapshot uint64) testLog {
	t.Helper()
	return openTestLogWithLogger(t, dir, snapshot, hclog.NewNullLogger())
}

func openTestLogWithLogger(t *testing.T, dir string, snapshot uint64, log hclog.Logger) testLog {
	t.Helper()
	s, err := OpenStable(dir)
	if err != nil {
		t.Fatal(err)
	}
	s.segmentSize = 64 << 10 // a few entries fill a segment
	r, err := s.Inspect(snapshot)
	if err != nil {
		t.Fatal(err)
	}
	l, err := r.Open(log)
	if err != nil {
		t.Fatal(err)
	}
	o := testLog{l, s, r}
	t.Cleanup(func() { o.close() })
	return o
}

func (o testLog) close() error { return errors.Join(o.Log.Close(), o.stable.Close()) }

// append stores the entries from first to last, one per batch.
func (o testLog) append(t *testing.T, first, last uint64) {
	t.Helper()
	for i := first; i <= last; i++ {
		e := testEntry(i)
		if err := errors.Join(EnsureChecksum(e), o.StoreLog(e)); err != nil {
			t.Fatalf("storing entry %d: %v", i, err)
		}
	}
}

// verify checks that the log has exactly the entries from first to last, unchanged.
func (o testLog) verify(t *testing.T, first, last uint64) {
	t.Helper()
	gotFirst, err1 := o.FirstIndex()
	gotLast, err2 := o.LastIndex()
	if err := errors.Join(err1, err2); err != nil || gotFirst != first || gotLast != last {
		t.Errorf("the log has entries %d to %d, %v; want %d to %d", gotFirst, gotLast, err, first, last)
	}
	for i := gotFirst; i <= gotLast && i > 0; i++ {
		var e raft.Log
		if err := o.GetLog(i, &e); err != nil || !bytes.Equal(e.Data, testEntry(i).Data) || e.Term != testEntry(i).Term {
			t.Errorf("entry %d has %d bytes, term %d, %v", i, len(e.Data), e.Term, err)
		}
	}
}

// damages are the ways in which the tests corrupt a file.
var damages = map[string]func(name string) error{
	"bit flipped at the start":  flipBit(func(int) int { return 9 }),
	"bit flipped in the middle": flipBit(func(size int) int { return size / 2 }),
	"bit flipped at the end":    flipBit(func(size int) int { return size - 1 }),
	"cut in half": func(name string) error {
		info, err := os.Stat(name)
		if err != nil {
			return err
		}
		return os.Truncate(name, info.Size()/2)
	},
	"empty":   func(name string) error { return os.Truncate(name, 0) },
	"missing": os.Remove,
}

// flipBit returns a function that flips one bit of a file, ignoring the preallocated zeros.
func flipBit(where func(size int) int) func(string) error {
	return func(name string) error { return damage.FlipBit(name, where) }
}

// TestDamagedLog applies every kind of damage to every file of a log. The remaining entries must be
// intact and continue the snapshot, losses must be reported, and the log must accept new entries.
func TestDamagedLog(t *testing.T) {
	t.Parallel()
	intact := t.TempDir()
	o := openTestLog(t, intact, 0)
	o.append(t, 1, entries)
	if err := errors.Join(o.stable.SetUint64([]byte(keyTerm), 3), o.close()); err != nil {
		t.Fatal(err)
	}
	files, err := fs.Glob(os.DirFS(intact), "wal/*")
	if err != nil || len(files) < 4 {
		t.Fatalf("the log has files %v, %v; want several segments", files, err)
	}
	for _, file := range append(files, ackFileName) {
		for damage, apply := range damages {
			for _, snapshot := range []uint64{0, 10, entries} {
				t.Run(fmt.Sprintf("%s/%s/snapshot at %d", file, damage, snapshot), func(t *testing.T) {
					dir := filepath.Join(t.TempDir(), "node")
					if err := os.CopyFS(dir, os.DirFS(intact)); err != nil {
						t.Fatal(err)
					}
					if err := apply(filepath.Join(dir, file)); err != nil {
						t.Fatal(err)
					}
					testDamaged(t, dir, file, snapshot)
				})
			}
		}
	}
}

func testDamaged(t *testing.T, dir, file string, snapshot uint64) {
	o := openTestLog(t, dir, snapshot)
	first, _ := o.FirstIndex()
	last, _ := o.LastIndex()
	if o.verify(t, first, last); last > 0 && (first > snapshot+1 || last < snapshot) {
		t.Errorf("entries %d to %d do not continue the snapshot", first, last)
	}
	if strings.HasSuffix(file, ".db") || file == ackFileName {
		o.verify(t, 1, entries) // these files hold no entries
	}
	have := max(last, snapshot)
	if missing := have < entries; missing != (o.recovery.Missing.Index == entries) || missing && o.recovery.Missing.Term != testEntry(entries).Term {
		t.Errorf("the log goes to %d, and its end is given as %+v", last, o.recovery.Missing)
	}
	if have < entries && (len(o.recovery.Damage) == 0 || !strings.Contains(errors.Join(o.recovery.Damage...).Error(), filepath.Join(dir, "wal"))) {
		t.Errorf("the damage is not named: %v", o.recovery.Damage)
	}
	o.append(t, have+1, entries+3)
	if err := o.close(); err != nil {
		t.Fatal(err)
	}
	o = openTestLog(t, dir, snapshot)
	if len(o.recovery.Damage) > 0 || o.recovery.Missing != (Position{}) {
		t.Errorf("after the repair: %v, missing %+v", o.recovery.Damage, o.recovery.Missing)
	}
	if last == 0 {
		first = have + 1
	}
	o.verify(t, first, entries+3)
}
