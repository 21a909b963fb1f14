package clusterapi

import (
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// checkReplicas compares and verifies the states of all nodes.
func (a *API) checkReplicas(rq *request.Context) (*wire.Response, error) {
	const checkTime = 6 * time.Minute // exceeds the timeout of the leader, which may wait for busy nodes
	if err := rq.Input.AllowTime(checkTime); err != nil {
		return nil, err
	}
	report, err := a.Snapshots.CheckReplicas(rq.Ctx)
	return showCheckReport(rq, report, err)
}

// lastCheck returns the result of the leader's last periodic replica check.
func (a *API) lastCheck(rq *request.Context) (*wire.Response, error) {
	report, err := a.Snapshots.LastCheck(rq.Ctx)
	return showCheckReport(rq, report, err)
}

func showCheckReport(rq *request.Context, report fsm.CheckReport, err error) (*wire.Response, error) {
	if err != nil {
		return nil, err
	}
	if len(report.Nodes) == 0 {
		rq.Warn("this leader has not compared the nodes yet: run grove operator check")
	}
	nodes := []map[string]any{}
	for _, n := range report.Nodes {
		nodes = append(nodes, map[string]any{
			"node_id": n.ID, "index": n.Index, "state_hash": n.Hash, "state": n.State, "error": n.Error,
		})
		if n.State != fsm.CheckOK {
			rq.Warn("node %s: %s: %s", n.ID, n.State, n.Error)
		}
	}
	return wire.System(map[string]any{
		"ok": report.OK(), "index": report.Index, "state_hash": report.Hash, "nodes": nodes,
	}), nil
}
