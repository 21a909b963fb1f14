package drawing

import (
	"image/color"
	"math"
	"strconv"
)

// LineChart is a titled plot of series with axes, a grid and a legend. The x axis starts at zero,
// and so does a linear y axis.
type LineChart struct {
	Title, XLabel, YLabel string
	// XTicks, if set, replaces the evenly spaced ticks. Those beyond the data are left out.
	XTicks []Tick
	// LogY makes the y axis logarithmic. Its values must be above zero.
	LogY   bool
	Series []Series
}

// Series is one line. Its position in LineChart.Series selects its color.
type Series struct {
	Name   string
	Points []Point
}

// Tick is a labelled value on an axis.
type Tick struct {
	Value float64
	Label string
}

var (
	gridColor  = color.RGBA{0xdd, 0xdd, 0xdd, 0xff}
	lineColors = []color.RGBA{
		{0x1f, 0x77, 0xb4, 0xff}, {0xff, 0x7f, 0x0e, 0xff}, {0x2c, 0xa0, 0x2c, 0xff}, {0xd6, 0x27, 0x28, 0xff},
		{0x94, 0x67, 0xbd, 0xff},
		{0x8c, 0x56, 0x4b, 0xff}, {0xe3, 0x77, 0xc2, 0xff}, {0x55, 0x55, 0x55, 0xff}, {0xbc, 0xbd, 0x22, 0xff},
		{0x17, 0xbe, 0xcf, 0xff},
	}
)

// axis maps values between its first and last tick, or its end, to a fraction of its length.
type axis struct {
	ticks      []Tick
	start, end float64
	log        bool
}

func (a axis) fraction(v float64) float64 {
	if a.log {
		return math.Log(v/a.start) / math.Log(a.end/a.start)
	}
	return (v - a.start) / (a.end - a.start)
}

func numberTick(v float64) Tick {
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', 6, 64), 64) // 0.3, not 0.30000000000000004
	return Tick{v, strconv.FormatFloat(v, 'f', -1, 64)}
}

// linearAxis reaches from zero past highest, in up to eight steps of 1, 2 or 5 times a power of ten.
func linearAxis(highest float64) axis {
	if highest <= 0 {
		highest = 1
	}
	unit := math.Pow(10, math.Floor(math.Log10(highest/8)))
	step := 10 * unit
	for _, factor := range []float64{5, 2, 1} {
		if 8*factor*unit >= highest {
			step = factor * unit
		}
	}
	var a axis
	for i := 0.0; a.end < highest; i++ {
		a.end = i * step
		a.ticks = append(a.ticks, numberTick(a.end))
	}
	return a
}

// logAxis has a tick at each power of ten around the values.
func logAxis(lowest, highest float64) axis {
	first := math.Floor(math.Log10(lowest))
	last := max(math.Ceil(math.Log10(highest)), first+1)
	a := axis{start: math.Pow(10, first), end: math.Pow(10, last), log: true}
	for e := first; e <= last; e++ {
		a.ticks = append(a.ticks, numberTick(math.Pow(10, e)))
	}
	return a
}

func (lc *LineChart) axes() (x, y axis) {
	right, top, bottom := 0.0, 0.0, math.Inf(1)
	for _, s := range lc.Series {
		for _, p := range s.Points {
			right, top, bottom = max(right, p.X), max(top, p.Y), min(bottom, p.Y)
		}
	}
	x, y = linearAxis(right), linearAxis(top)
	if lc.XTicks != nil {
		x.ticks = lc.XTicks
	}
	if lc.LogY && top > 0 {
		y = logAxis(bottom, top)
	}
	return x, y
}

// Draw draws the chart between the top left and bottom right corners.
func (lc *LineChart) Draw(c Canvas, from, to Point) {
	const legendMark = 3 * CharWidth
	legend := 0.0
	for _, s := range lc.Series {
		legend = max(legend, TextWidth(s.Name))
	}
	left, right := from.X+10*CharWidth, to.X-legend-legendMark-5*CharWidth
	top, bottom := from.Y+3*CharHeight, to.Y-3*CharHeight
	x, y := lc.axes()
	place := func(p Point) Point {
		return Point{left + x.fraction(p.X)*(right-left), bottom - y.fraction(p.Y)*(bottom-top)}
	}
	centered := func(at Point, text string) { c.Text(Point{at.X - TextWidth(text)/2, at.Y}, text) }

	centered(Point{(left + right) / 2, from.Y + CharHeight}, lc.Title)
	centered(Point{(left + right) / 2, bottom + 2.5*CharHeight}, lc.XLabel)
	c.Text(Point{from.X + CharWidth, top - CharHeight}, lc.YLabel)
	for _, t := range x.ticks {
		if at := place(Point{t.Value, y.start}); t.Value <= x.end {
			c.Line([]Point{{at.X, top}, at}, 1, gridColor)
			centered(Point{at.X, bottom + 1.25*CharHeight}, t.Label)
		}
	}
	for _, t := range y.ticks {
		at := place(Point{0, t.Value})
		c.Line([]Point{at, {right, at.Y}}, 1, gridColor)
		c.Text(Point{left - TextWidth(t.Label) - CharWidth, at.Y + CharHeight/4}, t.Label)
	}
	for i, s := range lc.Series {
		line := make([]Point, len(s.Points))
		for j, p := range s.Points {
			line[j] = place(p)
		}
		ink, row := lineColors[i%len(lineColors)], Point{right + 3*CharWidth, top + float64(i)*CharHeight}
		c.Line(line, 1.5, ink)
		c.Line([]Point{row, {row.X + legendMark, row.Y}}, 3, ink)
		c.Text(Point{row.X + legendMark + CharWidth, row.Y + CharHeight/4}, s.Name)
	}
}
