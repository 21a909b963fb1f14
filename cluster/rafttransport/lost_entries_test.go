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
}

func (f *faultyLog) StoreLogs(ls []*raft.Log) error {
	if f.store != nil {
		return f.store
	}
	return f.LogStore.StoreLogs(ls)
}

func (f *faultyLog) DeleteRange(first, last uint64) error {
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
	var lost atomic.Bool
	f := newDivergedFollower(t, raftlog.Hooks{WriteDeadline: time.Minute, OnEntriesLost: func() { lost.Store(true) }})
	f.disk.store = errors.New("no space")
	if stored := f.append(3, 10, leaderEntries(11, 25, 0), 25); stored || !lost.Load() {
		t.Errorf("got stored %t and stopped %t, want a node that stops without the entries", stored, lost.Load())
	}
}

func TestALateTruncationStopsNoFollower(t *testing.T) {
	t.Parallel()
	resume := make(chan struct{}, 1)
	f := newDivergedFollower(t, raftlog.Hooks{
		WriteDeadline: 20 * time.Millisecond,
		OnEntriesLost: func() { t.Error("the node was told to stop") },
		OnOverdue: func() {
			select {
			case resume <- struct{}{}:
			default:
			}
		},
	})
	f.disk.delete = resume
	if !f.append(3, 10, leaderEntries(11, 25, 0), 25) {
		t.Error("the follower has refused the entries")
	}
}

// newDivergedFollower returns a follower whose entries 11 to 20 are those of a deposed leader.
func newDivergedFollower(t *testing.T, hooks raftlog.Hooks) *testFollower {
	f := newTestFollower(t, true, hooks)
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
	return f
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
