package request

import (
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/internal/phase"
)

// InTeamTurn returns the result of identify, after which the request of a team's token has a turn; see
// limit.Teams.TakeTurn. The turn precedes the gates, because the policies may be what is costly.
// Revocations have turns of their own. rt may be nil.
func (g Gatekeeper) InTeamTurn(rt *Route, identify func() (Admission, error)) (Admission, error) {
	rq := g.rq
	a, err := identify()
	if err != nil || a.Token == nil || rq.State.Namespaces.Len() == 0 {
		return a, err
	}
	traffic := limit.TokenTraffic
	if rq.EndsCredentials(rt) {
		traffic = limit.RevocationTraffic
	}
	if waited, err := rq.Pacer().BeginTeamWork(a.Token.Namespace(), traffic); err != nil {
		return Admission{}, err
	} else if waited {
		return identify() // the token may have lost its rights meanwhile
	}
	return a, nil
}

// identifyInTurn is identifyCaller in a turn of the caller's team.
func (g Gatekeeper) identifyInTurn(rt *Route) (Admission, error) {
	return g.InTeamTurn(rt, func() (Admission, error) { return g.identifyCaller(rt) })
}

// BeginTeamWork waits for a turn of the team that has the namespace. The turn ends with the next wait of the
// request, or with EndTeamWork. It must not be called inside a view.
func (p Pacer) BeginTeamWork(id namespace.ID, traffic limit.Traffic) (waited bool, err error) {
	rq, table := p.rq, p.rq.State.Namespaces
	teamID := table.TeamOf(id)
	if teamID == "" {
		return false, nil
	}
	p.EndTeamWork() // of an earlier attempt
	team := limit.NamespaceRate{ID: teamID, Rate: table.Get(teamID).OwnLimits(0).Rate}
	if part := rq.Input.Part; part != nil {
		var ok bool
		if p.endTeamWork, ok = rq.Node.Teams.BeginUnqueued(team, traffic); !ok {
			return false, part.RefuseToWait()
		}
	} else if p.endTeamWork, waited, err = rq.Node.Teams.TakeTurn(
		rq.ClientCtx(), team, traffic, rq.Input.HTTP.RemoteAddr); err != nil {
		return true, p.refuseForTeam(0, teamID, "processor time")
	}
	phase.Of(rq.Ctx).BeforeNextWait(p.endTeamWork)
	return waited, nil
}

// EndTeamWork ends the turn of BeginTeamWork, if the request has one.
func (p Pacer) EndTeamWork() {
	if p.endTeamWork != nil {
		p.endTeamWork()
		p.endTeamWork = nil
	}
}
