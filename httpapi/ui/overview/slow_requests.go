package overview

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/history"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/internal/phase"
	"github.com/tokengrove/grove/internal/slowlog"
)

const shownSlowRequests = 10

// slowRequests is the part that lists the slow requests of all nodes in the period, or in one step of the charts.
type slowRequests struct {
	part[slowlog.List]
	// From and To bound the chosen step. They are zero without one.
	From, To time.Time
}

// readSlowRequests follows the query parameter "at", which is the start of a step in Unix seconds.
func readSlowRequests(c *page.Context, p period) (s slowRequests) {
	ranges := history.Ranges()
	r := ranges[slices.IndexFunc(ranges, func(r history.Range) bool { return r.Name == p.Name })]
	query := url.Values{"all_nodes": {"true"}, "since": {p.Name}, "limit": {strconv.Itoa(shownSlowRequests)}}
	if at, err := strconv.ParseUint(c.Query("at"), 10, 32); err == nil {
		s.From = time.Unix(int64(at), 0).UTC()
		s.To = s.From.Add(r.Step)
		// A sample is rounded to its step, so it may count a request that has ended just beside that step.
		query.Set("since", s.From.Add(-history.Interval).Format(time.RFC3339))
		query.Set("until", s.To.Add(history.Interval).Format(time.RFC3339))
		query.Set("order", "slowest")
	}
	s.read(c, page.Path("sys/grove/slow-requests").Sudo(), query)
	return s
}

// Threshold returns the time from which a request is slow.
func (s slowRequests) Threshold() time.Duration {
	return time.Duration(s.Data.ThresholdMillis) * time.Millisecond
}

// Missing returns the nodes whose requests the list lacks, each with the reason.
func (s slowRequests) Missing() (nodes []slowlog.Node) {
	for _, n := range s.Data.Nodes {
		if isTimeout(n.Error) {
			n.Error = "it has not answered in time"
		}
		if n.Error != "" {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// isTimeout recognizes the texts of a connection and of a call that have reached their deadline.
func isTimeout(reason string) bool {
	return strings.HasSuffix(reason, "deadline exceeded") || strings.HasSuffix(reason, "i/o deadline reached")
}

// Meaning explains a phase.
func (slowRequests) Meaning(name string) string { return phase.Meaning(name) }

// LatencyPeak returns the start of the step with the highest latency in Unix seconds, or 0 without requests.
func (s stats) LatencyPeak() (at int64) {
	var peak uint64
	for i, v := range s.History.P99 {
		if v != nil && *v >= peak {
			peak, at = *v, s.History.Start.Unix()+int64(i*s.History.StepSeconds)
		}
	}
	return at
}
