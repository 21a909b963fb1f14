package limit

import (
	"context"
	"sync"
	"time"
)

// SharedSlots limits costly requests of known callers. An owner runs in at most half of the slots, and
// its further requests wait behind its own. Callers with sudo have slots and a queue of their own.
type SharedSlots struct{ holders, sudo *slotPool }

type slotPool struct {
	places *Places // of the running and the waiting requests
	slots  *Concurrency

	mu     sync.Mutex
	owners map[[16]byte]*ownerSlots
}

// ownerSlots admits the requests of one owner to the common queue.
type ownerSlots struct {
	*Concurrency
	users int
}

// NewSharedSlots is NewConcurrency for known callers, with sudoSlots for those with sudo.
func NewSharedSlots(slots, sudoSlots, queue int, wait time.Duration) *SharedSlots {
	pool := func(slots int) *slotPool {
		return &slotPool{
			places: NewPlaces(slots+queue, slots+queue), slots: NewConcurrency(slots, queue, wait),
			owners: map[[16]byte]*ownerSlots{},
		}
	}
	return &SharedSlots{pool(slots), pool(sudoSlots)}
}

// Acquire waits for a slot, like Concurrency.Acquire. Unless it fails, the caller must call release
// exactly once.
func (ss *SharedSlots) Acquire(ctx context.Context, remote string, s Share) (release func(), err error) {
	p := ss.holders
	if s.Sudo {
		p = ss.sudo
	}
	if p.places.Enter(s, 1) != nil {
		return nil, ErrOverloaded
	}
	ctx, cancel := context.WithTimeout(ctx, p.slots.wait) // for both queues together
	defer cancel()
	own := p.join(s)
	if err := own.Acquire(ctx, remote); err != nil {
		p.leave(s, own)
		return nil, err
	}
	leave := func() {
		own.Release()
		p.leave(s, own)
	}
	if err := p.slots.Acquire(ctx, remote); err != nil {
		leave()
		return nil, err
	}
	return func() {
		p.slots.Release()
		leave()
	}, nil
}

func (p *slotPool) join(s Share) *ownerSlots {
	p.mu.Lock()
	defer p.mu.Unlock()
	own := p.owners[s.owner()]
	if own == nil {
		own = &ownerSlots{Concurrency: NewConcurrency(max(1, p.slots.slots/2), p.slots.maxWaiting, p.slots.wait)}
		p.owners[s.owner()] = own
	}
	own.users++
	return own
}

func (p *slotPool) leave(s Share, own *ownerSlots) {
	p.places.Leave(s, 1)
	p.mu.Lock()
	defer p.mu.Unlock()
	if own.users--; own.users == 0 {
		delete(p.owners, s.owner())
	}
}
