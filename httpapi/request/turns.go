package request

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/internal/phase"
)

// Pacer decides which work of a request needs a turn, the permission to use a processor, and takes
// the turn from the node's limit.Scheduler. None of its methods may be called inside a view.
type Pacer struct {
	rq *Context
	*paceState
}

// Pacer returns the Pacer of the request.
func (rq *Context) Pacer() Pacer { return Pacer{rq, &rq.pacing} }

// paceState is the part of Context that belongs to the Pacer.
type paceState struct {
	brief *limit.Turn // the last turn for brief work; nil before the first
	loop  *pacedLoop  // nil before the first turn of Pace
	steps int         // calls of Pace
	// queuedAsLarge is set once the request has waited in AwaitCostlyTurn. Such a wait repeats the
	// admission, which must happen only once.
	queuedAsLarge bool
	// lingers is set by Finish. A request that continues after Finish is a stream or a long wait,
	// which has a place and a deadline of its own.
	lingers bool
	// countedForNamespace and overTeamRate are the results of AdmitToTeam.
	countedForNamespace, overTeamRate bool
}

const (
	// maxPartWait is short, because the parts of other teams in a combined request wait too.
	maxPartWait = 100 * time.Millisecond
	// costPerByte is about the time for moving and decoding a byte of a body or a response.
	costPerByte = 40 * time.Nanosecond
)

var errNoProcessor = apierror.New(http.StatusServiceUnavailable,
	"too many costly requests wait for a processor of this node, and nothing was done: send fewer at once")

// NoteRequest tells the scheduler that the sender of the request is present.
func (p Pacer) NoteRequest() {
	p.rq.Node.Engines.Scheduler.NoteRequest(p.team().ID, p.callerID())
}

// team returns the team of the caller. For a request without a token, it returns the team of the
// addressed namespace.
func (p Pacer) team() limit.NamespaceRate {
	switch rq := p.rq; {
	case rq.State.Namespaces.Len() == 0:
		return limit.NamespaceRate{}
	case rq.HasToken():
		return limit.TeamOf(rq.State.Namespaces, rq.Caller.Namespace())
	default:
		return limit.TeamOf(rq.State.Namespaces, rq.Namespace.ID)
	}
}

func (p Pacer) callerID() limit.ClientID {
	if p.rq.HasToken() {
		return limit.ClientID(p.rq.Caller.Hash[:16])
	}
	return limit.NetworkOf(p.rq.Input.HTTP.RemoteAddr).As16()
}

// job returns a job of a stranger or of a known caller.
func (p Pacer) job(work engine.Work) limit.Job {
	rq := p.rq
	job := limit.Job{Work: work, Team: p.team(), Traffic: limit.StrangerTraffic, Caller: p.callerID()}
	if !rq.HasToken() {
		job.Holder = job.Caller
		return job
	}
	job.Holder, job.Traffic = rq.Node.RateLimits.ShareOf(rq).Owner(), p.trafficOf(rq.Caller.Namespace(), rq.Auth.route)
	if rq.Auth.Decision.Sudo && job.Team.ID == "" {
		job.Traffic = limit.SudoTraffic
	}
	return job
}

// trafficOf returns the traffic class of a request whose token belongs to the namespace home. rt may
// be nil.
func (p Pacer) trafficOf(home namespace.ID, rt *Route) limit.Traffic {
	switch table := p.rq.State.Namespaces; {
	case table.LockOver(table.Get(home)) != nil: // the clients of a locked namespace keep retrying
		return limit.StrangerTraffic
	case p.rq.EndsCredentials(rt):
		return limit.RevocationTraffic
	}
	return limit.TokenTraffic
}

// AwaitCPU waits until the request may do a piece of work. Unless it fails, the caller must call release.
func (p Pacer) AwaitCPU(ctx context.Context, work engine.Work) (release func(), err error) {
	if work == engine.BriefWork {
		return func() {}, p.awaitTeamTurn()
	}
	turn, err := p.takeTurn(ctx, p.job(work))
	if err != nil {
		return nil, err
	}
	if turn.WasQueued() && p.rq.HasToken() {
		if err := p.checkCallerExists(); err != nil {
			turn.End()
			return nil, err
		}
	}
	p.rq.Outcome.UsedCPUSlot = true
	return turn.End, nil
}

