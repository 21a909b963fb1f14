package searchapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var revokeFeature = request.Feature{Name: "a revocation by filter", Since: fsm.FilterVersion}

var revokeFields = engine.Fields{"filter": engine.Text, "expect": engine.Integer, "dry_run": engine.Boolean}

// filterTargets validates a revocation by filter.
func filterTargets(rq *request.Context) (targets fsm.RevocationTargets, err error) {
	if err := request.CheckParameters(rq, revokeFields); err != nil {
		return targets, err
	}
	switch targets.Filter, err = rq.Selection().Filter(); {
	case err != nil:
		return targets, err
	case targets.Filter.Empty():
		return targets, apierror.BadRequest(`a filter is needed, such as meta.owner == "team-a"; ` +
			`the empty one would revoke every token`)
	}
	if _, err := revocation.ExpectedTokens(rq); err != nil {
		return targets, err
	}
	if err := checkEmptyMetadata(targets.Filter); err != nil {
		return targets, err
	}
	if !rq.Node.SupportsVersion(fsm.BatchFilterVersion) && fsm.MayMatchBatchTokens(targets.Filter, rq.Clock().Calendar(), rq.State.Now) {
		rq.Advise("Matching batch tokens keep working until the cluster has version %d: lock them, "+
			"or repeat the revocation after the upgrade.", fsm.BatchFilterVersion)
	}
	return targets, nil
}

func revokeByFilter(rq *request.Context) (*wire.Response, error) {
	targets, err := filterTargets(rq)
	if err != nil {
		return nil, err
	}
	if err := rq.Wrapper().CheckAfterRevocation(); err != nil {
		return nil, err
	}
	if err := checkRootIsMeant(rq, targets); err != nil {
		return nil, err
	}
	c := &fsm.RevokeByFilter{Caller: rq.CommandCaller(), Filter: targets.Filter.String(), Dialect: targets.Filter.Dialect()}
	if c.Expect, err = revocation.ExpectedTokens(rq); err != nil {
		return nil, err
	}
	return revocation.Propose(rq, targets, c)
}
