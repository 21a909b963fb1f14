package bench

import (
	"math"

	"github.com/tokengrove/grove/cmd/grove/drawing"
)

// Chart draws two plots: throughput over time and latency by percentile. Each result has the same
// color in both.
type Chart struct {
	file    *drawing.File
	results []Result
}

const chartWidth, chartHeight = 900, 800

// NewChart makes a chart for a file whose name ends with .svg or .png.
func NewChart(file string) (*Chart, error) {
	f, err := drawing.New(file)
	return &Chart{file: f}, err
}

// Add adds the lines of a result.
func (c *Chart) Add(r Result) { c.results = append(c.results, r) }

// Save draws and writes the file, unless there is no result.
func (c *Chart) Save() error {
	if len(c.results) == 0 {
		return nil
	}
	return c.file.Save(chartWidth, chartHeight, c.draw)
}

func (c *Chart) draw(canvas drawing.Canvas) {
	over := drawing.LineChart{Title: "Throughput", XLabel: "seconds", YLabel: "requests per second"}
	by := drawing.LineChart{
		Title: "Latency", XLabel: "percentile", YLabel: "milliseconds", XTicks: percentileTicks(), LogY: true,
	}
	for _, r := range c.results {
		over.Series = append(over.Series, drawing.Series{Name: r.Workload, Points: throughput(r.Timeline)})
		by.Series = append(by.Series, drawing.Series{Name: r.Workload, Points: percentiles(r.Latency)})
	}
	over.Draw(canvas, drawing.Point{}, drawing.Point{X: chartWidth, Y: chartHeight / 2})
	by.Draw(canvas, drawing.Point{Y: chartHeight / 2}, drawing.Point{X: chartWidth, Y: chartHeight})
}

func throughput(t Timeline) []drawing.Point {
	points := make([]drawing.Point, len(t.Counts))
	for i, n := range t.Counts {
		points[i] = drawing.Point{X: (float64(i) + 0.5) * t.SliceSeconds, Y: float64(n) / t.SliceSeconds}
	}
	return points
}

// nines maps a quantile to its number of nines: 0.9 to 1, 0.99 to 2.
func nines(part float64) float64 { return -math.Log10(1 - part) }

// percentiles returns the latency curve without the 100th percentile, which nines maps to infinity.
func percentiles(l Latency) []drawing.Point {
	var points []drawing.Point
	for _, q := range l.curve {
		if q.part < 1 {
			points = append(points, drawing.Point{X: nines(q.part), Y: max(q.ms, 0.001)})
		}
	}
	return points
}

func percentileTicks() []drawing.Tick {
	var ticks []drawing.Tick
	for _, t := range []struct {
		part  float64
		label string
	}{
		{0, "0"}, {0.5, "50"}, {0.9, "90"}, {0.99, "99"}, {0.999, "99.9"}, {0.9999, "99.99"},
		{0.99999, "99.999"}, {0.999999, "99.9999"},
	} {
		ticks = append(ticks, drawing.Tick{Value: nines(t.part), Label: t.label})
	}
	return ticks
}
