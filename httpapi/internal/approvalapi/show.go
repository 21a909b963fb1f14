package approvalapi

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// pageSize is the number of requests that one view reads, which bounds the time for which it blocks Apply.
const pageSize = 64

// show describes the request with the approvals that count.
func (r *openRequest) show(rq *request.Context, approvals []fsm.Approval) wire.AccessRequest {
	shown := wire.AccessRequest{
		ID: string(r.ID), Offer: r.Offer, Description: r.offer.Description, Policies: r.offer.Policies,
		Reason: r.Reason, TTL: wire.Seconds(r.TTL), State: wire.RequestPending,
		Requester:    showParty(rq, &r.Requester, r.Created),
		CreationTime: rq.Clock().Time(r.Created), ExpireTime: rq.Clock().Time(r.Deadline),
		ApprovalsRequired: r.Required, Approvals: []wire.AccessParty{}, Risks: []string{},
		CanCollect: rq.Caller.Hash == r.Requester.Login.Hash,
	}
	for i := range approvals {
		shown.Approvals = append(shown.Approvals, showParty(rq, &approvals[i].Party, approvals[i].At))
	}
	if len(approvals) >= r.Required {
		shown.State = wire.RequestApproved
	}
	return shown
}

func showParty(rq *request.Context, p *fsm.Party, at token.Instant) wire.AccessParty {
	return wire.AccessParty{
		EntityID: p.Entity, EntityName: p.Name, Name: p.Login.DisplayName, Time: rq.Clock().Time(at),
		Label: cmp.Or(rq.Scope().EntityLabel(p.Entity), p.Login.DisplayName),
	}
}

// showVisible describes a request to a caller that may see it. risks
// caches the risks of offers by their names.
func (r *openRequest) showVisible(rq *request.Context, risks map[string][]string) wire.AccessRequest {
	valid, _ := r.judgeApprovals(rq)
	shown := r.show(rq, valid)
	if r.own {
		return shown
	}
	if risks[r.Offer] == nil {
		risks[r.Offer] = wire.OrEmpty(risksOf(rq, &r.offer))
	}
	shown.Risks = risks[r.Offer]
	rq.Scope().View(func(v fsm.ScopeView) {
		shown.CanApprove = v.Tickets().CheckApprover(r.ID, rq.Caller.Hash, rq.State.Now) == nil
	})
	shown.CanApprove = shown.CanApprove && !enginecall.IsOutdatedLogin(rq, &rq.Caller)
	return shown
}

// readRequest describes one request. await has already waited, if the caller asks for that.
func (a *api) readRequest(rq *request.Context) (*wire.Response, error) {
	if err := checkWait(rq); err != nil {
		return nil, err
	}
	r, err := visibleRequest(rq)
	if err == nil {
		return wire.System(r.showVisible(rq, map[string][]string{})), nil
	}
	if denied := a.recentDenial(rq); denied != nil {
		return wire.System(denied), nil
	}
	return nil, err
}

// recentDenial describes a denied request of the caller's entity, or returns nil. The state has no such
// requests, so only the events of this node know of them.
func (a *api) recentDenial(rq *request.Context) *wire.AccessRequest {
	id := rq.PathVariable("id")
	for _, m := range a.events.Decisions() {
		d := m.Event.Detail
		if m.Event.Type != fsm.EventAccessDenied || d.Request != id {
			continue
		}
		ticket, _ := m.Token()
		requester := rq.Scope().Owner(ticket.Login.Owner())
		isOwn := requester.Name != "" && requester.ID == rq.Scope().Owner(rq.Caller.Login.Entity).ID
		if !isOwn || !mayAsk(rq.Scope().TokenACL(&rq.Caller, 0), d.Offer) {
			return nil
		}
		return &wire.AccessRequest{
			ID: id, Offer: d.Offer, State: wire.RequestDenied,
			Policies: []string{}, Approvals: []wire.AccessParty{}, Risks: []string{},
			CreationTime: rq.Clock().Time(ticket.Created), ExpireTime: rq.Clock().Time(m.At),
			Requester: wire.AccessParty{
				EntityID: requester.ID, EntityName: requester.Name, Name: d.Requester, Time: rq.Clock().Time(ticket.Created),
				Label: rq.Scope().EntityLabel(requester.ID),
			},
			Denial: &wire.AccessParty{
				EntityID: d.Entity, EntityName: rq.Scope().Owner(d.Entity).Name, Name: d.By, Time: rq.Clock().Time(m.At),
				Label: cmp.Or(rq.Scope().EntityLabel(d.Entity), d.By), Reason: d.Reason,
			},
		}
	}
	return nil
}

// listRequests lists the caller's own requests, the pending ones that it may approve, and the offers that it
// may ask for.
func listRequests(rq *request.Context) (*wire.Response, error) {
	list := wire.AccessList{Own: []wire.AccessRequest{}, ToApprove: []wire.AccessRequest{}, Offers: askableOffers(rq)}
	risks := map[string][]string{}
	eachRequest(rq.Scope(), rq.State.Now, func(stored fsm.AccessRequest) {
		var r *openRequest
		rq.Scope().View(func(v fsm.ScopeView) { r = newOpenRequest(rq, v, stored) })
		if !r.isVisible(rq) {
			return
		}
		switch shown := r.showVisible(rq, risks); {
		case r.own:
			list.Own = append(list.Own, shown)
		case shown.State == wire.RequestPending:
			list.ToApprove = append(list.ToApprove, shown)
		}
	})
	byAge := func(a, b wire.AccessRequest) int {
		return cmp.Or(a.CreationTime.Compare(b.CreationTime), cmp.Compare(a.ID, b.ID))
	}
	slices.SortFunc(list.Own, byAge)
	slices.SortFunc(list.ToApprove, byAge)
	return wire.System(list), nil
}

func askableOffers(rq *request.Context) []wire.Offer {
	var names []string
	rq.Scope().View(func(v fsm.ScopeView) { names = v.Offers().Names() })
	rights, offers := rq.Scope().TokenACL(&rq.Caller, 0), []wire.Offer{}
	for _, name := range names {
		if !mayAsk(rights, name) {
			continue
		}
		rq.Scope().View(func(v fsm.ScopeView) {
			if o, exists := v.Offers().Get(name); exists {
				offers = append(offers, showOffer(&o, nil))
			}
		})
	}
	return offers
}

// eachRequest calls visit for the open requests of a scope, outside of any view.
func eachRequest(s request.ScopeReader, now token.Instant, visit func(fsm.AccessRequest)) {
	for next, more := "", true; more; more = next != "" {
		var page []fsm.AccessRequest
		s.View(func(v fsm.ScopeView) { page, next = v.Tickets().Requests(next, pageSize, now) })
		for _, r := range page {
			visit(r)
		}
	}
}

// CollectMetrics yields the number of open requests. It counts approvals without evaluating policies.
func CollectMetrics(s request.ScopeReader, yield func(metric.Metric)) {
	var pending, approved float64
	eachRequest(s, s.LocalInstant(), func(r fsm.AccessRequest) {
		if len(r.Approvals) < r.Required {
			pending++
		} else {
			approved++
		}
	})
	yield(metric.Metric{ID: metric.AccessRequests, LabelValue: wire.RequestApproved, Value: approved})
	yield(metric.Metric{ID: metric.AccessRequests, LabelValue: wire.RequestPending, Value: pending})
}
