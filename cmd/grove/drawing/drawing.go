// Package drawing writes pictures to .svg and .png files.
package drawing

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgimg"
	"gonum.org/v1/plot/vg/vgsvg"
)

// File is a picture that is drawn when it is saved.
type File struct {
	name   string
	canvas func(w, h vg.Length) canvas
}

// canvas is a drawing surface that can encode itself.
type canvas interface {
	vg.CanvasSizer
	io.WriterTo
}

// New checks that the name ends with .svg or .png. The file is not created before Save.
func New(file string) (*File, error) {
	f := &File{name: file}
	switch strings.ToLower(filepath.Ext(file)) {
	case ".svg":
		f.canvas = func(w, h vg.Length) canvas { return vgsvg.New(w, h) }
	case ".png":
		f.canvas = func(w, h vg.Length) canvas { return vgimg.PngCanvas{Canvas: vgimg.New(w, h)} }
	default:
		return nil, fmt.Errorf("-plot=%s: want a name that ends with .svg or .png", file)
	}
	return f, nil
}

// Save calls paint with a canvas of the given size and writes the file.
func (f *File) Save(w, h vg.Length, paint func(draw.Canvas) error) error {
	img := f.canvas(w, h)
	if err := paint(draw.New(img)); err != nil {
		return fmt.Errorf("drawing the chart: %w", err)
	}
	file, err := os.Create(f.name)
	if err != nil {
		return fmt.Errorf("chart: %w", err)
	}
	_, err = img.WriteTo(file)
	if closed := file.Close(); err == nil {
		err = closed
	}
	if err != nil {
		return fmt.Errorf("writing the chart %s: %w", f.name, err)
	}
	return nil
}
