package ownerapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var offboardFields = engine.Fields{"disable": engine.Boolean, "expect": engine.Integer, "dry_run": engine.Boolean}

// decodeOffboard validates a request or its dry run.
func decodeOffboard(rq *request.Context) (c *fsm.Offboard, targets fsm.RevocationTargets, err error) {
	if err := request.CheckParameters(rq, offboardFields); err != nil {
		return nil, targets, err
	}
	c = &fsm.Offboard{Caller: rq.CommandCaller(), Disable: rq.Fields.Boolean("disable")}
	if c.Entity, targets.Filter, err = ownerOfPath(rq); err != nil {
		return nil, targets, err
	}
	if c.Expect, err = revocation.ExpectedTokens(rq); err != nil {
		return nil, targets, err
	}
	var e identity.Entity
	var stored bool
	rq.Scope().View(func(v fsm.ScopeView) { e, stored = v.Identities().OfToken(c.Entity.String()) })
	targets.Entities = append(e.Merged.Strings(), c.Entity.String())
	switch {
	case stored && e.ID != c.Entity:
		err = apierror.BadRequest("the entity was merged into %s: offboard that one", e.ID)
	case !stored && !rq.InRoot():
		err = errNoEntity
	case !stored && c.Disable:
		err = apierror.BadRequest("no entity has this ID, so none can be disabled: if its user has not logged in " +
			"since the upgrade, create the alias first with `grove identity alias create`")
	case !stored:
		rq.Warn("no entity has this ID, but tokens can: those of a deleted entity, or from before the upgrade")
	case !c.Disable && !e.Disabled && e.Aliases != "":
		rq.Warn("the entity is not disabled, so its user can log in again")
	}
	return c, targets, err
}

func offboardTargets(rq *request.Context) (fsm.RevocationTargets, error) {
	c, targets, err := decodeOffboard(rq)
	if err == nil {
		targets.Detached, err = filter.Parse(fsm.DetachedFilter(c.Entity))
	}
	if err == nil {
		_, err = findOtherEntities(rq)
	}
	return targets, err
}

func offboard(rq *request.Context) (*wire.Response, error) {
	c, targets, err := decodeOffboard(rq)
	if err != nil {
		if c != nil && c.Disable {
			rq.Undo().MissIdentities(c.Entity)
		}
		return nil, err
	}
	if err := rq.Wrapper().CheckAfterRevocation(); err != nil {
		return nil, err
	}
	others, err := findOtherEntities(rq)
	if err != nil {
		return nil, err
	}
	rs, err := revocation.Propose(rq, targets, c)
	return withOtherEntities(rs, others), err
}

func replayOffboard(rq *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	rs, err := revocation.Replay(rq, r, err)
	if err != nil {
		return nil, err
	}
	others, err := findOtherEntities(rq)
	return withOtherEntities(rs, others), err
}

func withOtherEntities(rs *wire.Response, ids []string) *wire.Response {
	if rs != nil && len(ids) > 0 {
		rs.Data.(map[string]any)["other_entities"] = ids
	}
	return rs
}
