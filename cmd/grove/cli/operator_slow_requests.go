package cli

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/internal/phase"
	"github.com/tokengrove/grove/internal/slowlog"
)

// slowRequestFlags are the flags of `grove operator slow-requests`.
type slowRequestFlags struct {
	since, until string
	slowest      bool
	limit        int
}

func newOperatorSlowRequests(env *process.Env) *cobra.Command {
	f := &slowRequestFlags{}
	c := clientCommand(env, "slow-requests", "Show the slow requests of all nodes, and where their time went",
		cobra.NoArgs, f.run)
	c.Long = "Show the latest slow requests of all nodes, each with its phases, the longest first. A second table " +
		"shows how fast each node's disk and link are. The command also works without a quorum."
	fl := c.Flags()
	fl.StringVar(&f.since, "since", "", "only requests since this time (RFC 3339) or age, such as 15m (default 24h)")
	fl.StringVar(&f.until, "until", "", "only requests before this time or age")
	fl.BoolVar(&f.slowest, "slowest", false, "show the slowest requests instead of the latest")
	fl.IntVar(&f.limit, "limit", 20, "number of requests to show, at most 1000")
	return c
}

func (f *slowRequestFlags) run(s *session, _ []string) error {
	query := url.Values{"all_nodes": {"true"}, "since": {f.since}, "until": {f.until}, "limit": {strconv.Itoa(f.limit)}}
	if f.slowest {
		query.Set("order", "slowest")
	}
	a, err := s.getWithQuery("listing the slow requests", "sys/grove/slow-requests", query)
	if err != nil {
		return err
	}
	return printDecodedData(s.print, a, func(list slowlog.List) error {
		lines := slowRequestLines(list)
		if len(list.Nodes) > 0 {
			lines = append(append(lines, output.Line{}), nodeSpeedTable(list.Nodes)...)
		}
		return s.print.Lines(lines...)
	})
}

// slowRequestLines ignores the width of the terminal, because the operator needs both the ID and the phases.
func slowRequestLines(list slowlog.List) []output.Line {
	if list.Total == 0 {
		threshold := time.Duration(list.ThresholdMillis) * time.Millisecond
		return []output.Line{{Text: fmt.Sprintf("No request has taken %s or more in this time.", threshold)}}
	}
	var rows [][]string
	for _, r := range list.Requests {
		status := strconv.Itoa(r.Status)
		if r.Status == 0 {
			status = "running"
		}
		rows = append(rows, []string{
			r.Time.UTC().Format(time.RFC3339), r.Node, r.ID, r.Method + " " + r.Namespace + r.Route, status,
			r.Duration().String(), r.Breakdown(),
		})
	}
	lines := output.FitTable(0, []string{"Time", "Node", "ID", "Request", "Status", "Took", "Phases"}, rows)
	if len(list.Requests) < list.Total {
		lines = append(lines, output.Line{Text: fmt.Sprintf("These are %d of %d; -since, -until and -limit show others.",
			len(list.Requests), list.Total)})
	}
	if cause, n := commonestCause(list.Requests); n > 0 {
		subject := fmt.Sprintf("%d of these requests spent most of their", n)
		if n == 1 {
			subject = "The first request spent most of its"
		}
		lines = append(lines, output.Line{}, output.Line{Text: subject + " time " + phase.Meaning(cause) + "."})
	}
	return lines
}

// commonestCause returns the phase that is the longest one of the most requests, and their number. Among equals, it is
// the first.
func commonestCause(requests []phase.Report) (cause string, most int) {
	counts := map[string]int{}
	for _, r := range slices.Backward(requests) {
		if len(r.Phases) == 0 {
			continue
		}
		name := r.Phases[0].Phase
		if counts[name]++; counts[name] >= most {
			cause, most = name, counts[name]
		}
	}
	return cause, most
}

func nodeSpeedTable(nodes []slowlog.Node) []output.Line {
	var rows [][]string
	var missing []output.Line
	for _, n := range nodes {
		disk, link := fmt.Sprintf("%.1fms", n.DiskMillis), fmt.Sprintf("%.1fms", n.RoundTripMillis)
		if n.Error != "" {
			disk, link = "unknown", "unknown"
			missing = append(missing, output.Line{Text: fmt.Sprintf("The requests of %s are missing: %s.", n.ID, n.Error)})
		} else if n.RoundTripMillis == 0 {
			link = "(this node)"
		}
		rows = append(rows, []string{n.ID, disk, link})
	}
	return append(output.FitTable(0, []string{"Node", "Disk Write", "Round Trip"}, rows), missing...)
}
