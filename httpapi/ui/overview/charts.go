package overview

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// chartHeight is the height of the coordinates of a chart. Its width is the number of steps.
const chartHeight = 100

// period is a range of the history that the user can choose.
type period struct {
	Name, Label string
	Per         string   // names one step
	Ticks       []string // of the time axis, in equal distances
}

var periods = []period{
	{"5m", "5 minutes", "second", []string{"−5 min", "−2:30", "now"}},
	{"1h", "1 hour", "10 seconds", []string{"−1 h", "−30 min", "now"}},
	{"24h", "24 hours", "5 minutes", []string{"−24 h", "−12 h", "now"}},
}

// findPeriod returns the shortest period for an unknown name.
func findPeriod(name string) period {
	return periods[max(0, slices.IndexFunc(periods, func(p period) bool { return p.Name == name }))]
}

// chart draws each step as a bar, without interpolation, on an axis that starts at zero.
type chart struct {
	Name, Title, Scope string
	Latency            bool    // the values are microseconds instead of counts
	Layers             []layer // each is drawn over the previous one
}

// layer is one series of a chart.
type layer struct {
	Name, Label string
	Values      []*uint64
}

// Charts returns the charts of the history, nil if the node has sent none.
func (s stats) Charts() []chart {
	h := s.History
	if h == nil {
		return nil
	}
	return []chart{
		{"requests", "Requests", "on this node", false, []layer{{"requests", "in all", h.Requests}}},
		{
			"latency", "Latency", "of these requests", true,
			[]layer{{"p99", "p99", h.P99}, {"median", "median", h.Median}},
		},
		{
			"errors", "Errors", "among these requests", false,
			[]layer{{"refused", "refused (4xx)", h.Refused}, {"failed", "failed (5xx)", h.Failed}},
		},
		{"created", "Creations", "of service tokens", false, []layer{{"created", "in all", h.Created}}},
		{"ended", "Revocations", "including expiries", false, []layer{{"ended", "in all", h.Ended}}},
		{"uses", "Uses", "of limited tokens", false, []layer{{"uses", "in all", h.Uses}}},
	}
}

// Peak returns the largest value of all layers.
func (c chart) Peak() (peak uint64) {
	for _, l := range c.Layers {
		peak = max(peak, l.peak())
	}
	return peak
}

func (l layer) peak() (peak uint64) {
	for _, v := range l.Values {
		if v != nil {
			peak = max(peak, *v)
		}
	}
	return peak
}

// Top returns the end of the axis: the next round number whose half is whole.
func (c chart) Top() uint64 {
	peak := c.Peak()
	if c.Latency {
		peak = max(peak, 100)
	}
	for scale := uint64(1); scale < math.MaxUint64/100; scale *= 10 {
		for _, factor := range []uint64{2, 4, 6, 8, 10} {
			if factor*scale >= peak {
				return factor * scale
			}
		}
	}
	return peak
}

// Ticks returns the labels of the axis from its top to zero.
func (c chart) Ticks() []string { return []string{c.tick(c.Top()), c.tick(c.Top() / 2), "0"} }

func (c chart) tick(n uint64) string {
	switch {
	case c.Latency:
		return formatLatency(n)
	case n >= 1e6:
		return fmt.Sprintf("%gM", float64(n)/1e6)
	case n >= 1e4:
		return fmt.Sprintf("%gk", float64(n)/1e3)
	}
	return page.Number(n)
}

func formatLatency(micros uint64) string {
	if d := time.Duration(micros) * time.Microsecond; d >= time.Second {
		return fmt.Sprintf("%g s", d.Seconds())
	}
	return fmt.Sprintf("%g ms", float64(micros)/1e3)
}

// Figure returns the sum of a layer's counts, or the latest of its latencies.
func (c chart) Figure(l layer) string {
	var sum, latest uint64
	for _, v := range l.Values {
		if v != nil {
			sum, latest = sum+*v, *v
		}
	}
	switch {
	case !c.Latency:
		return page.Number(sum)
	case latest == 0:
		return "–"
	}
	return formatLatency(latest)
}

// Caption describes the peak. per names one step.
func (c chart) Caption(per string) string {
	switch {
	case !c.Latency:
		return fmt.Sprintf("Peak %s per %s", page.Number(c.Peak()), per)
	case c.Peak() == 0:
		return "No requests"
	}
	return fmt.Sprintf("Latest values; peak %s", formatLatency(c.Peak()))
}

// Path returns the outlines of a layer's bars.
func (c chart) Path(l layer) string {
	top := float64(c.Top())
	return bars(l.Values, func(v *uint64) float64 {
		if v == nil || *v == 0 {
			return 0
		}
		return max(1, chartHeight*float64(*v)/top) // a single error stays visible beside thousands
	})
}

// UnknownPath returns the area of the steps without a sample.
func (s stats) UnknownPath() string {
	return bars(s.History.Requests, func(v *uint64) float64 {
		if v == nil {
			return chartHeight
		}
		return 0
	})
}

// bars returns an SVG path with one closed shape for each run of steps that have a height.
func bars(values []*uint64, height func(*uint64) float64) string {
	var path strings.Builder
	previous := 0.0
	for x := 0; x <= len(values); x++ {
		h := 0.0
		if x < len(values) {
			h = height(values[x])
		}
		switch {
		case h == previous:
		case previous == 0:
			fmt.Fprintf(&path, "M%d %dV%.4g", x, chartHeight, chartHeight-h)
		case h == 0:
			fmt.Fprintf(&path, "H%dV%dZ", x, chartHeight)
		default:
			fmt.Fprintf(&path, "H%dV%.4g", x, chartHeight-h)
		}
		previous = h
	}
	return path.String()
}

// List returns the values for charts.js, separated by commas. An unknown one is empty.
func (l layer) List() string {
	texts := make([]string, len(l.Values))
	for i, v := range l.Values {
		if v != nil {
			texts[i] = strconv.FormatUint(*v, 10)
		}
	}
	return strings.Join(texts, ",")
}

// Periods returns the choices of the period.
func (*cluster) Periods() []period { return periods }
