package top

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/view"
)

// lines lays out the dashboard. Events come last, newest first, so a short screen loses old events.
func (d *dashboard) lines(width int) []output.Line {
	gap := []output.Line{{}}
	lines := slices.Concat(d.statsLines(width), gap, d.nodeLines(width), gap, d.eventLines(width))
	for i := range lines {
		lines[i].Text = output.Truncate(lines[i].Text, width)
	}
	return lines
}

var counterLabels = []struct{ name, label string }{
	{"requests", "Node requests"}, {"refused", "  refused (4xx)"}, {"failed", "  failed (5xx)"},
	{"created", "Tokens created"}, {"ended", "Tokens ended"}, {"uses", "Limited uses"},
}

func (d *dashboard) statsLines(width int) []output.Line {
	if err := d.last.stats.err; err != nil {
		return errorLines("statistics", err)
	}
	s := d.last.stats.value
	queue := output.Line{Text: fmt.Sprintf("Revocation queue: %d pending, %d retrying, %d parked",
		s.Revocations.Pending, s.Revocations.Retrying, s.Revocations.Parked)}
	if s.Revocations.Retrying+s.Revocations.Parked > 0 {
		queue.Style = output.Yellow
	}
	lines := []output.Line{
		{
			Text:  fmt.Sprintf("Grove on %s at %s, index %d", s.NodeID, s.Time.Local().Format(time.TimeOnly), s.Index),
			Style: output.Bold,
		},
		{Text: fmt.Sprintf("Tokens: %d   Leases: %d   Locks: %d", s.Tokens, s.Leases, s.Locks)},
		queue, {},
	}
	for _, c := range counterLabels {
		text := c.label
		if rates := d.rates[c.name]; len(rates) > 0 {
			text = fmt.Sprintf("%-15s %9.1f/s  ", c.label, rates[len(rates)-1])
			text += sparkline(rates, width-len(text))
		}
		lines = append(lines, output.Line{Text: strings.TrimRight(text, " ")})
	}
	return lines
}

// sparkline draws the last width values as bars, scaled to the largest.
func sparkline(values []float64, width int) string {
	if width <= 0 {
		return ""
	}
	values = values[max(0, len(values)-width):]
	bars, peak := []rune(" ▁▂▃▄▅▆▇"), max(slices.Max(values), 1)
	var b strings.Builder
	for _, v := range values {
		b.WriteRune(bars[int(math.Ceil(v/peak*float64(len(bars)-1)))])
	}
	return b.String()
}

// lines takes the place of the table of nodes, which only a leader can supply.
func (q *quorum) lines() []output.Line {
	lines := []output.Line{{
		Text: fmt.Sprintf("No leader: this node reaches %d of %d voters, and a quorum needs %d",
			q.Answering, q.Voters, q.Needed),
		Style: output.Red,
	}}
	for _, n := range q.Silent {
		lines = append(lines, output.Line{
			Text: fmt.Sprintf("No answer from %s (%s)", n.ID, n.Address), Style: output.Red,
		})
	}
	return lines
}

func (d *dashboard) nodeLines(width int) []output.Line {
	if q := d.last.stats.value.Quorum; q != nil && d.last.health.err != nil {
		return q.lines()
	}
	if err := d.last.health.err; err != nil {
		return errorLines("nodes", err)
	}
	servers := d.last.health.value.Servers
	var rows [][]string
	for _, id := range slices.Sorted(maps.Keys(servers)) {
		s := servers[id]
		if contact, err := time.ParseDuration(s.LastContact); err == nil {
			s.LastContact = contact.Round(time.Millisecond).String()
		}
		healthy := fmt.Sprint(s.Healthy)
		if s.Cause != "" {
			healthy += " (" + s.Cause + ")"
		}
		rows = append(rows, []string{
			id, s.Status, healthy, fmt.Sprint(s.LastIndex), s.LastContact, s.Address, s.Version,
		})
	}
	lines := output.FitTable(width, []string{
		"Node", "Status", "Healthy", "Index", "Contact", "Address", "Version",
	}, rows)
	for i, row := range rows {
		if !servers[row[0]].Healthy {
			lines[i+1].Style = output.Red
		}
	}
	return lines
}

func (d *dashboard) eventLines(width int) []output.Line {
	if err := d.last.recent.err; err != nil {
		return errorLines("events", err)
	}
	lines := []output.Line{{Text: "Recent events", Style: output.Bold}}
	for _, data := range slices.Backward(d.last.recent.value.Events) {
		line, err := view.Event(data, width)
		if err != nil {
			return errorLines("events", err)
		}
		lines = append(lines, line)
	}
	return lines
}

// errorLines replaces a section. It omits the URL, which would push the cause off the screen.
func errorLines(section string, err error) []output.Line {
	cause := err.Error()
	if api, ok := errors.AsType[*client.APIError](err); ok {
		cause = fmt.Sprintf("%d %s", api.Status, strings.Join(api.Messages, "; "))
	} else if network, ok := errors.AsType[*url.Error](err); ok {
		cause = network.Err.Error()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		cause = "no response within " + requestTimeout.String()
	}
	return []output.Line{{
		Text: "Cannot read the " + section + ": " + strings.Join(strings.Fields(cause), " "), Style: output.Red,
	}}
}
