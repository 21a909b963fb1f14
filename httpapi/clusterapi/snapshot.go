package clusterapi

import (
	"fmt"
	"strconv"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// saveSnapshot sends the state as a file.
func (a *API) saveSnapshot(rq *request.Context) (*wire.Response, error) {
	switch {
	case a.Snapshots == nil:
		return nil, apierror.ErrUnsupportedPath
	case rq.Input.WrapTTL > 0:
		return nil, request.ErrWrapStream // refuse before taking the snapshot
	}
	image, err := a.Snapshots.SaveSnapshot(rq.Ctx)
	if err != nil {
		return nil, err
	}
	return &wire.Response{Stream: &wire.Stream{Write: image.Write, Headers: map[string]string{
		"Content-Type":        "application/octet-stream",
		"Content-Disposition": fmt.Sprintf("attachment; filename=%q", image.ID+".snap"),
		"X-Grove-Snapshot-Id": image.ID, "X-Grove-Index": strconv.FormatUint(image.Index, 10),
	}}}, nil
}

// restoreSnapshot restores a snapshot that was taken from this cluster.
func (a *API) restoreSnapshot(rq *request.Context) (*wire.Response, error) {
	return a.restoreFrom(rq, false)
}

// forceSnapshot restores a snapshot from any cluster.
func (a *API) forceSnapshot(rq *request.Context) (*wire.Response, error) {
	return a.restoreFrom(rq, true)
}

func (a *API) restoreFrom(rq *request.Context, force bool) (*wire.Response, error) {
	if a.Snapshots == nil {
		return nil, apierror.ErrUnsupportedPath
	}
	c, err := a.Snapshots.RestoreSnapshot(rq.Ctx, wire.Upload(rq.Input.Writer, rq.Input.HTTP), force)
	if err != nil {
		return nil, err
	}
	// Mark the request as charged: the caller's token may not exist in the restored state.
	rq.Outcome.Decided, rq.Outcome.Index = true, c.Applied
	rq.Warn("%s", restoreWarning(c))
	if keys := rq.Node.Keys; keys != nil {
		if err := keys.Check(); err != nil {
			rq.Warn("SEALED DATA CANNOT BE READ: %v", err)
		}
	}
	return &wire.Response{Data: restoreReportData(c), MountType: "system"}, nil
}

// restoreWarning tells the operator how a restore has changed the set of valid tokens.
func restoreWarning(c fsm.RestoreReport) string {
	return fmt.Sprintf("the state of the whole cluster is now that of %s: %d tokens live, of which %d had been revoked, used up or never made here and WORK AGAIN; "+
		"%d tokens created since the snapshot are gone. Revoke the tokens that must not work. Check the clock of every node: tokens that have expired since stay invalid.",
		c.At.Time().UTC().Format(time.RFC3339), c.Tokens, c.Returned, c.Lost)
}

func restoreReportData(c fsm.RestoreReport) map[string]any {
	return map[string]any{
		"snapshot_cluster_id": c.Cluster, "snapshot_index": c.Index, "snapshot_time": c.At.Time().UTC().Format(time.RFC3339Nano),
		"tokens": c.Tokens, "tokens_returned": c.Returned, "tokens_lost": c.Lost,
		"store_epoch": c.StoreEpoch, "state_hash": c.Hash, "index": c.Applied,
	}
}

// checkReplicas compares and verifies the states of all nodes.
func (a *API) checkReplicas(rq *request.Context) (*wire.Response, error) {
	if a.Snapshots == nil {
		return nil, apierror.ErrUnsupportedPath
	}
	report, err := a.Snapshots.CheckReplicas(rq.Ctx)
	return showCheckReport(rq, report, err)
}

// lastCheck returns the result of the leader's last periodic replica check.
func (a *API) lastCheck(rq *request.Context) (*wire.Response, error) {
	if a.Snapshots == nil {
		return nil, apierror.ErrUnsupportedPath
	}
	report, err := a.Snapshots.LastCheck(rq.Ctx)
	return showCheckReport(rq, report, err)
}

func showCheckReport(rq *request.Context, report fsm.CheckReport, err error) (*wire.Response, error) {
	if err != nil {
		return nil, err
	}
	nodes := []map[string]any{}
	for _, n := range report.Nodes {
		nodes = append(nodes, map[string]any{"node_id": n.ID, "index": n.Index, "state_hash": n.Hash, "state": n.State, "error": n.Error})
		if n.State != fsm.CheckOK {
			rq.Warn("node %s: %s: %s", n.ID, n.State, n.Error)
		}
	}
	return &wire.Response{
		Data:      map[string]any{"ok": report.OK(), "index": report.Index, "state_hash": report.Hash, "nodes": nodes},
		MountType: "system",
	}, nil
}
