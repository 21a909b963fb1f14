package usagecount

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// log adds up the commands that a Counter proposes.
type log struct {
	mu                 sync.Mutex
	commands, requests uint64
}

func (l *log) propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.commands++
	for _, r := range c.(*fsm.RecordUsage).Reports {
		l.requests += r.Counts.Allowed
	}
	return fsm.Result{}, nil
}

func (l *log) want(t *testing.T, when string, commands, requests uint64) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.commands != commands || l.requests != requests {
		t.Errorf("%s: %d commands with %d requests, want %d with %d", when, l.commands, l.requests, commands, requests)
	}
}

func requestOf(n int) usage.Report {
	return usage.Report{Token: token.Hash{byte(n), byte(n >> 8), byte(n >> 16)}, Counts: usage.Counts{Allowed: 1}}
}

// advanceClock moves the simulated time of a synctest bubble.
func advanceClock(d time.Duration) { <-time.After(d) }

func TestBatchesFollowTheLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := new(log)
		c := New(l.propose)
		go c.Run(t.Context())
		for range 1000 {
			c.Add(requestOf(1))
		}
		advanceClock(minDelay + time.Millisecond)
		l.want(t, "one key", 1, 1000)
		advanceClock(time.Hour)
		l.want(t, "an idle hour", 1, 1000)

		for i := range 4 * fsm.MaxUsageReports {
			c.Add(requestOf(i))
		}
		advanceClock(9 * time.Second)
		l.want(t, "many keys, early", 1, 1000)
		advanceClock(4 * time.Second)
		l.want(t, "many keys", 5, 1000+4*fsm.MaxUsageReports)
	})
}

func TestFlushesDuringRequestsLoseNothing(t *testing.T) {
	l := new(log)
	c := New(l.propose)
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for i := range 2000 {
				if c.Add(requestOf(i % 50)); i%500 == 0 {
					c.Flush(t.Context())
				}
			}
		})
	}
	clients.Wait()
	if err := c.Flush(t.Context()); err != nil || l.requests != 16_000 {
		t.Errorf("%d requests were written, %v; want 16000", l.requests, err)
	}
}

func TestMemoryIsBoundedAndCountingDoesNotAllocate(t *testing.T) {
	c := New(new(log).propose)
	for i := range maxShard + 5 {
		c.Add(requestOf(i << 8)) // all in one shard
	}
	if allocations := testing.AllocsPerRun(100, func() { c.Add(requestOf(0)) }); allocations != 0 || c.Lost() != 5 {
		t.Errorf("%v allocations for a known token and %d lost requests, want 0 and 5", allocations, c.Lost())
	}
}
