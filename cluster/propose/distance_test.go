package propose

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

func TestEntriesOverlapOnlyAtADistance(t *testing.T) {
	const commit = 70 * time.Millisecond
	for name, c := range map[string]struct {
		distance, commit time.Duration
		wantAtOnce       int
		maxWait          time.Duration
	}{
		"a slow disk":    {0, commit, 1, commit + entryWindow},
		"distant voters": {commit, commit, 33, commit / 25},
		"a cut link":     {commit, time.Second, task.MaxOverlapping, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tasks := task.NewGroup()
				p := NewProposer(ProposerConfig{Tasks: tasks, Distance: func() time.Duration { return c.distance }})
				var mu sync.Mutex
				var running, atOnce int
				queued := map[*submission]time.Time{}
				tasks.Go(func() {
					p.proposeEntries(func(batch []*submission) bool {
						mu.Lock()
						defer mu.Unlock()
						running++
						atOnce = max(atOnce, running)
						for _, s := range batch {
							if waited := time.Since(queued[s]); waited > c.maxWait {
								t.Errorf("a command has waited for %v, want at most %v", waited, c.maxWait)
							}
							delete(queued, s)
						}
						time.AfterFunc(c.commit, func() {
							mu.Lock()
							defer mu.Unlock()
							running--
							p.entryDone <- struct{}{}
						})
						return true
					})
				})
				for range 200 {
					s := &submission{group: fsm.Group{Items: make([]fsm.Item, 1)}}
					mu.Lock()
					queued[s] = time.Now()
					mu.Unlock()
					p.queue <- s
					time.Sleep(1001 * time.Microsecond)
				}
				time.Sleep(3 * c.commit)
				tasks.Stop()
				tasks.Wait()
				if len(queued) > 0 || atOnce > c.wantAtOnce || atOnce < c.wantAtOnce-1 {
					t.Errorf("%d entries at once and %d commands left, want %d and none", atOnce, len(queued), c.wantAtOnce)
				}
			})
		})
	}
}

func TestBatchesOfADistantNodeLeaveEvenly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const write = 400 * time.Millisecond
		slots, start := newBatchSlots(), time.Now()
		for last := start; time.Since(start) < 4*write; last = time.Now() {
			slots.acquire(nil)
			if gap := time.Since(last); gap > write/30 && last.Sub(start) > write {
				t.Fatalf("after %v, a batch has waited for %v, want at most %v", last.Sub(start), gap, write/30)
			}
			sent := time.Now()
			time.AfterFunc(write, func() { slots.release(sent) })
			time.Sleep(time.Millisecond)
		}
	})
}

func TestUnansweredBatchesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for took, want := range map[time.Duration]int{time.Millisecond: batchesInFlight, time.Second: task.MaxOverlapping} {
			slots, closed := newBatchSlots(), make(chan struct{})
			slots.acquire(nil)
			slots.release(time.Now().Add(-took))
			time.AfterFunc(time.Minute, func() { close(closed) })
			got := 0
			for slots.acquire(closed) {
				got++
			}
			if got != want {
				t.Errorf("after a batch of %v: got %d slots, want %d", took, got, want)
			}
		}
	})
}
