package limit

import (
	"context"
	"sync"
	"time"

	"github.com/tokengrove/grove/internal/stall"
)

// SharedSlots limits the requests of known callers that hold much memory, for as long as their clients choose. An
// owner has at most half of the slots. Callers with sudo have slots of their own. A request whose client has
// stalled gives way to one that waits.
type SharedSlots struct {
	holders, sudo slotPool
	owners        SlotsByKey[Share]
}

// slotPool holds the slots of one kind of caller.
type slotPool struct {
	*Concurrency
	requests stall.Pool
}

// NewSharedSlots is NewConcurrency for known callers, with sudoSlots for those with sudo.
func NewSharedSlots(slots, sudoSlots, queue int, wait time.Duration) *SharedSlots {
	return &SharedSlots{
		holders: slotPool{NewConcurrency(slots, queue, wait), stall.Pool{Grace: transferGrace}},
		sudo:    slotPool{NewConcurrency(sudoSlots, queue, wait), stall.Pool{Grace: transferGrace}},
	}
}

// Acquire waits for a slot, like Concurrency.Acquire. Unless it fails, the caller must call release
// exactly once.
func (ss *SharedSlots) Acquire(ctx context.Context, remote string, s Share) (release func(), err error) {
	pool := &ss.holders
	if s.Sudo {
		pool = &ss.sudo
	}
	ctx, cancel := context.WithTimeout(ctx, pool.wait) // for both queues together
	defer cancel()
	owner, half := Share{Entity: s.Owner(), Sudo: s.Sudo}, max(1, pool.slots/2)
	stopDropping := pool.requests.KeepDropping(owner)
	releaseOwn, err := ss.owners.Acquire(ctx, owner, remote, NewConcurrency(half, pool.maxWaiting, pool.wait))
	stopDropping()
	if err != nil {
		return nil, err
	}
	stopDropping = pool.requests.KeepDropping(nil)
	defer stopDropping()
	if err := pool.Acquire(ctx, remote); err != nil {
		releaseOwn()
		return nil, err
	}
	request := stall.Of(ctx)
	pool.requests.Add(request, owner, 1)
	return func() {
		pool.requests.Add(request, owner, -1)
		pool.Release()
		releaseOwn()
	}, nil
}

// SlotsByKey holds one Concurrency for each key that is in use. The zero value is ready.
type SlotsByKey[K comparable] struct {
	mu    sync.Mutex
	slots map[K]*usedSlots
}

type usedSlots struct {
	*Concurrency
	users int
}

// Acquire waits for one of the slots of a key. An unused key gets the slots fresh. Unless Acquire fails, the caller
// must call release exactly once.
func (s *SlotsByKey[K]) Acquire(ctx context.Context, key K, remote string, fresh *Concurrency) (release func(), err error) {
	slots := s.countUser(key, 1, fresh)
	if err := slots.Acquire(ctx, remote); err != nil {
		s.countUser(key, -1, nil)
		return nil, err
	}
	return func() {
		slots.Release()
		s.countUser(key, -1, nil)
	}, nil
}

func (s *SlotsByKey[K]) countUser(key K, change int, fresh *Concurrency) *Concurrency {
	s.mu.Lock()
	defer s.mu.Unlock()
	used := s.slots[key]
	if used == nil {
		if s.slots == nil {
			s.slots = map[K]*usedSlots{}
		}
		used = &usedSlots{Concurrency: fresh}
		s.slots[key] = used
	}
	if used.users += change; used.users == 0 {
		delete(s.slots, key)
	}
	return used.Concurrency
}
