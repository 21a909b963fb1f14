package main

import (
	"fmt"
	"image/color"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/drawing"
)

// The comparison opens the page of measurements. It repeats cells of the other tables, so it is derived from
// them after each change.
const comparisonName = "comparison"

// cell names a figure by the beginnings of its row and of its column's heading. The zero value is an empty cell.
type cell struct{ row, column string }

// comparedFigures are the rows of the comparison. Their cells are those of Grove, OpenBao, etcd and Redis.
var comparedFigures = []struct {
	label, section string
	cells          [4]cell
}{
	{"Lookups, as a ratio to the baseline", "Requests", requestCells("lookup | 32")},
	{"New tokens, as a ratio to the baseline", "Requests", requestCells("create | 32")},
	{"Combined checks, as a ratio to the baseline", "Combined requests",
		[4]cell{{"checks | 256", "combined"}, {}, {}, {"checks | 256", "Redis, pipelined"}}},
	{"Certificates a second", "Certificates", [4]cell{{"certificates per", "measured"}, {"the peer", "measured"}}},
	{"Leases of a plugin a second", "Plugins", productCells("16 clients", "Grove", "OpenBao")},
	{"Recovery from a leader with syncs of 250 ms", "A sick node",
		productCells("leader | syncs of 250 ms", "Grove", "OpenBao", "etcd")},
	{"Round trips of a linearizable read at 70 ms", "Distance", productCells("70 ms | read | 1 |", "Grove", "", "etcd")},
	{"Round trips of a write at 70 ms", "Distance", productCells("70 ms | write | 1 |", "Grove", "OpenBao", "etcd")},
}

func requestCells(row string) [4]cell { return productCells(row, "3 nodes |", "3 nodes of the peer") }

func productCells(row string, columns ...string) (cells [4]cell) {
	for i, column := range columns {
		if column != "" {
			cells[i] = cell{row, column}
		}
	}
	return cells
}

// read returns the figure without its percentile, range or further remarks.
func (c cell) read(page, section string) (string, error) {
	_, text, _ := strings.Cut(page, "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	column := -1
	for line := range strings.Lines(text) {
		row, inTable := strings.CutPrefix(line, "| ")
		cells := strings.SplitAfter(row, "|")
		switch {
		case !inTable:
		case column < 0:
			column = slices.IndexFunc(cells, func(s string) bool { return strings.HasPrefix(strings.TrimSpace(s), c.column) })
		case strings.HasPrefix(row, c.row) && column < len(cells):
			figure, _, _ := strings.Cut(strings.Trim(cells[column], " |"), ", ")
			figure, _, _ = strings.Cut(figure, " (")
			return figure, nil
		}
	}
	return "", fmt.Errorf("the section %q has no table with the row %q and the column %q", section, c.row, c.column)
}

func comparisonTable(page string) (*table, error) {
	t := &table{
		header: []string{"", "Grove", "OpenBao", "etcd", "Redis, pipelined"},
		caption: "Redis evaluates no policy, audits nothing and waits for no replica. " +
			"OpenBao's standbys read their own copy, without a round trip. " +
			`"Never" means not within the minute of the fault.`,
	}
	for _, f := range comparedFigures {
		row := make([]string, len(t.header))
		row[0] = fmt.Sprintf("[%s](#%s)", f.label, strings.ToLower(strings.ReplaceAll(f.section, " ", "-")))
		for i, c := range f.cells {
			if c == (cell{}) {
				continue
			}
			var err error
			if row[i+1], err = c.read(page, f.section); err != nil {
				return nil, err
			}
		}
		t.add(row...)
	}
	return t, nil
}

// The plot has a group of bars for each workload, and a bar in it for each server.
var (
	plottedWorkloads = []string{"lookup", "create", "renew", "login"}
	plottedServers   = []struct {
		name, column string
		ink          color.RGBA
	}{
		{"Grove", "3 nodes |", color.RGBA{0x1f, 0x77, 0xb4, 0xff}},
		{"Grove with an audit file", "3 nodes, audit", color.RGBA{0x8f, 0xbb, 0xd9, 0xff}},
		{"OpenBao", "3 nodes of the peer", color.RGBA{0xff, 0x7f, 0x0e, 0xff}},
	}
)

// The layout of the plot, in pixels.
const (
	plotWidth  = 760
	barsLeft   = 80
	barsTop    = 36
	barStep    = drawing.CharHeight
	baseLength = 640 // of a bar with the ratio 1
)

func plotComparison(page, file string) error {
	picture, err := drawing.New(file)
	if err != nil {
		return err
	}
	rows := len(plottedWorkloads) * (len(plottedServers) + 1)
	figures := map[[2]string]string{}
	for _, workload := range plottedWorkloads {
		for _, s := range plottedServers {
			if figures[[2]string{workload, s.name}], err = (cell{workload + " | 32", s.column}).read(page, "Requests"); err != nil {
				return err
			}
		}
	}
	return picture.Save(plotWidth, barsTop+rows*barStep, func(c drawing.Canvas) {
		c.Text(drawing.Point{X: drawing.CharWidth, Y: 20}, "Requests a second on 3 nodes with 32 clients, as a ratio to the baseline")
		y := float64(barsTop)
		for _, workload := range plottedWorkloads {
			c.Text(drawing.Point{X: drawing.CharWidth, Y: y + 12}, workload)
			for _, s := range plottedServers {
				figure := figures[[2]string{workload, s.name}]
				if share, err := strconv.ParseFloat(figure, 64); err == nil { // a run without a peer leaves its cells empty
					end := barsLeft + share*baseLength
					c.Rect(drawing.Point{X: barsLeft, Y: y}, drawing.Point{X: end, Y: y + barStep - 2}, s.ink)
					c.Text(drawing.Point{X: end + drawing.CharWidth, Y: y + 12}, figure+" "+s.name)
				}
				y += barStep
			}
			y += barStep
		}
	})
}

// updateComparison renews the comparison of a page and its plot, if the page has one.
func updateComparison(path string) error {
	text, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(text), "<!-- measured: "+comparisonName+" -->") {
		return err
	}
	t, err := comparisonTable(string(text))
	if err == nil {
		err = plotComparison(string(text), filepath.Join(filepath.Dir(path), comparisonName+".svg"))
	}
	if err != nil {
		return fmt.Errorf("renewing the comparison of %s: %w", path, err)
	}
	return writeTable(path, comparisonName, t)
}
