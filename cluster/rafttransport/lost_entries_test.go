package rafttransport

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
)

// faultyLog is a log whose writes can fail.
type faultyLog struct {
	raft.LogStore
	store  error
	delete chan struct{} // deletions wait for it; nil: they do not
	begun  atomic.Bool   // a deletion has begun
}

func (f *faultyLog) StoreLogs(ls []*raft.Log) error {
	if f.store != nil {
		return f.store
	}
	return f.LogStore.StoreLogs(ls)
}

func (f *faultyLog) DeleteRange(first, last uint64) error {
	f.begun.Store(true)
	if f.delete != nil {
		<-f.delete
	}
	return f.LogStore.DeleteRange(first, last)
}

// TestLostEndOfTheLog: a follower truncates conflicting entries, and the disk fails before their
// replacements are written. The library still expects the deleted entries and rejects all appends,
// so the node must stop.
func TestLostEndOfTheLog(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		deadline time.Duration
		fail     func(*faultyLog)
	}{
		"nothing is written":      {time.Minute, func(disk *faultyLog) { disk.store = errors.New("no space") }},
		"the deletion ends later": {20 * time.Millisecond, func(disk *faultyLog) { disk.delete = make(chan struct{}) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lost := make(chan struct{}, 9)
			f := newTestFollower(t, true, raftlog.Hooks{WriteDeadline: c.deadline, OnEntriesLost: func() { lost <- struct{}{} }})
			// On a busy machine a write may miss its deadline. The store then deletes its entries.
			appendUntilStored := func(term, prev uint64, entries []*raft.Log) {
				for end := time.Now().Add(time.Minute); !f.append(term, prev, entries, 10); {
					if time.Now().After(end) {
						t.Fatal("the follower takes no entries")
					}
				}
			}
			appendUntilStored(1, 0, leaderEntries(1, 10, 0))
			appendUntilStored(2, 10, leaderEntries(11, 20, 1))
			f.disk.begun.Store(false)
			c.fail(f.disk)
			for !f.disk.begun.Load() {
				if f.append(3, 10, leaderEntries(11, 25, 0), 25) {
					t.Fatal("the follower has entries that its disk did not take")
				}
			}
			if f.disk.delete != nil {
				close(f.disk.delete)
			}
			select {
			case <-lost:
			case <-time.After(time.Minute):
				t.Fatal("the node was not told to stop")
			}
		})
	}
}

// openFaultyStore opens an empty log on a disk that can fail.
func openFaultyStore(t *testing.T) (*faultyLog, *raftlog.Store) {
	votes, err := raftlog.OpenStable(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	found, err := votes.Inspect(0)
	if err != nil {
		t.Fatal(err)
	}
	log, err := found.Open(hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	disk := &faultyLog{LogStore: log}
	return disk, raftlog.NewStore(disk, votes, func() error { return errors.Join(log.Close(), votes.Close()) })
}
