package clusterapi

import (
	"context"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var suffrageFeature = request.Feature{Name: "promoting or demoting a node", Since: fsm.SuffrageVersion}

// changeSuffrage returns the operation that promotes or demotes the node in the field server_id.
func (a *API) changeSuffrage(change func(Voters, context.Context, string) error) request.Operation {
	op := request.Query(engine.Fields{"server_id": engine.Text}, func(rq *request.Context) (*wire.Response, error) {
		id := rq.Fields.Text("server_id")
		switch {
		case a.Voters == nil:
			return nil, apierror.ErrUnsupportedPath
		case id == "":
			return nil, apierror.BadRequest("no server id provided")
		}
		return nil, change(a.Voters, rq.Ctx, id)
	})
	return op.Needs(suffrageFeature)
}
