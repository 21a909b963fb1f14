package propose

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/tokengrove/grove/fsm"
)

// session numbers the proposals of this process, so that the state machine applies each at most
// once. It is opened before its first use, and replaced if the state machine has evicted it.
//
// The low mark is the smallest unfinished number. The state machine drops the results below it. An
// abandoned proposal counts as finished although a copy may still be in flight. That is safe
// because the state machine refuses numbers below the mark: the copy is applied once or never, and
// its caller was told that the outcome is unknown. A proposal reported as not applied was never
// accepted by a leader, so no copy exists.
type session struct {
	random io.Reader

	mu      sync.Mutex
	id      fsm.SessionID
	opened  bool
	next    uint64
	lowMark uint64
	pending map[uint64]bool

	openMu sync.Mutex // serializes open
}

func newSession(random io.Reader) (*session, error) {
	s := &session{random: random, next: 1, lowMark: 1, pending: map[uint64]bool{}}
	return s, s.newID()
}

// newID generates a new session ID. The caller holds s.mu.
func (s *session) newID() error {
	s.opened = false
	if _, err := io.ReadFull(s.random, s.id[:]); err != nil {
		return fmt.Errorf("generating a session ID: %w", err)
	}
	return nil
}

// replaceID replaces the evicted session old, unless that has already happened.
func (s *session) replaceID(old fsm.SessionID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.id != old {
		return nil
	}
	return s.newID()
}

// prepareBatch drops abandoned proposals and marks the others as in flight. numbered is the session
// that assigned their sequence numbers. If it is zero, prepareBatch assigns numbers of the current
// session. It returns the remaining proposals and their group.
func (s *session) prepareBatch(batch []*proposal, numbered fsm.SessionID) ([]*proposal, fsm.Group) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := fsm.Group{Session: numbered, Items: make([]fsm.Item, 0, len(batch))}
	fresh := numbered == fsm.SessionID{}
	if fresh {
		g.Session = s.id
	}
	keep := batch[:0]
	for _, p := range batch {
		if p.abandoned {
			s.finishLocked(p)
			continue
		}
		if fresh {
			p.item.Seq = s.next
			s.pending[s.next] = true
			s.next++
		}
		p.inflight = true
		keep = append(keep, p)
		g.Items = append(g.Items, p.item)
	}
	g.Low = s.lowMark
	return keep, g
}

// endAttempt records a failed attempt to send batch. certain is true if the attempt had no effect.
func (s *session) endAttempt(batch []*proposal, certain bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range batch {
		p.inflight = false
		p.maybeApplied = p.maybeApplied || !certain
	}
}

// abandon records that the caller has stopped waiting, and reports whether p may be applied.
func (s *session) abandon(p *proposal) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.abandoned = true
	return p.inflight || p.maybeApplied
}

// finish completes p with a result. It does not block if the caller has left.
func (s *session) finish(p *proposal, a proposalResult) {
	s.mu.Lock()
	s.finishLocked(p)
	s.mu.Unlock()
	p.done <- a
}

// fail completes p with the error why, or with OutcomeUnknown if p may have been applied.
func (s *session) fail(p *proposal, why error) {
	s.mu.Lock()
	uncertain := p.maybeApplied
	s.finishLocked(p)
	s.mu.Unlock()
	if uncertain {
		why = outcomeUnknown(why.Error())
	}
	p.done <- proposalResult{err: why}
}

// clearNumber releases p's number in an evicted session. It returns false if p may have been
// applied under that number.
func (s *session) clearNumber(p *proposal) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishLocked(p)
	p.inflight = false
	return !p.maybeApplied
}

func (s *session) finishLocked(p *proposal) {
	delete(s.pending, p.item.Seq)
	for s.lowMark < s.next && !s.pending[s.lowMark] {
		s.lowMark++
	}
}

// open registers the session in the state machine if necessary. send replicates a group.
func (s *session) open(
	ctx context.Context, node string, send func(context.Context, fsm.Group) ([]fsm.Result, error),
) error {
	s.openMu.Lock()
	defer s.openMu.Unlock()
	s.mu.Lock()
	id, opened := s.id, s.opened
	s.mu.Unlock()
	if opened {
		return nil
	}
	k, body, err := fsm.EncodeCommand(&fsm.OpenSession{Session: id, Node: node})
	if err != nil {
		return err
	}
	rs, err := send(ctx, fsm.Group{Items: []fsm.Item{{Kind: k, Body: body}}})
	if err != nil {
		return err
	}
	if err := rs[0].Err(); err != nil {
		return err
	}
	s.mu.Lock()
	s.opened = s.id == id
	s.mu.Unlock()
	return nil
}
