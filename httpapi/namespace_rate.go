package httpapi

import (
	"errors"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/quotaapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/phase"
)

// countForNamespace counts a request once: for the namespace of its token, or else for the one that
// it logs in to or reads without a token. A token of a parent can therefore work in a child that has
// used up its rate.
func (p *pipeline) countForNamespace(party request.Party, refused bool) error {
	rq := p.rq
	home, traffic := rq.Namespace.ID, limit.StrangerTraffic
	if party == request.Caller {
		home, traffic = rq.Caller.Namespace(), limit.TokenTraffic
	}
	switch {
	case home == namespace.Root, refused && party != request.Caller:
		return nil // a wrong token costs as little as in the root namespace, and must not keep users from logging in
	case limit.IsUncounted(rq.Input.HTTP.Context()):
		return nil
	case !refused && party == request.Caller && quotaapi.NeverLimited(rq, p.audit.route):
		traffic = limit.RevocationTraffic
	}
	return rq.Pacer().AdmitToTeam(home, traffic)
}

// delayTeamRefusal slows down a client whose team has had its share, or that logs in to a team too often.
func (p *pipeline) delayTeamRefusal(err error) {
	rq := p.rq
	if !rq.Pacer().IsOverTeamRate() && (rq.InRoot() || !errors.Is(err, errTooManyLogins)) {
		return
	}
	rq.Outcome.Waited = true // the answer names the limit, and the pause makes no slow request
	if part := rq.Input.Part; part != nil {
		part.NoteTeamRefusal()
	} else {
		phase.Sleep(rq.ClientCtx(), phase.Queue, limit.RefusalPause)
	}
}
