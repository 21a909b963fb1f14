package cli

import (
	"image/color"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/drawing"
)

// The picture is an icicle plot (Kruskal and Landwehr, 1983). Each token is a box below its
// parent's, with a width proportional to the size of its subtree.
const (
	plotWidth    = 1200
	plotLevel    = 24 // height of a level
	plotLevels   = 100
	plotMargin   = 8
	plotBaseline = 16 // of text, from the top of its level
)

// palette has the light colors of ColorBrewer's "Paired" and "Set3", which keep black text
// readable.
var palette = []color.RGBA{
	{0xa6, 0xce, 0xe3, 0xff}, {0xb2, 0xdf, 0x8a, 0xff}, {0xfd, 0xbf, 0x6f, 0xff}, {0xca, 0xb2, 0xd6, 0xff},
	{0xfb, 0x9a, 0x99, 0xff}, {0x8d, 0xd3, 0xc7, 0xff}, {0xff, 0xff, 0xb3, 0xff}, {0xd9, 0xd9, 0xd9, 0xff},
}

// treePlot is the drawing state of the plot.
type treePlot struct {
	drawing.Canvas
	mounts []string // mounts drawn so far; the index selects the color
}

// draw saves the picture of the forest.
func (v *treeStats) draw(f *drawing.File) error {
	levels := min(depth(v.roots()), plotLevels)
	return f.Save(plotWidth, (levels+1)*plotLevel+2*plotMargin, func(c drawing.Canvas) {
		p := &treePlot{Canvas: c}
		p.Text(drawing.Point{X: plotMargin, Y: plotMargin + plotBaseline}, v.title())
		if v.Tokens > 0 {
			p.boxes(v.roots(), plotMargin, plotMargin+plotLevel, (plotWidth-2*plotMargin)/float64(v.Tokens), levels)
		}
		p.legend(plotMargin+drawing.TextWidth(v.title())+plotLevel, plotMargin)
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
func (p *treePlot) boxes(bs []*branch, left, top, unit float64, levels int) {
	if levels == 0 {
		return
	}
	for _, b := range bs {
		right := left + unit*float64(b.Tokens)
		p.box(b, left, right, top)
		p.boxes(b.subBranches, left, top+plotLevel, unit, levels-1)
		left = right
	}
}

func (p *treePlot) box(b *branch, left, right, top float64) {
	if right-left > 2 { // a gap would hide a narrower box
		right--
	}
	p.Rect(drawing.Point{X: left, Y: top}, drawing.Point{X: right, Y: top + plotLevel - 1}, p.color(b.Path))
	for _, text := range []string{b.name() + ": " + pluralize(b.Tokens, "token"), b.name()} {
		if drawing.TextWidth(text)+8 < right-left {
			p.Text(drawing.Point{X: left + 4, Y: top + plotBaseline}, text)
			return
		}
	}
}

// color returns the color of the mount that path belongs to.
func (p *treePlot) color(path string) color.RGBA {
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
func (p *treePlot) legend(left, top float64) {
	for i, mount := range p.mounts {
		p.Rect(drawing.Point{X: left, Y: top + 5}, drawing.Point{X: left + 12, Y: top + 17}, palette[i%len(palette)])
		p.Text(drawing.Point{X: left + 16, Y: top + plotBaseline}, mount)
		left += drawing.TextWidth(mount) + 32
	}
}
