package raftlog

import (
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// future mimics the Raft future that contains a log entry.
type future struct {
	log     raft.Log
	results *[1 << 20]byte
}

// holds reports whether an entry is cached, and checks that GetLog returns the right index.
func (c *logCache) holds(t *testing.T, index uint64) bool {
	t.Helper()
	c.mu.RLock()
	held := c.first <= index && index < c.next
	c.mu.RUnlock()
	var l raft.Log
	if err := c.GetLog(index, &l); err == nil && l.Index != index {
		t.Errorf("entry %d read as %d", index, l.Index)
	}
	return held
}

func TestLogCache(t *testing.T) {
	t.Parallel()
	c := &logCache{LogStore: raft.NewInmemStore()}
	put := func(index uint64, size int) {
		t.Helper()
		if err := c.StoreLog(&raft.Log{Index: index, Term: index, Data: make([]byte, size)}); err != nil {
			t.Fatal(err)
		}
	}
	for i := uint64(1); i <= cachedEntries+10; i++ {
		put(i, 10)
	}
	for i, want := range map[uint64]bool{0: false, 10: false, 11: true, cachedEntries + 10: true, cachedEntries + 11: false} {
		if got := c.holds(t, i); got != want {
			t.Errorf("entry %d is held: %v, want %v", i, got, want)
		}
	}
	var l raft.Log
	if err := c.GetLog(1, &l); err != nil || l.Index != 1 {
		t.Errorf("an entry that is not held: %+v, %v", l, err)
	}
	if err := c.DeleteRange(cachedEntries+9, cachedEntries+10); err != nil {
		t.Fatal(err)
	}
	if err := c.GetLog(cachedEntries+10, &l); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("an entry that was deleted: %v, want %v", err, raft.ErrLogNotFound)
	}
	put(cachedEntries+9, 10) // replaces the deleted entry
	if !c.holds(t, cachedEntries+9) || c.holds(t, cachedEntries+8) {
		t.Error("after a deletion only the next entry must be cached")
	}
	// The cache is also bounded in bytes, but always keeps the latest entry.
	next := uint64(cachedEntries + 10)
	for range 5 {
		put(next, cachedBytes/3)
		next++
	}
	if c.size > cachedBytes || !c.holds(t, next-3) || c.holds(t, next-4) {
		t.Errorf("%d bytes are held, at most %d, want the last three", c.size, cachedBytes)
	}
	put(next, cachedBytes+1)
	if !c.holds(t, next) || c.holds(t, next-1) {
		t.Error("an oversized entry must be the only cached one")
	}
	put(next+100, 1) // after a snapshot was installed
	if !c.holds(t, next+100) || c.holds(t, next) || c.size != 1 {
		t.Errorf("after a gap: %d bytes are held, want 1", c.size)
	}
}

// TestLogCacheKeepsNoResults checks that a cached entry does not keep its future alive.
func TestLogCacheKeepsNoResults(t *testing.T) {
	t.Parallel()
	c := &logCache{LogStore: &discardingLog{}}
	gone := make(chan struct{})
	f := &future{log: raft.Log{Index: 1}, results: new([1 << 20]byte)}
	runtime.AddCleanup(f.results, func(struct{}) { close(gone) }, struct{}{})
	if err := c.StoreLogs([]*raft.Log{&f.log}); err != nil {
		t.Fatal(err)
	}
	f = nil
	for range 100 {
		runtime.GC()
		select {
		case <-gone:
			runtime.KeepAlive(c)
			return
		case <-time.After(100 * time.Millisecond): // cleanups run in another goroutine
		}
	}
	t.Error("the results of a stored entry are still alive")
}

// discardingLog accepts and discards all entries.
type discardingLog struct{ raft.LogStore }

func (*discardingLog) StoreLogs([]*raft.Log) error { return nil }
