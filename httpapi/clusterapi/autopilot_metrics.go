package clusterapi

import (
	"context"
	"time"

	"github.com/tokengrove/grove/httpapi/metric"
)

// autopilotWait bounds the wait of a scrape for a leader that is not ready, or has just been deposed.
const autopilotWait = time.Second

// collectAutopilot yields the leader's view of the members. It yields nothing if there is no such view.
func (a *API) collectAutopilot(yield func(metric.Metric)) {
	if a.Autopilot == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), autopilotWait)
	defer cancel()
	st, err := a.Autopilot.AutopilotStatus(ctx)
	if err != nil {
		return
	}
	yield(metric.Metric{ID: metric.AutopilotHealthy, Value: oneIf(st.Healthy)})
	yield(metric.Metric{ID: metric.FailureTolerance, Value: float64(st.FailureTolerance)})
	for _, s := range st.Servers {
		yield(metric.Metric{ID: metric.AutopilotNodeHealthy, LabelValue: s.ID, Value: oneIf(s.Healthy)})
	}
}
