package clusterapi

import (
	"github.com/hashicorp/go-secure-stdlib/parseutil"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var memoryFeature = request.Feature{Name: "a memory budget", Since: fsm.MemoryBudgetVersion}

var memoryFields = engine.Fields{"budget": engine.Text}

// readMemory returns the memory budget and the usage of each area.
func readMemory(rq *request.Context) (*wire.Response, error) {
	s, areas := memoryUsage(rq.Cluster())
	data := memorySummary(s)
	data["areas"], data["automatic_bytes"], data["configured_bytes"], data["smallest_voter"] = areas, s.Automatic,
		s.Configured, s.Node
	return wire.System(data), nil
}

func memoryUsage(n request.Cluster) (s fsm.MemoryStatus, areas map[string]int64) {
	n.View(func(v fsm.ClusterView) { s, areas = v.Memory(), v.MemoryByArea() })
	return s, areas
}

func memorySummary(s fsm.MemoryStatus) map[string]any {
	return map[string]any{
		"budget_bytes": s.Limit(), "used_bytes": s.Used, "used_percent": s.Percent(), "level": s.Level(),
		"warning": s.Warning(),
	}
}

// writeMemory sets the budget, or returns to the automatic one.
func writeMemory(rq *request.Context) (*wire.Response, error) {
	bytes, err := parseBudget(rq.Fields.Text("budget"))
	if err != nil {
		return nil, err
	}
	switch s := rq.Node.Memory(); {
	case s.Automatic != 0 && bytes > s.Automatic:
		rq.Warn("The memory of node %q supports a budget of %s. With a larger state, "+
			"the node can run out of memory when it restarts or installs a snapshot.",
			s.Node, fsm.FormatBytes(s.Automatic))
	case bytes != 0 && bytes <= s.Used:
		rq.Warn("The state already has %s, so the cluster now refuses new tokens and data.", fsm.FormatBytes(s.Used))
	}
	return nil, rq.Commit(&fsm.PutMemoryBudget{Caller: rq.CommandCaller(), Bytes: bytes})
}

// parseBudget returns the bytes of a size, or 0 for "auto".
func parseBudget(text string) (int64, error) {
	if text == "auto" {
		return 0, nil
	}
	n, err := parseutil.ParseCapacityString(text)
	if err != nil || n < fsm.MinMemoryBudget || n > fsm.MaxMemoryBudget {
		return 0, apierror.BadRequest(`budget %.64q: "auto" or a size of at least 1MiB is needed, `+
			`such as 512MiB or 2GiB`, text)
	}
	return int64(n), nil
}

// collectMemoryMetrics yields the budget and its usage.
func collectMemoryMetrics(n request.Cluster, yield func(metric.Metric)) {
	s, areas := memoryUsage(n)
	yield(metric.Metric{ID: metric.MemoryBudget, Value: float64(s.Limit())})
	yield(metric.Metric{ID: metric.MemoryUsed, Value: float64(s.Used)})
	for area, bytes := range areas {
		yield(metric.Metric{ID: metric.MemoryByArea, LabelValue: area, Value: float64(bytes)})
	}
	yield(metric.Metric{ID: metric.MemoryRefusals, Value: float64(n.MemoryRefusals())})
}
