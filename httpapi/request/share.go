package request

import "github.com/tokengrove/grove/httpapi/limit"

// Share returns the holder for which the authorized request counts. It must not be called inside
// a view.
//
// All tokens of a team count for one owner, and none counts as having sudo, because a team can create
// any users and policies for itself.
func (p Pacer) Share() limit.Share {
	rq := p.rq
	s := rq.Node.RateLimits.ShareOf(rq)
	s.Sudo = rq.Auth.Decision.Sudo
	if team := rq.State.Namespaces.TeamOf(rq.Caller.Namespace()); team != "" {
		s.Entity, s.Sudo = [16]byte([]byte(team)), false
	}
	return s
}

// AcquireSlot waits for a free slot within the caller's share of slots. It stops waiting when the
// client leaves.
func (p Pacer) AcquireSlot(slots *limit.SharedSlots) (release func(), err error) {
	return slots.Acquire(p.rq.ClientCtx(), p.rq.Input.HTTP.RemoteAddr, p.Share())
}

// The units of Weight. namesPerWeight names, or bytesPerWeight bytes, cost about as much memory and
// time as a whole small request.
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
