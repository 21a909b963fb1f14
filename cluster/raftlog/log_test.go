package raftlog

import (
	"errors"
	"testing"

	wal "github.com/hashicorp/raft-wal"
)

// A node that stops after a write has missed its deadline closes the log under that write.
func TestCloseDuringWrites(t *testing.T) {
	t.Parallel()
	for round := range uint64(12) {
		dir := t.TempDir()
		o := openTestLog(t, dir, 0)
		var stored uint64
		closeNow, failure := make(chan struct{}), make(chan error)
		go func() {
			for {
				e := testEntry(stored + 1)
				e.Data = make([]byte, o.segmentSize) // each write first waits for a new segment
				if err := errors.Join(EnsureChecksum(e), o.StoreLog(e)); err != nil {
					failure <- err
					return
				}
				if stored++; stored == 1+round%3 {
					close(closeNow)
				}
			}
		}()
		<-closeNow
		if err := o.close(); err != nil {
			t.Fatal(err)
		}
		if err := <-failure; !errors.Is(err, wal.ErrClosed) {
			t.Fatalf("a write after Close: got %v, want %v", err, wal.ErrClosed)
		}
		if last, err := openTestLog(t, dir, 0).LastIndex(); last != stored || err != nil {
			t.Fatalf("got the last index %d, %v; want %d", last, err, stored)
		}
	}
}
