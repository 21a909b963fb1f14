package apitest

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/usagecount"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// Store is a cluster in memory: a leader's machine and the replica of the node under test.
type Store struct {
	t         *testing.T
	Mu        sync.Mutex
	Leader    *fsm.Machine
	Replica   *fsm.Machine
	entries   [][]byte // the whole log
	unapplied [][]byte // entries that the replica has not applied
	Index     uint64
	Now       func() time.Time

	// Lagging makes the replica apply entries only in Barrier and WaitIndex.
	Lagging bool
	// ArrivesInWaits also makes it apply them in WaitForChange, as if they were on their way.
	ArrivesInWaits bool
	// ProposeError and barrier, if set, inject errors into these calls.
	ProposeError, BarrierError func() error
	// WaitError, if set, fails every WaitIndex, as a replica does whose disk hangs.
	WaitError error
	// InFutureWait, if set, runs in place of the wait for FutureIndex.
	InFutureWait func()
	// BeforePropose runs once, before the next command is applied.
	BeforePropose func()
	// BeforeView runs with the lock before each View.
	BeforeView func()
	// Pause and Resumed are the results of TimeInDoubt.
	Pause   time.Duration
	Resumed token.Instant
	// NotedDeadline is the last argument of NoteDeadline.
	NotedDeadline atomic.Int64
	// Log holds the applied commands.
	Log      []fsm.Command
	Barriers int
	Events   *event.Buffer // receives the events of the replica; may be nil
	usage    *usagecount.Counter
	calendar atomic.Pointer[token.Calendar]
}

// Calendar returns the calendar of the node; see Server.SetClockBack.
func (s *Store) Calendar() token.Calendar {
	if c := s.calendar.Load(); c != nil {
		return *c
	}
	return token.Calendar{}
}

// Propose applies a command to the leader, and to the replica unless that lags.
func (s *Store) Propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	if f := s.BeforePropose; f != nil {
		s.BeforePropose = nil
		f()
	}
	if s.ProposeError != nil {
		if err := s.ProposeError(); err != nil {
			return fsm.Result{}, err
		}
	}
	s.Mu.Lock()
	defer s.Mu.Unlock()
	kind, body, err := fsm.EncodeCommand(c)
	if err != nil {
		return fsm.Result{}, err
	}
	s.Index++
	entry := fsm.AppendEntry(nil, fsm.Entry{
		At: token.InstantOf(s.Now()), Groups: []fsm.Group{{Items: []fsm.Item{{Kind: kind, Body: body}}}},
	})
	rs, err := s.Leader.Apply(s.Index, entry)
	if err != nil {
		s.t.Errorf("apply %T: %v", c, err)
		return fsm.Result{}, err
	}
	s.Log = append(s.Log, c)
	s.entries = append(s.entries, entry)
	s.unapplied = append(s.unapplied, entry)
	if !s.Lagging {
		s.CatchUp()
	}
	return rs[0], nil
}

// ProposeAll proposes the commands concurrently.
func (s *Store) ProposeAll(ctx context.Context, commands []fsm.Command) ([]fsm.Result, []error) {
	results, errs := make([]fsm.Result, len(commands)), make([]error, len(commands))
	var proposing sync.WaitGroup
	for i, c := range commands {
		proposing.Go(func() { results[i], errs[i] = s.Propose(ctx, c) })
	}
	proposing.Wait()
	return results, errs
}

// Entries returns the whole log. Its first entry has the index 1.
func (s *Store) Entries() [][]byte {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	return slices.Clone(s.entries)
}

// FailNext makes the next proposal fail with err.
func (s *Store) FailNext(err error) {
	s.ProposeError = func() error {
		s.ProposeError = nil
		return err
	}
}

// Restart empties the replica, as a restart of the node does, and makes it lag.
func (s *Store) Restart() {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	s.Replica, s.unapplied, s.Lagging = fsm.New(), slices.Clone(s.entries), true
}

// Truncate returns the leader and the replica to their state at index.
func (s *Store) Truncate(index uint64) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	s.Index, s.entries = index, s.entries[:index]
	for range 2 { // the first rebuilt machine becomes the leader
		s.Leader, s.Replica, s.unapplied = s.Replica, fsm.New(), s.entries
		s.CatchUp()
	}
}

// CatchUp applies the outstanding entries to the replica. The caller holds the lock.
func (s *Store) CatchUp() {
	for i, entry := range s.unapplied {
		if _, err := s.Replica.Apply(s.Index-uint64(len(s.unapplied)-1-i), entry); err != nil {
			s.t.Errorf("apply on the replica: %v", err)
		}
		if s.Events != nil {
			s.Events.Append(s.Replica.Index(), s.Replica.Now(0), s.Replica.Events())
		}
	}
	s.unapplied = nil
}

// Barrier brings the replica up to date.
func (s *Store) Barrier(context.Context) error {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	s.Barriers++
	if s.BarrierError != nil {
		if err := s.BarrierError(); err != nil {
			return err
		}
	}
	s.CatchUp()
	return nil
}

// FutureIndex is a log index that no test reaches.
const FutureIndex = 1 << 40

// WaitIndex brings the replica up to date if the leader has the index.
func (s *Store) WaitIndex(ctx context.Context, index uint64) error {
	if s.InFutureWait != nil && index == FutureIndex {
		s.InFutureWait()
		return nil
	}
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if s.WaitError != nil {
		return s.WaitError
	}
	if index > s.Index {
		return fsm.Errorf(fsm.Unavailable, "index %d is not applied on this node yet", index)
	}
	s.CatchUp()
	return ctx.Err()
}

// WaitForChange returns immediately, so its caller polls.
func (s *Store) WaitForChange(_ context.Context, index uint64) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if s.ArrivesInWaits && s.Replica.Index() <= index {
		s.CatchUp()
	}
}

// View calls f with the replica.
func (s *Store) View(f func(m *fsm.Machine)) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if s.BeforeView != nil {
		s.BeforeView()
	}
	f(s.Replica)
}

// Freeze returns a frozen copy of the replica.
func (s *Store) Freeze() (*fsm.Frozen, error) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	return s.Replica.Freeze(), nil
}

// CountUsage counts requests, as a node does.
func (s *Store) CountUsage(r usage.Report) { s.usage.Add(r) }

// LostUsage returns the number of requests that FlushUsage may not have written.
func (s *Store) LostUsage() uint64 { return s.usage.Lost() }

// FlushUsage writes the counted requests, which a node does after some seconds.
func (s *Store) FlushUsage() error { return s.usage.Flush(context.Background()) }

// TimeInDoubt implements request.Timekeeper.
func (s *Store) TimeInDoubt() (time.Duration, token.Instant) { return s.Pause, s.Resumed }

// NoteDeadline implements request.Timekeeper.
func (s *Store) NoteDeadline(deadline token.Instant) { s.NotedDeadline.Store(int64(deadline)) }
