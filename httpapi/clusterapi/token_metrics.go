package clusterapi

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	// With at most uncachedTokens tokens, every scrape scans them. With more, the result is cached
	// for scanInterval.
	uncachedTokens = 10_000
	scanInterval   = time.Minute

	// The maxSeries most frequent values of a label have their own series. The others, and those
	// longer than maxLabel, are added up under otherLabel.
	maxSeries  = 20
	maxLabel   = 200
	otherLabel = "(other)"
)

// tokenMetrics caches the metrics that need a scan of all tokens.
type tokenMetrics struct {
	mu      sync.Mutex // held during a scan, so that concurrent scrapes share it
	scanned time.Time
	metrics []metric.Metric
}

// get returns the metrics of a state with the given number of tokens.
func (c *tokenMetrics) get(n request.Cluster, tokens uint64) []metric.Metric {
	c.mu.Lock()
	defer c.mu.Unlock()
	if tokens > uncachedTokens && n.Now().Sub(c.scanned).Abs() < scanInterval {
		return c.metrics
	}
	state, err := n.Freeze()
	if err != nil {
		return nil // the node shuts down
	}
	counts := state.TokenCounts(n.LocalInstant(), 30*24*time.Hour, 24*time.Hour)
	c.metrics = slices.Concat(
		[]metric.Metric{
			{ID: metric.TokensUnused, Value: float64(counts.Idle)},
			{ID: metric.TokensExpiring, Value: float64(counts.Expiring)},
		},
		largestSeries(metric.TokensByPolicy, counts.ByPolicy), largestSeries(metric.TokensByPath, counts.ByPath),
		largestSeries(metric.TokensByRole, counts.ByRole),
		largestSeries(metric.TokensByMethod, countByMethod(state, counts.ByPath)),
	)
	if endless, err := countWithoutExpiry(state, n.LocalInstant()); err != nil {
		n.Log.Warn("failed to count the tokens without an expiry", "error", err)
	} else {
		c.metrics = append(c.metrics, metric.Metric{ID: metric.TokensWithoutExpiry, Value: float64(endless)})
	}
	if locked, err := state.CountLocked(n.LocalInstant()); err != nil {
		n.Log.Warn("failed to count the locked tokens", "error", err)
	} else {
		c.metrics = append(c.metrics, metric.Metric{ID: metric.TokensLocked, Value: float64(locked)})
	}
	if tokens > uncachedTokens {
		c.scanned = n.Now()
	}
	return c.metrics
}

// countByMethod adds up the numbers of tokens at the paths of each type of login method.
func countByMethod(state fsm.FrozenCluster, byPath map[string]int) map[string]int {
	types, counts := map[string]string{}, map[string]int{}
	for mt := range state.Mounts {
		if strings.Contains(mt.Path, "auth/") {
			types[mt.Path] = mt.Type
		}
	}
	for path, n := range byPath {
		method := "token"
		for i := range len(path) {
			if path[i] == '/' {
				method = cmp.Or(types[path[:i+1]], method)
			}
		}
		counts[method] += n
	}
	return counts
}

func countWithoutExpiry(state fsm.FrozenCluster, now token.Instant) (int, error) {
	endless, err := filter.Parse("expires is empty")
	if err != nil {
		return 0, err
	}
	return state.CountMatches(endless, now)
}

// largestSeries turns the numbers of tokens by label value into a bounded number of series.
func largestSeries(id metric.ID, counts map[string]int) (series []metric.Metric) {
	add := func(value string, n int) {
		series = append(series, metric.Metric{ID: id, LabelValue: value, Value: float64(n)})
	}
	largestFirst := func(a, b string) int { return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b)) }
	other := 0
	for _, value := range slices.SortedFunc(maps.Keys(counts), largestFirst) {
		if len(series) < maxSeries && len(value) <= maxLabel && utf8.ValidString(value) && value != otherLabel {
			add(value, counts[value])
		} else {
			other += counts[value]
		}
	}
	if other > 0 {
		add(otherLabel, other)
	}
	return series
}

// readStats returns the figures of a live display. Unlike sys/metrics, it is cheap enough to poll.
func (a *API) readStats(rq *request.Context) (*wire.Response, error) {
	var f fsm.Metrics
	var tokens uint64
	var counted bool
	data := map[string]any{"node_id": a.Cluster.Status().NodeID, "time": rq.Clock().RealNow()}
	rq.Cluster().View(func(v fsm.ClusterView) {
		f, data["index"], data["locks"] = v.Metrics(), v.Index(), len(v.Tokens().Locks(rq.State.Now))
		tokens, counted = v.Tokens().CountWithin(rq.State.Now, maxDeadToScan)
	})
	if !counted {
		state, err := rq.Cluster().Freeze()
		if err != nil {
			return nil, err
		}
		// Both figures come from one state. Otherwise the counter "ended" could decrease.
		tokens, f.Created = state.TokenCount(rq.State.Now), state.Header().Forest.NextSeq-1
	}
	requests, refused, failed := a.Metrics.RequestCounts()
	data["tokens"], data["leases"], data["revocations"] = tokens, f.Leases, f.Revocations.ByState()
	data["memory"] = memorySummary(rq.Node.Memory())
	data["counters"] = map[string]uint64{
		"requests": requests, "refused": refused, "failed": failed,
		"created": f.Created, "ended": f.Created - tokens, "uses": f.Charges,
	}
	if err := a.addHistory(rq, data); err != nil {
		return nil, err
	}
	a.addQuorum(data)
	return wire.System(data), nil
}
