package httpapi

import (
	"errors"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/quotaapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/phase"
)

// countForNamespace counts a request once against the rate limit of a namespace. That is the namespace
// of the request's token. Without a token, it is the namespace that the request logs in to or reads. A
// token of a parent namespace therefore still works in a child that has used up its rate.
func (p *pipeline) countForNamespace(party request.Party, refused bool) error {
	rq := p.rq
	home, traffic := rq.Namespace.ID, limit.StrangerTraffic
	if party == request.Caller {
		home, traffic = rq.Caller.Namespace(), limit.TokenTraffic
	}
	switch {
	case home == namespace.Root, refused && party != request.Caller:
		// The root namespace has no such rate. A refused token is not counted either: it costs as
		// little as in the root namespace, and must not keep the namespace's users from logging in.
		return nil
	case limit.IsUncounted(rq.Input.HTTP.Context()):
		return nil
	case !refused && party == request.Caller && quotaapi.NeverLimited(rq, p.audit.route):
		traffic = limit.RevocationTraffic
	}
	return rq.Pacer().AdmitToTeam(home, traffic)
}

// delayTeamRefusal delays a refusal to slow its client down. It does so if a namespace is full, or
// has used up its rate or its team's share of the processors, or if the client logs in too often
// outside of the root namespace.
func (p *pipeline) delayTeamRefusal(err error) {
	rq := p.rq
	isFull := err != nil && rq.Outcome.NamespaceFull
	tooManyLogins := !rq.InRoot() && errors.Is(err, errTooManyLogins)
	if !isFull && !tooManyLogins && !rq.Pacer().IsOverTeamRate() {
		return
	}
	// The answer already names the limit, so the pause must not list the request as a slow one.
	rq.Outcome.Waited = true
	if part := rq.Input.Part; part != nil {
		part.NoteTeamRefusal()
	} else {
		phase.Sleep(rq.ClientCtx(), phase.Queue, limit.RefusalPause)
	}
}
