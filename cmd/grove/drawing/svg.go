package drawing

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"image/color"
	"io"
)

// svgPicture collects the elements of an SVG document.
type svgPicture struct{ text bytes.Buffer }

func newSVG(width, height int) picture {
	p := &svgPicture{}
	// The characters of a monospaced font are 0.6 times as wide as its size.
	fmt.Fprintf(&p.text,
		xml.Header+`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" `+
			`font-family="monospace" font-size="%.1f">`+"\n",
		width, height, CharWidth/0.6)
	return p
}

func hexColor(c color.RGBA) string { return fmt.Sprintf("#%02x%02x%02x", c.R, c.G, c.B) }

func (p *svgPicture) Rect(from, to Point, c color.RGBA) {
	fmt.Fprintf(&p.text, `<rect x="%.2f" y="%.2f" width="%.2f" height="%.2f" fill="%s"/>`+"\n",
		from.X, from.Y, to.X-from.X, to.Y-from.Y, hexColor(c))
}

func (p *svgPicture) Line(points []Point, width float64, c color.RGBA) {
	fmt.Fprintf(&p.text, `<polyline fill="none" stroke="%s" stroke-width="%g" points="`, hexColor(c), width)
	for _, at := range points {
		fmt.Fprintf(&p.text, "%.1f,%.1f ", at.X, at.Y)
	}
	p.text.WriteString("\"/>\n")
}

func (p *svgPicture) Text(at Point, text string) {
	fmt.Fprintf(&p.text, `<text x="%.1f" y="%.1f">`, at.X, at.Y)
	xml.EscapeText(&p.text, []byte(text)) // a Buffer does not fail
	p.text.WriteString("</text>\n")
}

func (p *svgPicture) encode(w io.Writer) error {
	_, err := fmt.Fprintf(w, "%s</svg>\n", &p.text)
	return err
}
