package cli

import (
	"image/color"
	"slices"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/tokengrove/grove/cmd/grove/drawing"
)

// The picture is an icicle plot (Kruskal and Landwehr, 1983). Each token is a box below its
// parent's, with a width proportional to the size of its subtree.
const (
	plotWidth  = 30 * vg.Centimeter
	plotLevel  = 18 // height of a level in points
	plotLevels = 100
	plotMargin = 8
)

// palette has the light colors of ColorBrewer's "Paired" and "Set3", which keep black text
// readable.
var palette = []color.Color{
	color.RGBA{0xa6, 0xce, 0xe3, 0xff}, color.RGBA{0xb2, 0xdf, 0x8a, 0xff}, color.RGBA{0xfd, 0xbf, 0x6f, 0xff}, color.RGBA{0xca, 0xb2, 0xd6, 0xff},
	color.RGBA{0xfb, 0x9a, 0x99, 0xff}, color.RGBA{0x8d, 0xd3, 0xc7, 0xff}, color.RGBA{0xff, 0xff, 0xb3, 0xff}, color.RGBA{0xd9, 0xd9, 0xd9, 0xff},
}

// treePlot is the drawing state of the plot.
type treePlot struct {
	draw.Canvas
	label  draw.TextStyle
	mounts []string // mounts drawn so far; the index selects the color
}

// draw saves the picture of the forest.
func (v *treeStats) draw(f *drawing.File) error {
	levels := min(depth(v.roots()), plotLevels)
	return f.Save(plotWidth, vg.Length((levels+1)*plotLevel+2*plotMargin), func(dc draw.Canvas) error {
		p := &treePlot{Canvas: dc, label: plot.New().Title.TextStyle}
		p.label.Font.Size, p.label.Font.Variant = 9, "Sans"
		p.label.XAlign, p.label.YAlign = draw.XLeft, draw.YBottom
		left, top := dc.Min.X+plotMargin, dc.Max.Y-plotMargin-plotLevel
		p.FillText(p.label, vg.Point{X: left, Y: top + 5}, v.title())
		if v.Tokens > 0 {
			p.boxes(v.roots(), left, top, (dc.Max.X-plotMargin-left)/vg.Length(v.Tokens), levels)
		}
		p.legend(left+p.label.Width(v.title())+plotLevel, top)
		return nil
	})
}

func depth(bs []*branch) int {
	most := 0
	for _, b := range bs {
		most = max(most, 1+depth(b.subBranches))
	}
	return most
}

// boxes draws branches side by side, starting at (left, top). unit is the width of one token.
func (p *treePlot) boxes(bs []*branch, left, top, unit vg.Length, levels int) {
	if levels == 0 {
		return
	}
	for _, b := range bs {
		right, bottom := left+unit*vg.Length(b.Tokens), top-plotLevel
		p.box(b, left, right, bottom)
		p.boxes(b.subBranches, left, bottom, unit, levels-1)
		left = right
	}
}

func (p *treePlot) box(b *branch, left, right, bottom vg.Length) {
	corners := []vg.Point{{X: left, Y: bottom}, {X: right, Y: bottom}, {X: right, Y: bottom + plotLevel}, {X: left, Y: bottom + plotLevel}, {X: left, Y: bottom}}
	p.FillPolygon(p.color(b.Path), corners)
	if right-left > 1 { // a border would cover a narrower box
		p.StrokeLines(draw.LineStyle{Color: color.White, Width: vg.Points(0.5)}, corners)
	}
	for _, text := range []string{b.DisplayName + ": " + pluralize(b.Tokens, "token"), b.DisplayName} {
		if p.label.Width(text)+6 < right-left {
			p.FillText(p.label, vg.Point{X: left + 3, Y: bottom + 5}, text)
			return
		}
	}
}

// color returns the color of the mount that path belongs to.
func (p *treePlot) color(path string) color.Color {
	parts := strings.SplitN(path, "/", 3)
	mount := strings.Join(parts[:min(2, len(parts))], "/")
	i := slices.Index(p.mounts, mount)
	if i < 0 {
		i = len(p.mounts)
		p.mounts = append(p.mounts, mount)
	}
	return palette[i%len(palette)]
}

// legend draws each mount's color and name, starting at left.
func (p *treePlot) legend(left, bottom vg.Length) {
	for i, mount := range p.mounts {
		p.FillPolygon(palette[i%len(palette)], []vg.Point{{X: left, Y: bottom + 4}, {X: left + 9, Y: bottom + 4}, {X: left + 9, Y: bottom + 13}, {X: left, Y: bottom + 13}})
		p.FillText(p.label, vg.Point{X: left + 13, Y: bottom + 5}, mount)
		left += p.label.Width(mount) + 25
	}
}
