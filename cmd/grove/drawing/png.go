package drawing

import (
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"io"
	"math"

	"golang.org/x/image/font"
	"golang.org/x/image/font/inconsolata"
	"golang.org/x/image/math/fixed"
	"golang.org/x/image/vector"
)

// pngPicture is a raster image. Its font is a bitmap of Latin characters, so the program needs no
// parser of fonts. Other characters appear as replacement marks.
type pngPicture struct{ *image.RGBA }

func newPNG(width, height int) picture {
	return pngPicture{image.NewRGBA(image.Rect(0, 0, width, height))}
}

func round(x float64) int { return int(math.Round(x)) }

func (p pngPicture) Rect(from, to Point, c color.RGBA) {
	draw.Draw(p.RGBA, image.Rect(round(from.X), round(from.Y), round(to.X), round(to.Y)), image.NewUniform(c),
		image.Point{}, draw.Src)
}

// Line fills a narrow quadrangle along each segment.
func (p pngPicture) Line(points []Point, width float64, c color.RGBA) {
	r := vector.NewRasterizer(p.Bounds().Dx(), p.Bounds().Dy())
	for i := 1; i < len(points); i++ {
		a, b := points[i-1], points[i]
		length := math.Hypot(b.X-a.X, b.Y-a.Y)
		if length == 0 {
			continue
		}
		dx, dy := (a.Y-b.Y)/length*width/2, (b.X-a.X)/length*width/2
		r.MoveTo(float32(a.X+dx), float32(a.Y+dy))
		r.LineTo(float32(b.X+dx), float32(b.Y+dy))
		r.LineTo(float32(b.X-dx), float32(b.Y-dy))
		r.LineTo(float32(a.X-dx), float32(a.Y-dy))
		r.ClosePath()
	}
	r.Draw(p.RGBA, p.Bounds(), image.NewUniform(c), image.Point{})
}

func (p pngPicture) Text(at Point, text string) {
	d := font.Drawer{
		Dst: p.RGBA, Src: image.Black, Face: inconsolata.Regular8x16, Dot: fixed.P(round(at.X), round(at.Y)),
	}
	d.DrawString(text)
}

func (p pngPicture) encode(w io.Writer) error { return png.Encode(w, p.RGBA) }
