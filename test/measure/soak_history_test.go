package main

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// historyOfHeaps has one sample for each quarter, in which only the heap of the second node changes.
func historyOfHeaps(megabytes [4]float64) (h soakHistory) {
	steady := nodeSize{heap: 100e6, resident: 1, goroutines: 1, files: 1, data: 1}
	for i, heap := range megabytes {
		changing := steady
		changing.heap = heap * 1e6
		h = append(h, soakSample{time.Duration(i+1) * time.Minute, []nodeSize{steady, changing}, samples{1}, 0})
	}
	return h
}

func TestSoakComparesTheLastQuarterOfEachNodeWithItsSecond(t *testing.T) {
	for heaps, want := range map[[4]float64][]string{
		{1, 10, 50, 10.9}:  {"+9.0 %"},
		{10, 10, 10, 11.1}: {"+11.0 %"},
		{10, 10, 10, 8}:    {"-20.0 %"},
	} {
		if got := historyOfHeaps(heaps).table().rows[0][3:]; !slices.Equal(got, want) {
			t.Errorf("heaps %v: got %q, want %q", heaps, got, want)
		}
	}
}

func TestPlotIsStoredBesideItsPage(t *testing.T) {
	dir := t.TempDir()
	page := filepath.Join(dir, "page.md")
	if err := os.WriteFile(page, []byte("<!-- measured: soak -->\n<!-- end of soak -->\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := writeTable(page, "soak", historyOfHeaps([4]float64{1, 2, 3, 4}).table()); err != nil {
			t.Fatal(err)
		}
	}
	if text, err := os.ReadFile(page); err != nil || strings.Count(string(text), "](soak.svg)") != 1 {
		t.Errorf("got the page %q and %v, want one link to the plot", text, err)
	}
	text, err := os.ReadFile(filepath.Join(dir, "soak.svg"))
	if err != nil {
		t.Fatal(err)
	}
	var plot struct {
		Lines []string `xml:"g>polyline"`
	}
	if err := xml.Unmarshal(text, &plot); err != nil || len(plot.Lines) != 11 {
		t.Errorf("got %d lines and %v, want two for each of five sizes, and one for the latency", len(plot.Lines), err)
	}
}
