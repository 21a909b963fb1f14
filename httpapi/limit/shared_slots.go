package limit

import (
	"context"
	"sync"
	"time"
)

// SharedSlots limits the requests of known callers that hold much memory, for as long as their clients choose. An
// owner has at most half of the slots. Callers with sudo have slots of their own.
type SharedSlots struct {
	holders, sudo *Concurrency
	owners        SlotsByKey[Share]
}

// NewSharedSlots is NewConcurrency for known callers, with sudoSlots for those with sudo.
func NewSharedSlots(slots, sudoSlots, queue int, wait time.Duration) *SharedSlots {
	return &SharedSlots{holders: NewConcurrency(slots, queue, wait), sudo: NewConcurrency(sudoSlots, queue, wait)}
}

// Acquire waits for a slot, like Concurrency.Acquire. Unless it fails, the caller must call release
// exactly once.
func (ss *SharedSlots) Acquire(ctx context.Context, remote string, s Share) (release func(), err error) {
	pool := ss.holders
	if s.Sudo {
		pool = ss.sudo
	}
	ctx, cancel := context.WithTimeout(ctx, pool.wait) // for both queues together
	defer cancel()
	owner, half := Share{Entity: s.Owner(), Sudo: s.Sudo}, max(1, pool.slots/2)
	releaseOwn, err := ss.owners.Acquire(ctx, owner, remote, NewConcurrency(half, pool.maxWaiting, pool.wait))
	if err != nil {
		return nil, err
	}
	if err := pool.Acquire(ctx, remote); err != nil {
		releaseOwn()
		return nil, err
	}
	return func() {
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
