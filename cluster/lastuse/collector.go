// Package lastuse replicates the last use of tokens without a log entry per request.
//
// Contract: every node collects uses in memory. Once per interval the leader gathers them and
// writes one batch, so a crash of all nodes loses the uses of one interval. A node keeps a use until
// its own replica shows it, so a change of the leader loses nothing. Without uses, there is no log
// entry.
package lastuse

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// A shard fits into one command. All shards together hold two million tokens.
	shards   = 256
	maxShard = fsm.MaxUses
	// repeatSeconds is the period in which repeated uses of a token are collected once.
	repeatSeconds = 16
	// gatherTimeout is how long a batch waits for a member that does not answer.
	gatherTimeout = 2 * time.Second
)

// Config holds the dependencies of a Collector. All fields are required.
type Config struct {
	Logger   hclog.Logger
	Interval time.Duration // between two batches
	View     func(func(*fsm.Machine))
	Leading  func() bool
	Propose  func(context.Context, fsm.Command) (fsm.Result, error)
	// Report passes its argument to ServeReport on the leader.
	Report func(context.Context, []byte) error
	// Gather calls ServeGather on all other members, and waits for them.
	Gather func(context.Context)
}

// Collector holds the uses that are not replicated yet. It is safe for concurrent use.
type Collector struct {
	cfg    Config
	shards [shards]shard
	// recent holds fingerprints of collected uses, so that a busy token needs no mutex.
	recent  [1024]atomic.Uint64
	dropped atomic.Uint64 // uses that found their shard full
}

type shard struct {
	mu   sync.Mutex
	uses map[token.Hash]forest.UnixSeconds
}

// New returns an empty Collector.
func New(cfg Config) *Collector { return &Collector{cfg: cfg} }

// Record collects one use.
func (c *Collector) Record(h token.Hash, at token.Instant) {
	seconds, prefix := forest.SecondsOf(at), binary.LittleEndian.Uint64(h[:])
	slot, fingerprint := &c.recent[prefix%uint64(len(c.recent))], prefix+uint64(seconds/repeatSeconds)
	if slot.Load() != fingerprint {
		slot.Store(fingerprint)
		c.add(fsm.Use{Token: h, At: seconds})
	}
}

func (c *Collector) add(u fsm.Use) {
	s := &c.shards[u.Token[0]]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.uses == nil {
		s.uses = map[token.Hash]forest.UnixSeconds{}
	}
	if old, ok := s.uses[u.Token]; ok || len(s.uses) < maxShard {
		s.uses[u.Token] = max(old, u.At)
	} else {
		c.dropped.Add(1)
	}
}

// ServeReport collects the uses that another node has reported.
func (c *Collector) ServeReport(_ context.Context, body []byte) ([]byte, error) {
	report, err := fsm.DecodeCommand(fsm.KindRecordUses, body)
	if err != nil {
		return nil, err
	}
	for _, u := range report.(*fsm.RecordUses).Uses {
		c.add(u)
	}
	return nil, nil
}

// ServeGather reports this node's uses at the request of the leader.
func (c *Collector) ServeGather(ctx context.Context, _ []byte) ([]byte, error) {
	return nil, c.send(ctx, c.report)
}

// Run reports a follower's uses twice per interval, until ctx ends. Leaders of earlier releases do
// not gather them, and the reports halve what the crash of a follower loses.
func (c *Collector) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(c.cfg.Interval / 2):
		}
		if !c.cfg.Leading() {
			c.logFailure(ctx, c.send(ctx, c.report))
		}
		if n := c.dropped.Swap(0); n > 0 {
			c.cfg.Logger.Warn("too many tokens are in use: some last uses are not recorded", "uses", n)
		}
	}
}

// WriteBatches writes the uses of all members once per interval, until ctx ends with the
// leadership. The first batch is written immediately, because the former leader's may be overdue.
func (c *Collector) WriteBatches(ctx context.Context) {
	tick := time.NewTicker(c.cfg.Interval)
	defer tick.Stop()
	for {
		soon, cancel := context.WithTimeout(ctx, gatherTimeout)
		c.cfg.Gather(soon)
		cancel()
		c.logFailure(ctx, c.Flush(ctx))
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (c *Collector) logFailure(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		c.cfg.Logger.Debug("failed to record the last use of tokens, will retry", "error", err)
	}
}

// Flush writes the collected uses to the log. It works on any node.
func (c *Collector) Flush(ctx context.Context) error { return c.send(ctx, c.propose) }

func (c *Collector) propose(ctx context.Context, part *fsm.RecordUses) error {
	r, err := c.cfg.Propose(ctx, part)
	if err != nil {
		return err
	}
	return r.Err()
}

func (c *Collector) report(ctx context.Context, part *fsm.RecordUses) error {
	_, body, err := fsm.EncodeCommand(part)
	if err != nil {
		return err
	}
	return c.cfg.Report(ctx, body)
}

// send delivers the outstanding uses in parts, so that requests are served between them.
func (c *Collector) send(ctx context.Context, deliver func(context.Context, *fsm.RecordUses) error) error {
	var part []fsm.Use
	for i := range c.shards {
		uses := c.prune(&c.shards[i])
		if len(part)+len(uses) > fsm.MaxUses {
			if err := deliver(ctx, &fsm.RecordUses{Uses: part}); err != nil {
				return err
			}
			part = nil
		}
		part = append(part, uses...)
	}
	if len(part) == 0 {
		return nil
	}
	return deliver(ctx, &fsm.RecordUses{Uses: part})
}

// prune drops the uses that the replica does not need, and returns the others. It replaces the map,
// because a Go map never shrinks.
func (c *Collector) prune(s *shard) []fsm.Use {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.uses) == 0 {
		return nil
	}
	uses := make([]fsm.Use, 0, len(s.uses))
	for h, at := range s.uses {
		uses = append(uses, fsm.Use{Token: h, At: at})
	}
	c.cfg.View(func(m *fsm.Machine) { uses = slices.DeleteFunc(uses, m.Tokens().UseIsRedundant) })
	s.uses = make(map[token.Hash]forest.UnixSeconds, len(uses))
	for _, u := range uses {
		s.uses[u.Token] = u.At
	}
	return uses
}
