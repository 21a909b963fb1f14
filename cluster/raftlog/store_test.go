package raftlog

import (
	"errors"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/tokengrove/grove/cluster/seal"
)

// slowLog stalls its next write until released.
type slowLog struct {
	*raft.InmemStore
	stall       chan struct{} // nil: no stall
	stallDelete chan struct{} // the same for deletions
	fail        error
}

func (s *slowLog) StoreLogs(logs []*raft.Log) error {
	if s.stall != nil {
		<-s.stall
	}
	if s.fail != nil {
		return s.fail
	}
	return s.InmemStore.StoreLogs(logs)
}

func (s *slowLog) DeleteRange(first, last uint64) error {
	if s.stallDelete != nil {
		<-s.stallDelete
	}
	return s.InmemStore.DeleteRange(first, last)
}

func newStallingStore(deadline time.Duration) (*slowLog, *Store) {
	mem := raft.NewInmemStore()
	slow := &slowLog{InmemStore: mem, stall: make(chan struct{})}
	s := NewStore(slow, mem, func() error { return nil })
	s.writer.deadline = deadline
	return slow, s
}

func TestStalledDisk(t *testing.T) {
	t.Parallel()
	slow, s := newStallingStore(20 * time.Millisecond)
	old := []*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}
	if err := s.StoreLogs(old); !errors.Is(err, ErrDiskStalled) {
		t.Fatalf("a write that never ends: %v, want ErrDiskStalled", err)
	}
	if err := s.StoreLog(&raft.Log{Index: 1, Term: 2}); !errors.Is(err, ErrDiskStalled) {
		t.Errorf("a write during a stalled one: %v, want ErrDiskStalled", err)
	}
	// The disk recovers. The write that timed out must be undone before the next one.
	s.writer.deadline = time.Minute
	close(slow.stall)
	if err := s.StoreLog(&raft.Log{Index: 1, Term: 2}); err != nil {
		t.Fatal(err)
	}
	if last, err := s.LastIndex(); last != 1 || err != nil {
		t.Errorf("last index %d, %v; want 1: the late write was kept", last, err)
	}
	var l raft.Log
	if err := s.GetLog(1, &l); err != nil || l.Term != 2 {
		t.Errorf("entry 1 is of term %d, %v; want 2", l.Term, err)
	}
}

func TestLogStore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s, err := OpenEmpty(dir, DefaultSegmentBytes, seal.DiskKey{}, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	if !raft.MonotonicLogStore(s).IsMonotonic() {
		t.Error("the store does not say that it is monotonic")
	}
	if err := s.StoreLogs([]*raft.Log{{Index: 1, Term: 1, Data: []byte("x")}}); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenEmpty(dir, DefaultSegmentBytes, seal.DiskKey{}, hclog.NewNullLogger()); err == nil {
		t.Error("the log was opened twice")
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if s, err = OpenEmpty(dir, DefaultSegmentBytes, seal.DiskKey{}, hclog.NewNullLogger()); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var l raft.Log
	if err := s.GetLog(1, &l); err != nil || string(l.Data) != "x" {
		t.Errorf("log 1 is %q, %v", l.Data, err)
	}
}

// TestFullDiskIsReported checks that Failure returns the last write error until a write succeeds.
func TestFullDiskIsReported(t *testing.T) {
	t.Parallel()
	slow, s := newStallingStore(time.Minute)
	slow.stall = nil
	slow.fail = errors.New("no space left on device")
	if err := s.StoreLog(&raft.Log{Index: 1, Term: 1}); !errors.Is(err, slow.fail) || !errors.Is(s.Failure(), slow.fail) {
		t.Errorf("write: %v, remembered: %v, want both %v", err, s.Failure(), slow.fail)
	}
	slow.fail = nil
	if err := s.StoreLog(&raft.Log{Index: 1, Term: 1}); err != nil || s.Failure() != nil {
		t.Errorf("the disk has room again: %v, remembered: %v", err, s.Failure())
	}
}

// TestWriteBackoff checks that the election backoff grows with repeated write failures, and resets
// after a period without any.
func TestWriteBackoff(t *testing.T) {
	t.Parallel()
	var s writeFailures
	now := time.Now()
	if left := s.backoff(now); left > 0 {
		t.Fatalf("a new node has a backoff of %s", left)
	}
	for _, want := range []time.Duration{10, 20, 40, 60, 60} {
		s.extendBackoff(now)
		s.extendBackoff(now.Add(time.Millisecond)) // during the backoff: no doubling
		now = now.Add(time.Millisecond)
		if left := s.backoff(now); left != want*time.Second {
			t.Errorf("a backoff of %s, want %ds", left, want)
		}
		now = now.Add(want*time.Second + time.Millisecond)
	}
	now = now.Add(2 * maxBackoff)
	if s.extendBackoff(now); s.backoff(now) != minBackoff {
		t.Errorf("after a time without trouble: %s, want %s", s.backoff(now), minBackoff)
	}
}

// TestBoltOptions checks that raft.db does not write its free list with every commit.
func TestBoltOptions(t *testing.T) {
	t.Parallel()
	s, err := OpenEmpty(t.TempDir(), DefaultSegmentBytes, seal.DiskKey{}, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	conn := reflect.ValueOf(s.stable).Elem().FieldByName("db").Elem()
	if !conn.FieldByName("NoFreelistSync").Bool() {
		t.Error("the free list is written with every commit")
	}
	if got := conn.FieldByName("FreelistType").String(); got != string(bbolt.FreelistMapType) {
		t.Errorf("the free list is kept as %q, want a map", got)
	}
}

// TestNoWriteAfterLostEntries covers a deletion that a closing node has given up, so that Raft
// expects entries that are gone. A waiting write must fail, because it would leave a gap.
func TestNoWriteAfterLostEntries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		mem := raft.NewInmemStore()
		f := &slowLog{InmemStore: mem}
		s := NewStore(f, mem, func() error { return nil })
		defer s.Close()
		if err := s.StoreLogs([]*raft.Log{{Index: 6, Term: 1}, {Index: 7, Term: 1}}); err != nil {
			t.Fatal(err)
		}
		closing := make(chan struct{})
		close(closing)
		s.SetHooks(Hooks{Closing: closing})
		f.stallDelete = make(chan struct{})
		if err := s.DeleteRange(6, 7); !errors.Is(err, ErrDiskStalled) {
			t.Fatalf("a deletion that never ends: %v, want ErrDiskStalled", err)
		}
		written := make(chan error)
		go func() { written <- s.StoreLogs([]*raft.Log{{Index: 8, Term: 2}}) }()
		close(f.stallDelete)
		if err := <-written; !errors.Is(err, ErrEntriesLost) {
			t.Errorf("a write after lost entries: %v, want ErrEntriesLost", err)
		}
		if last, err := s.LastIndex(); last != 0 || err != nil {
			t.Errorf("last index %d, %v; want an empty log", last, err)
		}
	})
}

