package searchapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var ownTreeFeature = request.Feature{Name: "revoking and locking one's own tokens", Since: fsm.OwnTreeVersion}

var (
	ownListFields = engine.Fields{
		"search": engine.Text,
		"filter": engine.Text, "below": engine.Text, "sort": engine.Text, "limit": engine.Integer, "after": engine.Text,
	}
	ownForestFields = engine.Fields{"accessor": engine.Text, "filter": engine.Text, "limit": engine.Integer}
	ownRevokeFields = engine.Fields{
		"filter": engine.Text, "below": engine.Text, "accessor": engine.Text, "token": engine.Text,
		"expect": engine.Integer, "dry_run": engine.Boolean, "require_match": engine.Boolean,
	}
	ownLockFields = engine.Fields{
		"filter": engine.Text, "below": engine.Text, "accessor": engine.Text, "reason": engine.Text, "ttl": engine.Text,
		"until": engine.Text, "expect": engine.Integer, "dry_run": engine.Boolean,
	}
)

// ownRoutes returns the routes with which a holder acts on its own tokens, and those with which an
// administrator finds and lifts the locks of holders.
func (a *API) ownRoutes() []request.Route {
	const own, one = request.OwnPrefix, "tokens/{accessor:[^/]+}"
	read := func(fields engine.Fields, h request.Handler) request.Operation {
		return a.forHolder(request.Query(fields, h))
	}
	write := func(fields engine.Fields, h request.Handler) request.Operation {
		return a.forHolder(request.Write(fields, h).Needs(ownTreeFeature))
	}
	return []request.Route{
		{Path: own + "tokens", Ops: request.Ops{acl.Read: read(ownListFields, listOwnTokens).AlsoByPost()}},
		{Path: own + "forest", Ops: request.Ops{acl.Read: read(ownForestFields, readOwnForest)}},
		{Path: own + "tokens/revoke", Ops: request.Ops{acl.Update: write(ownRevokeFields, revokeOwnTokens)}},
		{Path: own + one, Ops: request.Ops{acl.Read: read(nil, readOwnToken)}},
		{Path: own + one + "/locks", Ops: request.Ops{acl.Delete: write(nil, unlockOwnToken)}},
		{Path: own + "locks" + request.OptionalSlash, Ops: request.Ops{acl.List: read(nil, listOwnLocks)}},
		{Path: own + "locks/{name:[^/]+}", Ops: request.Ops{
			acl.Update: write(ownLockFields, writeOwnLock),
			acl.Delete: write(nil, deleteOwnLock),
		}},
		{Path: "sys/grove/" + one + "/locks", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Read(readHolderLocks),
			acl.Delete: request.Write(nil, deleteHolderLocks).Needs(ownTreeFeature),
		}},
	}
}

// forHolder adds the checks that precede every request of a holder.
func (a *API) forHolder(op request.Operation) request.Operation {
	run := op.Run
	op.Run = func(rq *request.Context) (*wire.Response, error) {
		switch {
		case rq.Caller.Type == token.Batch:
			return nil, apierror.BadRequest("a batch token has no tokens of its own: use a service token")
		case op.Write && !rq.State.BarrierPassed:
			return nil, apierror.ErrStale // the selection is a linearizable read
		}
		release, err := rq.Pacer().AcquireSlot(a.HolderSlots)
		if err != nil {
			return nil, err
		}
		defer release()
		return run(rq)
	}
	if op.Fields == nil {
		return op
	}
	return op.Strict()
}
