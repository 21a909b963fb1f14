package limit

import (
	"context"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// Scheduler shares the processors of a node among the costly work of all engines and logins. A job passes
// up to three stages, each of which serves its queues in rotation:
//
//	stage   slots                    one queue for each
//	long    half of the processors   owner; only engine.LongWork passes it
//	class   all processors           owner or, in the class without a token, network
//	common  all processors           class
//
// So an owner with many jobs delays another by one job, and logins from any number of addresses get
// only every second turn. Callers with sudo have stages of their own. The leader's background work is a
// class with one slot. Public work and the turns of long requests have lanes, which rest between jobs.
type Scheduler struct {
	// Turns are the slots of TakeTurn.
	Turns *SharedSlots

	holders, sudo, strangers, background class
	public                               map[engine.Work]*publicLane
}

// class holds the stages for one class of callers.
type class struct {
	id                  queueID // in common
	places              *Places // of the running and the waiting jobs; nil without a token
	long, slots, common *Concurrency
}

// Job is a piece of work that asks for a processor.
type Job struct {
	Work   engine.Work
	Share  *Share // nil for a caller without a token
	Remote string // the client's address and port
	// Continues marks a later job of a request. It always gets a place, so the earlier work is not wasted.
	Continues bool
	// Slotless marks the job of a request that has given up its request slot. It needs no place.
	Slotless bool
}

// ErrTooMuchWork rejects the job of a holder that has its share of the queue.
var ErrTooMuchWork = fsm.Errorf(fsm.Unavailable,
	"too many costly requests wait for a processor of this node, and nothing was done: send fewer at once")

// NewScheduler returns a Scheduler for a node with the given number of request slots. The jobs of holders
// may keep only half of them while they wait.
func NewScheduler(processors, requests int, wait time.Duration) *Scheduler {
	places, half := max(requests/2, 2*processors), max(1, processors/2)
	stage := func(slots int) *Concurrency { return NewConcurrency(slots, 2*requests, wait) }
	lane := func(queue int) *publicLane { return &publicLane{slot: NewConcurrency(1, queue, wait)} }
	long, common := stage(half), stage(processors)
	return &Scheduler{
		holders:    class{queueID{1}, NewPlaces(places, places), long, stage(processors), common},
		strangers:  class{queueID{2}, nil, long, stage(processors), common},
		sudo:       class{queueID{3}, NewPlaces(places, places), stage(half), stage(processors), stage(processors)},
		background: class{queueID{4}, nil, long, stage(1), common},
		Turns:      NewTurnSlots(half),
		public: map[engine.Work]*publicLane{
			engine.PublicList: lane(256), engine.PublicStatus: lane(64), engine.PublicGuess: lane(8),
		},
	}
}

// Acquire waits until a job may run. Unless it fails, the caller must call release exactly once.
func (s *Scheduler) Acquire(ctx context.Context, job Job) (release func(), err error) {
	switch lane := s.public[job.Work]; {
	case lane != nil:
		return lane.acquire(ctx, job.Remote)
	case job.Share == nil:
		return s.strangers.passStages(ctx, job.Work, NetworkOf(job.Remote).As16())
	case job.Share.Sudo:
		return s.sudo.acquire(ctx, job)
	}
	return s.holders.acquire(ctx, job)
}

// AcquireBackground is Acquire for work without a request, such as the rotation of a key that is due.
func (s *Scheduler) AcquireBackground(ctx context.Context, work engine.Work) (release func(), err error) {
	return s.background.passStages(ctx, work, s.background.id)
}

// acquire gives the job of a holder a place, and then its slots.
func (c *class) acquire(ctx context.Context, job Job) (release func(), err error) {
	share := *job.Share
	if job.Slotless {
		return c.passStages(ctx, job.Work, share.owner())
	}
	if job.Continues {
		c.places.reenter(share)
	} else if c.places.Enter(share, 1) != nil {
		return nil, ErrTooMuchWork
	}
	releaseSlots, err := c.passStages(ctx, job.Work, share.owner())
	if err != nil {
		c.places.Leave(share, 1)
		return nil, err
	}
	return func() {
		releaseSlots()
		c.places.Leave(share, 1)
	}, nil
}

func (c *class) passStages(ctx context.Context, work engine.Work, owner queueID) (release func(), err error) {
	stages := []struct {
		*Concurrency
		queue queueID
	}{{c.long, owner}, {c.slots, owner}, {c.common, c.id}}
	if work != engine.LongWork {
		stages = stages[1:]
	}
	passed := 0
	release = func() {
		for _, stage := range stages[:passed] {
			stage.Release()
		}
	}
	for _, stage := range stages {
		if err := stage.acquire(ctx, func() queueID { return stage.queue }); err != nil {
			release()
			return nil, err
		}
		passed++
	}
	return release, nil
}

const (
	// publicFraction is the inverse of the share of one processor that a publicLane gets.
	publicFraction = 3
	// publicBurst is how far a lane may be ahead of its share. It saves a pause after each short job.
	publicBurst = 100 * time.Millisecond
)

// publicLane runs one job at a time, and pauses between jobs.
type publicLane struct {
	slot *Concurrency
	paid time.Time // when the past work is within the lane's share; guarded by slot
}

func (l *publicLane) acquire(ctx context.Context, remote string) (release func(), err error) {
	if err := l.slot.Acquire(ctx, remote); err != nil {
		return nil, err
	}
	start := time.Now()
	if l.paid.Before(start) {
		l.paid = start
	}
	return func() {
		l.paid = l.paid.Add(publicFraction * time.Since(start))
		time.AfterFunc(time.Until(l.paid)-publicBurst, l.slot.Release)
	}, nil
}
