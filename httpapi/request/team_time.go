package request

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/internal/phase"
)

// unmeteredHome returns the namespace of a team's live token if the request has no meter yet, and otherwise "". The
// token is batch, or else the service token h. It is not decoded, because all that a team can make costly must follow
// the turn.
func (p Pacer) unmeteredHome(v fsm.ScopeView, h token.Hash, batch *fsm.BatchToken) namespace.ID {
	rq, table := p.rq, p.rq.State.Namespaces
	v = fsm.AcrossNamespaces(v)
	switch {
	case p.meter != nil || table.Len() == 0:
	case batch != nil:
		if home := v.HomeOfBatch(batch); table.TeamOf(home.Namespace()) != "" && rq.batchAlive(home, batch) {
			return home.Namespace()
		}
	default:
		if home := v.NamespaceOfToken(fsm.Target{Token: h}); table.TeamOf(home) != "" && v.Tokens().IsAlive(h, rq.State.Now) {
			return home
		}
	}
	return ""
}

// beginCallerWork is BeginTeamWork for a token of home. Revocations have a share of their own. rt may be nil.
func (p Pacer) beginCallerWork(home namespace.ID, rt *Route) error {
	if table := p.rq.State.Namespaces; table.LockOver(table.Get(home)) != nil { // its clients go on retrying
		return p.BeginTeamWork(home, limit.StrangerTraffic)
	}
	if p.rq.EndsCredentials(rt) {
		return p.BeginTeamWork(home, limit.RevocationTraffic)
	}
	return p.BeginTeamWork(home, limit.TokenTraffic)
}

// BeginCheckWork is BeginTeamWork for an authorization check, if its token belongs to the namespace of the request.
func (p Pacer) BeginCheckWork() error {
	rq := p.rq
	if rq.InRoot() {
		return nil
	}
	batch, err := rq.Node.openBatch(rq.Input.Token)
	if err != nil {
		return err
	}
	h, home := rq.KeyResolver().TokenHash(rq.Input.Token), namespace.ID("")
	if rq.Scope().View(func(v fsm.ScopeView) { home = p.unmeteredHome(v, h, batch) }); home != rq.Namespace.ID {
		return nil
	}
	defer rq.Scope().View(rq.ReadClock) // the token may expire during the wait
	return p.beginCallerWork(home, nil)
}

// BeginTeamWork waits for a turn of the team that has the namespace, unless the request has had one. From then until
// EndTeamWork, all time outside of the request's waits counts for the team. It must not be called inside a view.
func (p Pacer) BeginTeamWork(id namespace.ID, traffic limit.Traffic) error {
	rq := p.rq
	team, ok := limit.RateOfTeam(rq.State.Namespaces, id)
	if !ok || p.meter != nil {
		return nil
	}
	holder := limit.TeamHolder(team.ID, traffic)
	if err := rq.Node.BodyMemory.ChargeTo(holder, rq.Input.HTTP.Body, &rq.Outcome.response.memory); err != nil {
		return err
	}
	switch part := rq.Input.Part; {
	case p.takeTeamTurn(team, traffic):
		return nil
	case part != nil:
		p.overTeamRate = true
		return part.RefuseToWait()
	}
	return p.refuseForTeam(0, team.ID, "processor time")
}

// TryTeamWork is BeginTeamWork for a check of the caller during a wait. It returns false if the team has had its
// share, and leaves the request as it is.
func (p Pacer) TryTeamWork() bool {
	team, ok := limit.RateOfTeam(p.rq.State.Namespaces, p.rq.Caller.Namespace())
	return !ok || p.takeTeamTurn(team, limit.TokenTraffic)
}

// takeTeamTurn starts the meter of the request, and reports whether it has got one.
func (p Pacer) takeTeamTurn(team limit.NamespaceRate, traffic limit.Traffic) bool {
	switch rq, teams := p.rq, p.rq.Node.Teams; {
	case rq.Input.Part != nil:
		rq.Input.Part.AwaitTeam(limit.TeamHolder(team.ID, traffic), func() bool {
			p.meter, _ = teams.TakePromptTurn(rq.ClientCtx(), team, traffic, rq.Input.HTTP.RemoteAddr)
			return p.meter != nil
		})
	case rq.Outcome.Waited || p.team.IsRunning():
		p.meter, _ = teams.TakeNextTurn(rq.ClientCtx(), team, traffic)
	default:
		p.meter, _ = teams.TakeTurn(rq.ClientCtx(), team, traffic, rq.Input.HTTP.RemoteAddr)
	}
	if p.meter == nil {
		return false
	}
	phase.Of(p.rq.Ctx).SetMeter(p.meter)
	return true
}

// yieldToTeam lets a long loop queue behind the other requests of its team, so that it runs up no debt.
func (p Pacer) yieldToTeam() error {
	if p.meter == nil || p.team.IsWorking() {
		return nil
	}
	p.EndTeamWork()
	return p.beginCallerWork(p.rq.Caller.Namespace(), p.rq.Auth.route)
}

// TeamMeter returns the meter of BeginTeamWork, or nil. A wait that is no phase must pause it.
func (p Pacer) TeamMeter() *limit.Meter { return p.meter }

// EndTeamWork stops the meter of BeginTeamWork, if the request has one.
func (p Pacer) EndTeamWork() {
	p.meter.Stop()
	p.meter = nil
}
