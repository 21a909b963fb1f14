package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

const (
	plotPoints              = 120 // of one line
	plotColumns             = 3
	panelWidth, panelHeight = 280, 150
	axesWidth, axesHeight   = 220, 90
)

// nodeColors stay distinct for readers with a color vision deficiency.
var nodeColors = []string{"#0072b2", "#d55e00", "#009e73"}

// plot draws all figures as SVG. It has its own background, so it is readable on light and dark pages.
func (h soakHistory) plot() string {
	var b strings.Builder
	rows := (len(soakFigures) + plotColumns - 1) / plotColumns
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"
 font-family="sans-serif" font-size="12" fill="#222">
<rect width="100%%" height="100%%" rx="6" fill="#fff"/>
<text x="44" y="%d">Each color is one node. The table compares the shaded quarters.</text>
`, plotColumns*panelWidth, rows*panelHeight+26, rows*panelHeight+14)
	for i, figure := range soakFigures {
		fmt.Fprintf(&b, "<g transform=\"translate(%d %d)\">\n%s</g>\n",
			i%plotColumns*panelWidth+44, i/plotColumns*panelHeight+34, h.panel(figure))
	}
	return b.String() + "</svg>\n"
}

// panel draws one figure over time, on an axis that starts at zero.
func (h soakHistory) panel(figure soakFigure) string {
	var points [][]float64
	for period := range slices.Chunk(h, max(1, len(h)/plotPoints)) {
		points = append(points, figure.of(period))
	}
	top := math.Floor(1.1*slices.Max(slices.Concat(points...))) + 1
	var b strings.Builder
	for _, x := range []int{axesWidth / 4, axesWidth * 3 / 4} {
		fmt.Fprintf(&b, `<rect x="%d" width="%d" height="%d" fill="#eee"/>`+"\n", x, axesWidth/4, axesHeight)
	}
	fmt.Fprintf(&b, `<path d="M0 0V%[1]dH%[2]d" fill="none" stroke="#777"/>
<text y="-10" font-weight="bold">%[3]s</text>
<g text-anchor="end"><text x="-5" y="5">%[4]s</text><text x="-5" y="%[1]d">0</text>
<text x="%[2]d" y="%[1]d" dy="15">%[5]s minutes</text></g>
`, axesHeight, axesWidth, figure.name, count(top), count(h[len(h)-1].elapsed.Minutes()))
	colors := nodeColors
	if len(points[0]) == 1 {
		colors = []string{"#222"}
	}
	for line := range points[0] {
		fmt.Fprintf(&b, `<polyline fill="none" stroke="%s" points="`, colors[line])
		for i, values := range points {
			fmt.Fprintf(&b, " %.1f,%.1f", axesWidth*float64(i+1)/float64(len(points)), axesHeight*(1-values[line]/top))
		}
		b.WriteString("\"/>\n")
	}
	return b.String()
}
