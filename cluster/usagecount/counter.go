// Package usagecount counts the requests of tokens and replicates the counts in batches.
//
// Contract: every node counts in bounded memory and proposes its own counts. A request is added to
// the state at most once, so the counts are never too high. They are too low by the requests that a
// node held when it crashed, and by those that Lost reports. Without requests, no timer runs and no
// log entry is written.
//
// # Decisions
//
// A node drops a batch whose outcome is unknown. Gathering the counts at the leader, as package
// lastuse does with last uses, could count a request twice.
package usagecount

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

const (
	// All shards together hold 262,144 reports.
	shards   = 256
	maxShard = 1024
	// urgentReports is the number of reports that are written without further delay.
	urgentReports = shards * maxShard / 4

	// A report costs every replica some microseconds. The delay of a batch grows with its size,
	// so that writing takes about the same small share of the time for any number of active tokens.
	minDelay       = 2 * time.Second
	maxDelay       = time.Minute
	delayPerReport = 5 * time.Millisecond
)

// Counter holds the counts that are not replicated yet. It is safe for concurrent use.
type Counter struct {
	propose func(context.Context, fsm.Command) (fsm.Result, error)
	shards  [shards]shard
	pending atomic.Int64  // reports in all shards
	arrived chan struct{} // signals a new report
	lost    atomic.Uint64
	// flushing holds a value during a Flush, so that a shutdown waits for the batch under way.
	flushing chan struct{}
}

type shard struct {
	mu      sync.Mutex
	reports map[reportKey]*usage.Report
}

type reportKey struct {
	token token.Hash
	day   usage.Day
}

// New returns an empty Counter that replicates its counts with propose.
func New(propose func(context.Context, fsm.Command) (fsm.Result, error)) *Counter {
	return &Counter{propose: propose, arrived: make(chan struct{}, 1), flushing: make(chan struct{}, 1)}
}

// Add counts the requests of r. It allocates only for the first report of a token in a batch.
func (c *Counter) Add(r usage.Report) {
	s, key := &c.shards[r.Token[0]], reportKey{r.Token, usage.DayOf(r.Last)}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch held := s.reports[key]; {
	case held != nil:
		if held.Counts = held.Counts.Plus(r.Counts); r.Last >= held.Last {
			held.Last, held.Origin = r.Last, r.Origin
		}
	case len(s.reports) >= maxShard:
		c.lose(r)
	default:
		if s.reports == nil {
			s.reports = map[reportKey]*usage.Report{}
		}
		s.reports[key] = new(r)
		c.pending.Add(1)
		select {
		case c.arrived <- struct{}{}:
		default:
		}
	}
}

func (c *Counter) lose(r usage.Report) { c.lost.Add(r.Counts.Allowed + r.Counts.Refused) }

// Lost returns the number of requests that may be missing in the state: the Counter or the memory
// budget was full, or the outcome of their batch is unknown.
func (c *Counter) Lost() uint64 { return c.lost.Load() }

// Run writes batches until ctx ends.
func (c *Counter) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.arrived:
		}
		for waited := time.Duration(0); waited < delayOf(c.pending.Load()); waited += minDelay {
			select {
			case <-ctx.Done():
				return
			case <-time.After(minDelay):
			}
		}
		c.Flush(ctx) // after a failure, the reports that it puts back start the next round
	}
}

// delayOf returns how long the first of so many reports waits.
func delayOf(reports int64) time.Duration {
	if reports >= urgentReports {
		return minDelay
	}
	return min(max(time.Duration(reports)*delayPerReport, minDelay), maxDelay)
}

// Flush writes all counts to the log, in parts, so that requests are served between them. It keeps
// the reports that were certainly not applied.
func (c *Counter) Flush(ctx context.Context) (err error) {
	select {
	case c.flushing <- struct{}{}:
		defer func() { <-c.flushing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for part := range slices.Chunk(c.takeReports(), fsm.MaxUsageReports) {
		if err != nil {
			c.putBack(part)
		} else {
			err = c.write(ctx, part)
		}
	}
	return err
}

func (c *Counter) takeReports() []usage.Report {
	all := make([]usage.Report, 0, c.pending.Load())
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		taken := s.reports
		s.reports = nil
		c.pending.Add(-int64(len(taken)))
		s.mu.Unlock()
		for _, r := range taken {
			all = append(all, *r)
		}
	}
	return all
}

func (c *Counter) write(ctx context.Context, part []usage.Report) error {
	r, err := c.propose(ctx, &fsm.RecordUsage{Reports: part})
	if err == nil {
		err = r.Err()
	}
	switch e, known := errors.AsType[*fsm.Error](err); {
	case err == nil:
		c.lost.Add(r.Count)
	case known && e.Code == fsm.Unavailable:
		c.putBack(part)
	default: // a second attempt could count the requests twice
		for _, report := range part {
			c.lose(report)
		}
	}
	return err
}

func (c *Counter) putBack(part []usage.Report) {
	for _, r := range part {
		c.Add(r)
	}
}
