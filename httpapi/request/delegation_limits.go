package request

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
)

// EnforcesCeilings is fsm.ScopeView.EnforcesCeilings for the local replica.
func (n *Node) EnforcesCeilings() (enforced bool) {
	n.root().View(func(v fsm.ScopeView) { enforced = v.EnforcesCeilings() })
	return enforced
}

// ShownLimits describes the limits of a token for a response or a record, nil if it has none.
func (n *Node) ShownLimits(rec *token.Record) *wire.Limits {
	if rec.Limits == "" {
		return nil
	}
	return wire.NewLimits(rec.Limits, rec.Limits.Summary().Ceilings > 0 && n.EnforcesCeilings())
}

// CountLimitRefusal counts a request that the policies of its token allow, and that a limit refuses.
// A refusal before the read barrier does not count, because the request is evaluated again.
func (g Gatekeeper) CountLimitRefusal() {
	rq := g.rq
	if rq.State.BarrierPassed && !rq.Auth.limitCounted {
		rq.Auth.limitCounted = true
		rq.Node.limitRefusals.Add(1)
	}
}

// LimitRefusals returns the number of requests to this node that the limits of a token have refused.
func (n *Node) LimitRefusals() uint64 { return n.limitRefusals.Load() }

// limitsFor returns the fields Limits and Elevated of the batch token for rec. A child token does
// not carry its ceilings, because they are derived from its parent, which is the caller. Elevated
// marks a child that has no ceilings, so that none are derived for it.
func (bt BatchTokens) limitsFor(rec *token.Record) (limits token.PackedLimits, elevated bool) {
	rq := bt.rq
	if rec.Orphan() || !rq.Node.SupportsVersion(fsm.DelegationVersion) {
		return rec.Limits, false
	}
	l := rec.Limits.Unpack()
	if len(l.Ceilings) > 0 {
		l.Ceilings, l.Creator = nil, ""
		return l.Pack(), false
	}
	if rq.Caller.HasPolicy(policy.Root) {
		return rec.Limits, false
	}
	elevated = rq.Auth.Decision.Sudo || !slices.Equal(rec.Policies, rq.Caller.Policies) ||
		rq.Caller.Limits.Summary().Ceilings > 0
	return rec.Limits, elevated
}