func TestVoteIsWithheld(t *testing.T) {
	t.Parallel()
	_, s := newStallingStore(time.Minute)
	why := errors.New("the log is lost")
	s.hooks.CheckVote = func() error { return why }
	if err := s.SetUint64([]byte(keyVoteTerm), 1); !errors.Is(err, why) {
		t.Errorf("storing a vote: %v, want %v", err, why)
	}
}

func TestEssentialWritesOutlastAStalledDisk(t *testing.T) {
	t.Parallel()
	for name, write := range map[string]func(s *Store, disk *slowLog, stall chan struct{}) error{
		"a truncation": func(s *Store, disk *slowLog, stall chan struct{}) error {
			disk.stallDelete = stall
			return s.DeleteRange(2, 2)
		},
		"a truncation behind a late append": func(s *Store, disk *slowLog, stall chan struct{}) error {
			disk.stall = stall
			_ = s.StoreLog(&raft.Log{Index: 3, Term: 1}) // it misses its deadline
			return errors.Join(s.DeleteRange(2, 2), s.StoreLog(&raft.Log{Index: 2, Term: 2}))
		},
		"the append after a truncation": func(s *Store, disk *slowLog, stall chan struct{}) error {
			disk.stall = stall
			return errors.Join(s.DeleteRange(2, 2), s.StoreLog(&raft.Log{Index: 2, Term: 2}))
		},
		"a configuration": func(s *Store, disk *slowLog, stall chan struct{}) error {
			disk.stall = stall
			return s.StoreLog(&raft.Log{Index: 3, Term: 1, Type: raft.LogConfiguration})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk, s := newStallingStore(WriteDeadline)
			defer s.Close()
			disk.InmemStore.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}})
			var during error
			s.SetHooks(Hooks{
				OnEntriesLost: func() { t.Errorf("%s has stopped the node", name) },
				OnOverdue:     func() { during = s.Failure() },
			})
			stall := make(chan struct{})
			time.AfterFunc(time.Hour, func() { close(stall) })
			if err := write(s, disk, stall); err != nil || during != ErrDiskStalled || s.Failure() != nil {
				t.Errorf("%s: got %v, the failure %v meanwhile and %v afterwards; want only a stall meanwhile",
					name, err, during, s.Failure())
			}
			<-stall
		})
	}
}

func TestASnapshotEndsTheFailureOfAnAppend(t *testing.T) {
	t.Parallel()
	disk, s := newStallingStore(time.Minute)
	defer s.Close()
	disk.stall, disk.fail = nil, errors.New("no space left on device")
	if s.StoreLog(&raft.Log{Index: 1, Term: 1}) == nil {
		t.Fatal("a full disk has taken an entry")
	}
	err := NewBoundaryLog(s, hclog.NewNullLogger()).SetBoundary(Position{Term: 1, Index: 9})
	if err != nil || s.Failure() != nil {
		t.Errorf("got %v and the failure %v after a snapshot, want neither", err, s.Failure())
	}
}

// TestConfigurationNotStored: Raft must not go on with a configuration that is in no log.
func TestConfigurationNotStored(t *testing.T) {
	t.Parallel()
	disk, s := newStallingStore(time.Minute)
	defer s.Close()
	disk.stall, disk.fail = nil, errors.New("no space left on device")
	stopped := false
	s.SetHooks(Hooks{OnEntriesLost: func() { stopped = true }})
	if err := s.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration}); err == nil || !stopped {
		t.Errorf("got %v and stopped %t, want an error that stops the node", err, stopped)
	}
}
