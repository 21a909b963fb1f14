package limit

import (
	"context"
	"sync"
	"time"
)

const (
	// maxWaitingTurns is small, because a waiting request holds a request slot.
	maxWaitingTurns = 256
	maxTurnWait     = 10 * time.Second
	// minTurn is the least for which a turn counts, because the admission before it is costly too.
	minTurn = time.Millisecond
	// MaxTurn ends the turn of a request that waits for a database or a slow client.
	MaxTurn = 50 * time.Millisecond
	// RestFactor is how long a slot stays unused after a turn, as a multiple of that turn. The rest
	// also spaces the large commands of costly requests, which hold the state's lock on all nodes.
	RestFactor = 3
)

// NewTurnSlots returns n slots for turns, and as many for callers with sudo.
func NewTurnSlots(n int) *SharedSlots { return NewSharedSlots(n, n, maxWaitingTurns, maxTurnWait) }

// TakeTurn waits for a turn, which lasts until the first call of end and at most MaxTurn. If rests is true and
// the caller lacks sudo, the slot then stays unused for a while.
//
// Turns do not pass the stages of Acquire. A long list needs hundreds of them, and strangers could make
// each one wait for a password hash.
func (s *Scheduler) TakeTurn(ctx context.Context, remote string, share Share, rests bool) (end func(), err error) {
	release, err := s.Turns.Acquire(ctx, remote, share)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	endOnce := sync.OnceFunc(func() {
		if !rests || share.Sudo {
			release()
			return
		}
		ReleaseAfterRest(max(time.Since(began), minTurn), release)
	})
	timer := time.AfterFunc(MaxTurn, endOnce)
	return func() {
		timer.Stop()
		endOnce()
	}, nil
}

// ReleaseAfterRest frees a slot after the rest that follows a turn of the given length. It does not wait.
func ReleaseAfterRest(turn time.Duration, release func()) {
	time.AfterFunc(RestFactor*min(turn, MaxTurn), release)
}
