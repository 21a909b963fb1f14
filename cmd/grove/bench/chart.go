package bench

import (
	"math"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/tokengrove/grove/cmd/grove/drawing"
)

// Chart draws two plots: throughput over time and latency by percentile. Each result has the same
// color in both.
type Chart struct {
	file    *drawing.File
	results []Result
}

const chartWidth, chartHeight = 20 * vg.Centimeter, 20 * vg.Centimeter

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

func (c *Chart) draw(dc draw.Canvas) error {
	over, by := plot.New(), plot.New()
	over.Title.Text, over.X.Label.Text, over.Y.Label.Text = "Throughput", "seconds", "requests per second"
	by.Title.Text, by.X.Label.Text, by.Y.Label.Text = "Latency", "percentile", "milliseconds"
	by.X.Tick.Marker = plot.ConstantTicks(percentileTicks())
	by.Y.Scale, by.Y.Tick.Marker = plot.LogScale{}, plot.LogTicks{Prec: -1}
	for _, p := range []*plot.Plot{over, by} {
		p.Add(plotter.NewGrid())
		p.Legend.Top, p.Legend.Left = true, true
	}
	for i, r := range c.results {
		if err := addLine(over, i, r.Workload, throughput(r.Timeline)); err != nil {
			return err
		}
		if err := addLine(by, i, r.Workload, percentiles(r.Latency)); err != nil {
			return err
		}
	}
	over.X.Min, over.Y.Min, by.X.Min = 0, 0, 0
	for _, a := range []*plot.Axis{&over.X, &over.Y, &by.X, &by.Y} {
		widenEmptyAxis(a)
	}
	over.Y.Max *= 1.3 // room for the legends
	by.Y.Max *= 4
	by.Y.Min = max(by.Y.Min, 0.001) // a logarithmic axis cannot start at zero
	tiles := draw.Tiles{Rows: 2, Cols: 1, PadY: vg.Centimeter, PadTop: vg.Points(5), PadBottom: vg.Points(5), PadLeft: vg.Points(5), PadRight: vg.Points(10)}
	canvases := plot.Align([][]*plot.Plot{{over}, {by}}, tiles, dc)
	over.Draw(canvases[0][0])
	by.Draw(canvases[1][0])
	return nil
}

// widenEmptyAxis gives an axis a positive length if it has fewer than two distinct values.
func widenEmptyAxis(a *plot.Axis) {
	if !(a.Min < a.Max) || math.IsInf(a.Min, 0) || math.IsInf(a.Max, 0) {
		if math.IsInf(a.Min, 0) {
			a.Min = 0
		}
		a.Max = 2*a.Min + 1
	}
}

func addLine(p *plot.Plot, i int, name string, points plotter.XYs) error {
	if len(points) == 0 {
		return nil
	}
	l, err := plotter.NewLine(points)
	if err != nil {
		return err
	}
	l.Color = plotutil.Color(i)
	p.Add(l)
	p.Legend.Add(name, l)
	return nil
}

func throughput(t Timeline) plotter.XYs {
	points := make(plotter.XYs, len(t.Counts))
	for i, n := range t.Counts {
		points[i] = plotter.XY{X: (float64(i) + 0.5) * t.SliceSeconds, Y: float64(n) / t.SliceSeconds}
	}
	return points
}

// nines maps a quantile to its number of nines: 0.9 to 1, 0.99 to 2.
func nines(part float64) float64 { return -math.Log10(1 - part) }

// percentiles returns the latency curve without the 100th percentile, which nines maps to infinity.
func percentiles(l Latency) plotter.XYs {
	var points plotter.XYs
	for _, q := range l.curve {
		if q.part < 1 {
			points = append(points, plotter.XY{X: nines(q.part), Y: max(q.ms, 0.001)})
		}
	}
	return points
}

func percentileTicks() []plot.Tick {
	var ticks []plot.Tick
	for _, t := range []struct {
		part  float64
		label string
	}{{0, "0"}, {0.5, "50"}, {0.9, "90"}, {0.99, "99"}, {0.999, "99.9"}, {0.9999, "99.99"}, {0.99999, "99.999"}, {0.999999, "99.9999"}} {
		ticks = append(ticks, plot.Tick{Value: nines(t.part), Label: t.label})
	}
	return ticks
}
