package drawing

import (
	"bytes"
	"encoding/xml"
	"image/color"
	"image/png"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// save returns the bytes of a picture of 100 by 40 pixels.
func save(t *testing.T, name string, paint func(Canvas)) []byte {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	f, err := New(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Save(100, 40, paint); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestTextStaysTextInSVG(t *testing.T) {
	const text = `</text><script>alert("&")</script>`
	var doc struct {
		Text []string `xml:"text"`
	}
	if err := xml.Unmarshal(save(t, "a.svg", func(c Canvas) { c.Text(Point{}, text+"\x00") }), &doc); err != nil {
		t.Fatal(err)
	}
	if want := []string{text + "\ufffd"}; !slices.Equal(doc.Text, want) {
		t.Errorf("got the texts %q, want %q", doc.Text, want)
	}
}

func TestShapesReachThePNG(t *testing.T) {
	red, blue := color.RGBA{R: 0xff, A: 0xff}, color.RGBA{B: 0xff, A: 0xff}
	img, err := png.Decode(bytes.NewReader(save(t, "a.PNG", func(c Canvas) {
		c.Rect(Point{0, 0}, Point{10, 10}, red)
		c.Line([]Point{{20, 5}, {20, 5}, {60, 5}}, 4, blue)
	})))
	if err != nil {
		t.Fatal(err)
	}
	for x, want := range map[int]color.RGBA{5: red, 15: {0xff, 0xff, 0xff, 0xff}, 40: blue} {
		if got := color.RGBAModel.Convert(img.At(x, 5)); got != want {
			t.Errorf("pixel %d is %v, want %v", x, got, want)
		}
	}
}

func TestAxesHaveRoundTicks(t *testing.T) {
	for _, c := range []struct {
		axis axis
		want []string
	}{
		{linearAxis(0), []string{"0", "0.2", "0.4", "0.6", "0.8", "1"}},
		{linearAxis(0.35), []string{"0", "0.05", "0.1", "0.15", "0.2", "0.25", "0.3", "0.35"}},
		{linearAxis(16200), []string{"0", "5000", "10000", "15000", "20000"}},
		{logAxis(0.3, 42), []string{"0.1", "1", "10", "100"}},
		{logAxis(1, 1), []string{"1", "10"}},
	} {
		var got []string
		for _, tick := range c.axis.ticks {
			got = append(got, tick.Label)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("got the ticks %v, want %v", got, c.want)
		}
	}
}
