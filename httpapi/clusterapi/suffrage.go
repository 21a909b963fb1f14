package clusterapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var suffrageFeature = request.Feature{Name: "promoting or demoting a node", Since: fsm.SuffrageVersion}

// changeSuffrage returns the operation that promotes or demotes the node in the field server_id.
func (a *API) changeSuffrage(change func(Voters, *request.Context, string) error) request.Operation {
	op := request.Query(engine.Fields{"server_id": engine.Text}, func(rq *request.Context) (*wire.Response, error) {
		id := rq.Fields.Text("server_id")
		switch {
		case a.Voters == nil:
			return nil, apierror.ErrUnsupportedPath
		case id == "":
			return nil, apierror.BadRequest("no server id provided")
		}
		return nil, change(a.Voters, rq, id)
	})
	return op.Needs(suffrageFeature)
}

// promote warns if the promotion only makes the node a spare.
func promote(v Voters, rq *request.Context, id string) error {
	if err := v.PromotePeer(rq.Ctx, id); err != nil {
		return err
	}
	var member fsm.Member
	rq.Cluster().View(func(view fsm.ClusterView) { member, _ = view.Membership().Get(id) })
	if member.Zone != "" {
		rq.Advise("node %s is in the redundancy zone %q, so it votes only while the zones need its vote, "+
			"and is a spare otherwise", id, member.Zone)
	}
	return nil
}

func demote(v Voters, rq *request.Context, id string) error { return v.DemotePeer(rq.Ctx, id) }
