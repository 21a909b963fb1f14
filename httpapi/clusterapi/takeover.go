package clusterapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// takeOverField is the field with which a restore takes over at once.
const takeOverField = "take_over"

var takeoverFeature = request.Feature{Name: "a takeover", Since: fsm.TakeoverVersion}

func takeoverRoute() request.Route {
	return request.Route{Path: "sys/grove/take-over", Entrance: request.BySudo, Ops: request.Ops{
		acl.Update: request.Write(nil, takeOver).Needs(takeoverFeature),
	}}
}

// takeOver ends a copy or a rehearsal. It succeeds in any other cluster too, so that a script can repeat it.
func takeOver(rq *request.Context) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.TakeOver{Caller: rq.CommandCaller()})
}

// readTakeOver reports whether a restore must take over. Below fsm.TakeoverVersion, every restore does so unasked.
func readTakeOver(rq *request.Context, rehearsal bool) (bool, error) {
	asked := rq.Fields.Boolean(takeOverField)
	if asked && rehearsal {
		return false, apierror.BadRequest("a rehearsal cannot take over: leave out -rehearsal or -take-over")
	}
	return asked && rq.Node.SupportsVersion(fsm.TakeoverVersion), nil
}

// leavesCopy reports whether the cluster is a copy after the restore with the report c, or would be after a dry run.
func leavesCopy(rq *request.Context, c *fsm.RestoreReport) bool {
	// A snapshot that waits for its keys is not merged yet.
	becomesCopy := c.AwaitsKeys && c.Cluster != rq.State.Cluster.ClusterID
	return (c.Copy || becomesCopy) && !rq.Fields.Boolean(takeOverField)
}

const copyWarning = "THIS IS A COPY of another cluster, so it rotates no restored password, serves no secrets plugin, " +
	"and ends restored leases in other systems only at their maximum TTL. " +
	"To replace that cluster, " + engine.TakeoverAdvice

func warnOfCopy(rq *request.Context) { rq.Warn("%s", copyWarning) }
