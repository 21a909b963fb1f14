package archive

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// distantStore takes a second of a test's clock for each read.
type distantStore struct {
	Store
	reads *atomic.Int32
}

func (s distantStore) Get(ctx context.Context, name string) ([]byte, error) {
	s.reads.Add(1)
	<-time.After(time.Second)
	return s.Store.Get(ctx, name)
}

func TestReadersDoNotWaitForEachObject(t *testing.T) {
	const objects = 120
	h := startHistory(t, folderStore(t.TempDir()))
	for range objects {
		h.ship(1)
	}
	reads := new(atomic.Int32)
	h.archive.store = distantStore{h.store, reads}
	synctest.Test(t, func(t *testing.T) {
		var c *Cursor
		ctx := t.Context()
		for name, read := range map[string]func(){
			"replay": func() { c = must(h.archive.Replay(ctx, Target{})) },
			"verify": func() { must(h.archive.Verify(ctx)) },
			"search": func() { h.archive.FindFirst(ctx, 0, 0, func(Entry) bool { return false }) },
		} {
			start := time.Now()
			if read(); time.Since(start) > objects/4*time.Second {
				t.Errorf("%s waits for %.0f reads in a row", name, time.Since(start).Seconds())
			}
		}
		h.wantState(c, h.moment())
		if reads.Store(0); c.Poll(ctx) != nil || reads.Load() != 1 {
			t.Errorf("a poll at the end takes %d reads, want 1", reads.Load())
		}
	})
}
