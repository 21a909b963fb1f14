package clusterapi

import (
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/history"
	"github.com/tokengrove/grove/httpapi/request"
)

var statsFields = engine.Fields{"history": engine.Text}

// scanPauseFactor keeps the scans for the history below 2 % of a core.
const scanPauseFactor = 50

// activity holds the history of the node.
type activity struct {
	history history.History

	mu       sync.Mutex // held during a sample
	ended    uint64     // the last known total
	nextScan time.Time
	settled  bool // ended was counted after the node had caught up
}

// SampleActivity adds the present totals to the history. It reads a few counters, unless many dead
// tokens wait to be reclaimed.
func (a *API) SampleActivity(n request.Cluster) {
	a.activity.mu.Lock()
	defer a.activity.mu.Unlock()
	var f fsm.Metrics
	var alive uint64
	var counted bool
	// The status comes first: the totals of a node that has caught up by then include all old entries.
	replaying := !a.activity.settled && a.Cluster.Status().StateAge == fsm.UnknownAge
	now := n.LocalInstant()
	n.View(func(v fsm.ClusterView) {
		f = v.Metrics()
		alive, counted = v.Tokens().CountWithin(now, maxDeadToScan)
	})
	switch start := time.Now(); {
	case replaying: // the totals are not final
	case counted:
		a.activity.ended, a.activity.settled = f.Created-alive, true
	case start.After(a.activity.nextScan):
		state, err := n.Freeze()
		if err != nil {
			return // the node shuts down
		}
		a.activity.ended, a.activity.settled = state.Header().Forest.NextSeq-1-state.TokenCount(now), true
		a.activity.nextScan = start.Add(scanPauseFactor * time.Since(start))
	}
	a.activity.history.Add(n.RealNow(), history.Sample{
		Traffic: a.Metrics.Requests.Traffic(), Created: f.Created, Ended: a.activity.ended, Uses: f.Charges,
		Replaying: !a.activity.settled, Restores: f.Restores,
	})
}

// addHistory adds the range that the request names to the statistics.
func (a *API) addHistory(rq *request.Context, data map[string]any) error {
	name := rq.Fields.Text("history")
	if name == "" {
		return nil
	}
	series, ok := a.activity.history.Read(name, rq.Node.RealNow())
	if !ok {
		return apierror.BadRequest("history %.64q: want 5m, 1h or 24h", name)
	}
	data["history"] = series
	return nil
}
