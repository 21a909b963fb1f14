// Package drawing writes pictures of rectangles, lines and text to .svg and .png files.
//
// Coordinates are pixels from the top left corner. Text has one monospaced font, so that a caller
// can lay it out alike for both formats.
package drawing

import (
	"fmt"
	"image/color"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/rivo/uniseg"
)

// The size of a character.
const (
	CharWidth  = 8
	CharHeight = 16
)

// Point is a position in a picture.
type Point struct{ X, Y float64 }

// Canvas is a white drawing surface.
type Canvas interface {
	// Rect fills the rectangle between its top left and bottom right corners.
	Rect(from, to Point, c color.RGBA)
	// Line connects the points with a line of the given width.
	Line(points []Point, width float64, c color.RGBA)
	// Text writes black text, starting at the left end of its baseline.
	Text(at Point, text string)
}

// TextWidth returns the room that text needs.
func TextWidth(text string) float64 { return float64(CharWidth * uniseg.StringWidth(text)) }

// picture is a Canvas in a file format.
type picture interface {
	Canvas
	encode(w io.Writer) error
}

// File is a picture that is drawn when it is saved.
type File struct {
	name       string
	newPicture func(width, height int) picture
}

// New checks that the name ends with .svg or .png. The file is not created before Save.
func New(file string) (*File, error) {
	switch strings.ToLower(filepath.Ext(file)) {
	case ".svg":
		return &File{file, newSVG}, nil
	case ".png":
		return &File{file, newPNG}, nil
	}
	return nil, fmt.Errorf("-plot=%s: want a name that ends with .svg or .png", file)
}

// Save calls paint with a canvas of the given size and writes the file.
func (f *File) Save(width, height int, paint func(Canvas)) error {
	p := f.newPicture(width, height)
	p.Rect(Point{}, Point{float64(width), float64(height)}, color.RGBA{0xff, 0xff, 0xff, 0xff})
	paint(p)
	// os.Create would also open a pipe for reading, and lose the picture if its reader comes later.
	file, err := os.OpenFile(f.name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o666)
	if err != nil {
		return fmt.Errorf("chart: %w", err)
	}
	err = p.encode(file)
	if closed := file.Close(); err == nil {
		err = closed
	}
	if err != nil {
		return fmt.Errorf("writing the chart %s: %w", f.name, err)
	}
	return nil
}
