package hostingapi

import (
	"maps"
	"slices"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// CollectMetrics yields the unanswered intents, and the figures of this node's processes by the name of their plugin.
func CollectMetrics(s request.ScopeReader, processes []plugin.Status, yield func(metric.Metric)) {
	var unanswered float64
	for range s.UnansweredIntents() {
		unanswered++
	}
	for _, u := range s.UnlistedIntents() {
		unanswered += float64(u.Count)
	}
	yield(metric.Metric{ID: metric.PluginIntents, Value: unanswered})

	type totals struct{ running, starts, calls, failures float64 }
	byName := map[string]totals{}
	for _, p := range processes {
		t := byName[p.Name]
		if p.Running {
			t.running++
		}
		byName[p.Name] = totals{
			t.running, t.starts + float64(p.Starts), t.calls + float64(p.Calls), t.failures + float64(p.Failures),
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		t := byName[name]
		yield(metric.Metric{ID: metric.PluginProcesses, LabelValue: name, Value: t.running})
		yield(metric.Metric{ID: metric.PluginStarts, LabelValue: name, Value: t.starts})
		yield(metric.Metric{ID: metric.PluginCalls, LabelValue: name, Value: t.calls})
		yield(metric.Metric{ID: metric.PluginFailures, LabelValue: name, Value: t.failures})
	}
}
