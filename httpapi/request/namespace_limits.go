package request

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
)

// NamespaceLimit names one of the limits of namespaces.
type NamespaceLimit uint8

// The limits. RateLimit also stands for the running requests and the costly work of a team.
const (
	MemoryLimit NamespaceLimit = iota
	MountLimit
	TokenLimit
	RateLimit
)

// String returns the label of the limit in the metrics.
func (l NamespaceLimit) String() string { return [...]string{"memory", "mounts", "tokens", "rate"}[l] }

type namespaceRefusals [RateLimit + 1]atomic.Uint64

// NamespaceRefusals yields the number of requests to this node that each limit has refused.
func (n *Node) NamespaceRefusals(yield func(NamespaceLimit, uint64) bool) {
	for l := MemoryLimit; l <= RateLimit && yield(l, n.namespaceRefusals[l].Load()); l++ {
	}
}

// overLimit counts a refusal, and returns its error.
func (n *Node) overLimit(l NamespaceLimit, retryAfter time.Duration, message string) error {
	n.namespaceRefusals[l].Add(1)
	return &apierror.Error{
		Status: http.StatusTooManyRequests, Messages: []string{message}, RetryAfter: max(retryAfter, time.Second),
	}
}

var limitOfReason = map[refusal.Reason]NamespaceLimit{
	refusal.NamespaceMemoryFull: MemoryLimit, refusal.NamespaceMountsFull: MountLimit,
	refusal.NamespaceTokensFull: TokenLimit,
}

// namespaceLimitError returns the error for a refusal by the limit of a namespace, and nil for any other result.
func (n *Node) namespaceLimitError(r *fsm.Result) error {
	if r.FullNamespace() == "" {
		return nil
	}
	return n.overLimit(limitOfReason[r.Refusal.Reason], 0, r.Refusal.Error())
}

// namespaceGainsRoom reports whether r is a refusal by the limit of a namespace, and that namespace has room
// now. Dead tokens and deleted children count until they are reclaimed, so it waits for that.
func (rq *Context) namespaceGainsRoom(r *fsm.Result) bool {
	if r.FullNamespace() == "" { // before the variables that the view moves to the heap
		return false
	}
	path, full, at, room := r.FullNamespace(), limitOfReason[r.Refusal.Reason], r.At, false
	ctx, cancel := context.WithTimeout(rq.Ctx, maxReclaimWait)
	defer cancel()
	for index, pending := r.Index, true; pending && !room && ctx.Err() == nil && rq.Node.WaitIndex(ctx, index) == nil; {
		rq.Scope().View(func(v fsm.ScopeView) {
			v = fsm.AcrossNamespaces(v) // the full namespace may be an ancestor
			table := v.Namespaces()
			if n := table.Find(namespace.RootNamespace(), path); n != nil {
				l, u := v.LimitsOf(n)
				room = [...]bool{u.Memory < l.Memory, u.Mounts < l.Mounts, u.Tokens < l.Tokens}[full]
			}
			pending, index = v.Tokens().HasDead(at) || table.NextDeleted() != nil, v.Index()+1
		})
	}
	return room
}

// checkNamespaceRoom refuses a request before its effect, if its namespace has no room for the wrapped response.
func (w Wrapper) checkNamespaceRoom() error {
	rq, r := w.rq, fsm.Result{}
	if rq.InRoot() || rq.Input.WrapTTL == 0 {
		return nil
	}
	rq.Scope().View(func(v fsm.ScopeView) {
		v = fsm.AcrossNamespaces(v)
		table := v.Namespaces()
		for n := table.Get(rq.Namespace.ID); n != nil && n.ID != namespace.Root; n = table.Get(n.Parent) {
			if l, u := v.LimitsOf(n); u.Memory >= l.Memory {
				r.Refusal = refusal.New(refusal.NamespaceMemoryFull, n.Path, fsm.FormatBytes(l.Memory))
			} else if u.Tokens >= l.Tokens {
				r.Refusal = refusal.New(refusal.NamespaceTokensFull, n.Path, l.Tokens)
			}
		}
	})
	return rq.Node.namespaceLimitError(&r)
}

// AdmitToTeam counts the request against the rates of a namespace and its ancestors, and among the running
// requests of its team.
func (p Pacer) AdmitToTeam(id namespace.ID, traffic limit.Traffic) error {
	rq, table := p.rq, p.rq.State.Namespaces
	var rates []limit.NamespaceRate
	for n := table.Get(id); n != nil && n.ID != namespace.Root; n = table.Get(n.Parent) {
		if rate := n.OwnLimits(0).Rate; rate > 0 {
			rates = append(rates, limit.NamespaceRate{ID: n.ID, Rate: rate})
		}
	}
	if len(rates) == 0 {
		return nil // it is gone, which NamespaceGate tells
	}
	pass, refused := rq.Node.Teams.Admit(rates, traffic, rq.Node.Now())
	if p.team = pass; refused == nil {
		if rq.Input.Part != nil {
			p.team.Leave() // all parts wait for one log entry, and none for another system
		}
		return nil
	}
	reached := fmt.Sprintf("%d requests per second", refused.Rate)
	if refused.Running > 0 {
		reached = fmt.Sprintf("%d requests at once", refused.Running)
	}
	return p.refuseForTeam(refused.RetryAfter, refused.ID, reached)
}

func (p Pacer) refuseForTeam(retryAfter time.Duration, id namespace.ID, reached string) error {
	rq := p.rq
	rq.Outcome.RateLimited, rq.Auth.Decision.Allowed, p.overTeamRate = true, false, true
	return rq.Node.overLimit(RateLimit, retryAfter, fmt.Sprintf("the namespace %q has reached its limit of %s "+
		"at this node: send fewer, or ask the administrator of its parent for a higher rate", rq.PathOf(id), reached))
}

// writeWeight is what a log entry adds to the count of its request, because every node stores and applies it.
const writeWeight = 2

func (p Pacer) chargeWrite() {
	if p.team.Admitted() {
		p.team.Charge(writeWeight, p.rq.Node.Now())
	}
}

// TeamPass returns the result of AdmitToTeam, which is zero for a request that counts for no team.
func (p Pacer) TeamPass() *limit.Pass { return &p.team }

// IsOverTeamRate reports whether AdmitToTeam or BeginTeamWork has refused the request.
func (p Pacer) IsOverTeamRate() bool { return p.overTeamRate }

// AwaitTeamTurn waits until the team of the request may do a piece of costly work.
func (p Pacer) AwaitTeamTurn(ctx context.Context) (release func(), err error) {
	if !p.team.Admitted() {
		return func() {}, nil
	}
	end, err := p.team.AwaitCostly(ctx, p.rq.Input.HTTP.RemoteAddr)
	if err != nil {
		return nil, p.rq.Node.overLimit(RateLimit, 0, "the namespace has reached its limit of costly requests at this "+
			"node, such as logins with passwords, new keys, policies and long lists, and nothing was done: send fewer at once")
	}
	meter := p.meter
	meter.Pause() // the costly work counts instead
	return func() { end(); meter.Resume() }, nil
}