// takeTurn ends the request's turn for brief work, if it has one, and waits for a new turn. A turn
// for brief work lasts until the request next waits for something.
func (p Pacer) takeTurn(ctx context.Context, job limit.Job) (*limit.Turn, error) {
	rq := p.rq
	p.EndTurn()
	turn := rq.Node.Engines.Scheduler.Take(job)
	if turn.WasQueued() {
		if err := p.waitFor(ctx, turn); err != nil {
			turn.End()
			return nil, err
		}
		rq.Scope().View(rq.ReadClock)
	}
	if job.Work == engine.BriefWork {
		p.brief = turn
		phase.Of(rq.Ctx).EndAtNextWait(turn)
	}
	return turn, nil
}

// waitFor waits until the turn begins. It first gives up the slot of the request, so that requests in
// the scheduler's queues do not keep others from getting a slot.
func (p Pacer) waitFor(ctx context.Context, turn *limit.Turn) error {
	rq := p.rq
	rq.Runner.LeaveSlot()
	switch part := rq.Input.Part; {
	case part != nil && turn.WasContended():
		ctx, cancel := context.WithTimeout(ctx, maxPartWait)
		defer cancel()
		p.overTeamRate = !turn.Wait(ctx)
		if p.overTeamRate {
			return part.RefuseToWait()
		}
	case part == nil && !p.lingers:
		// Each account has its own share of the memory, also if one address sends the requests of all.
		queue := fmt.Sprint("processor ", turn.Team.ID, " ", turn.Traffic)
		return p.waitWithoutSlot(ctx, queue, errNoProcessor, turn.Wait)
	case !turn.Wait(rq.ClientCtx()):
		return errNoProcessor
	}
	return nil
}

// awaitTeamTurn waits for a brief turn if the request counts for a team that needs one.
func (p Pacer) awaitTeamTurn() error {
	if p.hasTurn() || !p.rq.Node.Engines.Scheduler.NeedsTurns(p.team()) {
		return nil
	}
	_, err := p.takeTurn(p.rq.Ctx, p.job(engine.BriefWork))
	return err
}

func (p Pacer) hasTurn() bool { return p.brief != nil && !p.brief.IsOver() }

// ResumeTurn takes a new turn for brief work if a wait has ended the previous one. The new turn is
// not queued, because the request has already passed its gates.
func (p Pacer) ResumeTurn() {
	if p.brief != nil && p.brief.IsOver() {
		job := p.brief.Job
		job.Resumes = true
		_, _ = p.takeTurn(p.rq.Ctx, job) // only a wait can fail
	}
}

// EndTurn ends the brief turn of the request, if it has one. A wait that package phase measures ends
// the turn by itself. Before any other wait, the caller must call EndTurn.
func (p Pacer) EndTurn() {
	if p.brief != nil {
		p.brief.End()
	}
}

// HasHadTurn reports whether the request has taken a turn for brief work.
func (p Pacer) HasHadTurn() bool { return p.brief != nil }

// CountTransfer adds the bytes of the request's body and of the response to the cost of the request.
// It may be called only if HasHadTurn is true.
func (p Pacer) CountTransfer(responseBytes int64) {
	p.brief.AddCost(time.Duration(limit.BytesRead(p.rq.Input.HTTP.Body)+responseBytes) * costPerByte)
}

// Finish ends the turn of the request, and frees the memory that it has reserved for groups. Each
// pipeline defers it. A request also calls it before a long wait or a stream.
func (p Pacer) Finish() {
	p.rq.Memory().ReleaseGroups()
	p.EndTurn()
	p.lingers = true
}

// waitWithoutSlot gives up the request's slot and runs wait, which waits for a resource of this node.
// The same limits apply as to a wait for another system. The context of wait ends with ctx, or when
// the request must give up. The result is refusal if the request may not wait, or if wait returns
// false.
func (p Pacer) waitWithoutSlot(ctx context.Context, resource string, refusal error, wait func(context.Context) bool) error {
	rq := p.rq
	caller := outboundCaller{rq: rq}
	rq.Runner.LeaveSlot()
	caller.extendWriteDeadline()
	waiting, end, err := caller.beginWait(resource)
	if err != nil {
		return refusal
	}
	ctx, cancel := context.WithDeadline(ctx, rq.Outbound().deadline())
	defer cancel()
	defer context.AfterFunc(waiting, cancel)()
	if !wait(ctx) {
		_ = end(false) // refusal names the cause
		return refusal
	}
	return end(true)
}
