package request

import (
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/limit"
)

// largeCallerCost is the work that the lookup of a large token causes outside of its turn. Counting
// it spaces those lookups, whose garbage costs more than their decoding.
const largeCallerCost = time.Millisecond

// callerTurn makes the lookup of the caller wait for a turn if the token is large, or if its team
// needs turns. Decoding a token holds the lock of the state and precedes every gate, so even
// refused requests could otherwise delay all writes.
type callerTurn struct {
	home           namespace.ID // the caller's namespace if it is a live token of a team, or ""
	team           limit.NamespaceRate
	caller, holder limit.ClientID
	large, due     bool
}

// postpones reports whether the lookup of the caller h must return at once, because it needs a turn. batch may be nil.
func (c *callerTurn) postpones(rq *Context, v fsm.ScopeView, h token.Hash, batch *fsm.BatchToken) bool {
	if c.due {
		return false
	}
	v = fsm.AcrossNamespaces(v)
	if rq.State.Namespaces.Len() > 0 {
		c.findTeam(rq, v, h, batch)
	}
	if rq.Pacer().hasTurn() {
		return false
	}
	c.caller, c.holder = limit.ClientID(h[:16]), limit.ClientID(h[:16])
	c.large = isLarge(v, fsm.Target{Token: h})
	if c.large {
		tree := v.Tokens().RootHash(h)
		c.holder = limit.ClientID(tree[:16])
	}
	c.due = c.large || rq.Node.Engines.Scheduler.NeedsTurns(c.team)
	return c.due
}

func (c *callerTurn) findTeam(rq *Context, v fsm.ScopeView, h token.Hash, batch *fsm.BatchToken) {
	if batch != nil {
		if home := v.HomeOfBatch(batch); home.Namespace() != namespace.Root && rq.Node.batchAlive(home, batch, rq.State.Now) {
			c.home = home.Namespace()
		}
	} else if home := v.NamespaceOfToken(fsm.Target{Token: h}); home != namespace.Root && v.Tokens().IsAlive(h, rq.State.Now) {
		c.home = home
	}
	c.team = limit.TeamOf(rq.State.Namespaces, c.home)
}

// view runs lookUp inside a view, and again in a turn if postpones has stopped it. rt may be nil.
func (c *callerTurn) view(rq *Context, rt *Route, lookUp func(fsm.ScopeView)) error {
	rq.Scope().View(lookUp)
	if !c.due && c.team.ID == "" {
		return nil
	}
	job := limit.Job{
		Work: engine.BriefWork, Team: c.team, Traffic: rq.Pacer().trafficOf(c.home, rt), Holder: c.holder, Caller: c.caller,
	}
	if err := rq.Memory().chargeTo(job.Team, job.Traffic); err != nil || !c.due {
		return err
	}
	if part := rq.Input.Part; part != nil && c.large {
		return part.RefuseToWait()
	}
	turn, err := rq.Pacer().takeTurn(rq.Ctx, job)
	if err != nil {
		return err
	}
	if c.large {
		turn.AddCost(largeCallerCost)
	}
	rq.Scope().View(lookUp)
	return nil
}

// AwaitStrangerTurn starts a request without a token. It waits for a turn if the addressed team needs one.
func (p Pacer) AwaitStrangerTurn() error {
	if err := p.rq.Memory().chargeTo(p.team(), limit.StrangerTraffic); err != nil {
		return err
	}
	return p.awaitTeamTurn()
}
