package request

import (
	"context"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/limit"
)

// Share returns the holder for which the authorized request counts. It must not be called inside
// a view.
//
// All tokens of a team have one owner and none has sudo, because a team makes its users and policies itself.
func (p Pacer) Share() limit.Share {
	rq := p.rq
	s := rq.Node.RateLimits.ShareOf(rq)
	s.Sudo = rq.Auth.Decision.Sudo
	if team := rq.State.Namespaces.TeamOf(rq.Caller.Namespace()); team != "" {
		s.Entity, s.Sudo = [16]byte([]byte(team)), false
	}
	return s
}

// AcquireSlot waits for one of slots in the share of the caller, for as long as the client does.
func (p Pacer) AcquireSlot(slots *limit.SharedSlots) (release func(), err error) {
	return slots.Acquire(p.rq.ClientCtx(), p.rq.Input.HTTP.RemoteAddr, p.Share())
}

// AwaitCPU waits until the node's scheduler admits a piece of the request's work, for as long as the client
// does. It must not be called inside a view.
func (p Pacer) AwaitCPU(ctx context.Context, work engine.Work) (release func(), err error) {
	rq := p.rq
	job := limit.Job{Work: work, Remote: rq.Input.HTTP.RemoteAddr, Continues: rq.Outcome.UsedCPUSlot, Slotless: rq.HasCalledOut()}
	if !rq.Caller.Hash.IsZero() {
		job.Share = new(p.Share())
		if !job.Continues && rq.Runner != nil {
			outboundCaller{rq: rq}.extendWriteDeadline()
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(rq.Input.HTTP.Context(), cancel)()
	endTurn, err := p.AwaitTeamTurn(ctx)
	if err != nil {
		return nil, err
	}
	endJob, err := rq.Node.Engines.Scheduler.Acquire(ctx, job)
	if err == limit.ErrTooMuchWork && rq.Input.Part == nil && rq.Runner != nil {
		endJob, err = p.awaitCPUWithoutSlot(job)
	}
	if err != nil {
		endTurn()
		return nil, err
	}
	rq.Outcome.UsedCPUSlot = true
	return func() { endJob(); endTurn() }, nil
}

// awaitCPUWithoutSlot queues the job of a holder whose other requests already keep its share of the request slots.
func (p Pacer) awaitCPUWithoutSlot(job limit.Job) (release func(), err error) {
	job.Slotless = true
	err = p.rq.waitWithoutSlot("processor", limit.ErrTooMuchWork, func(ctx context.Context) bool {
		release, _ = p.rq.Node.Engines.Scheduler.Acquire(ctx, job) // each refusal means a queue that is too long
		return release != nil
	})
	if err != nil && release != nil {
		release()
	}
	return release, err
}

// Each of these amounts costs about as much memory and time as a whole small request.
const (
	namesPerWeight = 64
	bytesPerWeight = 4 << 10
	maxWeight      = 64
)

// Weight returns the number of places that the request takes while it waits or streams. Such a
// request keeps its token in memory, and authorizes it again and again.
func (p Pacer) Weight() int {
	rq := p.rq
	names := metaKeys(&rq.Caller) + len(rq.Caller.Policies) + len(rq.Caller.BoundCIDRs) + len(rq.Input.Data)
	bytes := rq.Caller.Size() + len(rq.Path) + len(rq.Input.HTTP.URL.RawQuery)
	return min(1+names/namesPerWeight+bytes/bytesPerWeight, maxWeight)
}
