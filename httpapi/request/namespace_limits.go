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

// The limits.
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
func (mt Meter) namespaceLimitError(r *fsm.Result) error {
	if r.FullNamespace() == "" {
		return nil
	}
	n := mt.rq.Node
	mt.rq.Outcome.NamespaceFull = true
	limit, message := limitOfReason[r.Refusal.Reason], r.Refusal.Error()
	if limit == MemoryLimit {
		message += n.adviseOfRetained(r.FullNamespace())
	}
	return n.overLimit(limit, 0, message)
}

// namespaceGainsRoom reports whether r is a refusal by the limit of a namespace, and that namespace
// has room now. Dead tokens and deleted child namespaces count against the limits until they are
// reclaimed, so it waits up to maxReclaimWait for them.
func (mt Meter) namespaceGainsRoom(r *fsm.Result) bool {
	rq := mt.rq
	// Return before declaring the variables below, which the view moves to the heap.
	if r.FullNamespace() == "" {
		return false
	}
	path, full := r.FullNamespace(), limitOfReason[r.Refusal.Reason]
	at, index := r.At, r.Index
	room, pending := false, true
	ctx, cancel := context.WithTimeout(rq.Ctx, maxReclaimWait)
	defer cancel()
	for pending && !room && rq.Node.reachesIndex(ctx, index) {
		rq.Scope().View(func(v fsm.ScopeView) {
			v = fsm.AcrossNamespaces(v) // the full namespace may be an ancestor
			table := v.Namespaces()
			if n := table.Find(namespace.RootNamespace(), path); n != nil {
				l, u := v.LimitsOf(n)
				room = [...]bool{u.Memory < l.Memory, u.Mounts < l.Mounts, u.Tokens < l.Tokens}[full]
			}
			pending = v.Tokens().HasDead(at) || table.NextDeleted() != nil
			index = v.Index() + 1
		})
	}
	return room
}

// checkNamespaceRoom refuses a request before its effect, if its namespace has no room for the wrapped response.
func (w Wrapper) checkNamespaceRoom() error {
	rq := w.rq
	if rq.InRoot() || rq.Input.WrapTTL == 0 {
		return nil
	}
	// The view moves r to the heap, so it is declared after the early return.
	var r fsm.Result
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
	return rq.Meter().namespaceLimitError(&r)
}

// AdmitToTeam counts the request once against the rates of a namespace and its ancestors.
func (p Pacer) AdmitToTeam(id namespace.ID, traffic limit.Traffic) error {
	if p.countedForNamespace {
		return nil
	}
	rq, table := p.rq, p.rq.State.Namespaces
	rates := make([]limit.NamespaceRate, 0, namespace.MaxDepth)
	for n := table.Get(id); n != nil && n.ID != namespace.Root; n = table.Get(n.Parent) {
		if rate := n.OwnLimits(0).Rate; rate > 0 {
			rates = append(rates, limit.NamespaceRate{ID: n.ID, Rate: rate})
		}
	}
	exceeded, retryAfter := rq.Node.TeamRates.Admit(rates, traffic, rq.Node.SteadyNow)
	if retryAfter == 0 {
		p.countedForNamespace = true
		return nil
	}
	p.overTeamRate = true
	rq.Outcome.RateLimited = true
	rq.Auth.Decision.Allowed = false
	return rq.Node.overLimit(RateLimit, retryAfter, fmt.Sprintf("the namespace %q has reached its limit of %d requests "+
		"per second at this node: send fewer, or ask the administrator of its parent for a higher rate",
		rq.Names().PathOf(exceeded.ID), exceeded.Rate))
}

// IsOverTeamRate reports whether the request was refused because a namespace has used up its
// rate, or its team its share of the processors.
func (p Pacer) IsOverTeamRate() bool { return p.overTeamRate }

// ContinueFrom ends the turn of step, a request that has run as a part of this one. It takes over
// whether step was counted against the rate of a namespace, and whether it was over that rate.
func (p Pacer) ContinueFrom(step Pacer) {
	step.EndTurn()
	p.countedForNamespace, p.overTeamRate = step.countedForNamespace, step.overTeamRate
}
