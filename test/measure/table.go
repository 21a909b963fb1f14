package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// table is the result of an experiment.
type table struct {
	header  []string
	rows    [][]string
	caption string // the settings of the run, in sentences
	plot    string // SVG that is stored beside the page; "": none
}

func (t *table) add(cells ...string) { t.rows = append(t.rows, cells) }

// String returns the table and its caption in Markdown.
func (t *table) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %s |\n|%s\n", strings.Join(t.header, " | "), strings.Repeat("---|", len(t.header)))
	for _, row := range t.rows {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(row, " | "))
	}
	fmt.Fprintf(&b, "\n%s\n", t.caption)
	return b.String()
}

// replaceTable returns page with t between the markers of an experiment.
func replaceTable(page, name string, t *table) (string, error) {
	begin, end := "<!-- measured: "+name+" -->\n", "<!-- end of "+name+" -->\n"
	before, rest, hasBegin := strings.Cut(page, begin)
	_, after, hasEnd := strings.Cut(rest, end)
	if !hasBegin || !hasEnd {
		return "", fmt.Errorf("the page lacks the lines %q and %q", begin, end)
	}
	if t.plot != "" {
		begin += fmt.Sprintf("![The figures of the following table over time](%s.svg)\n\n", name)
	}
	return before + begin + t.String() + end + after, nil
}

func writeTable(path, name string, t *table) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	page, err := replaceTable(string(old), name, t)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if t.plot != "" {
		if err := os.WriteFile(filepath.Join(filepath.Dir(path), name+".svg"), []byte(t.plot), 0o644); err != nil {
			return err
		}
	}
	return os.WriteFile(path, []byte(page), 0o644)
}

// samples holds one figure of each round.
type samples []float64

func (s *samples) add(v float64) { *s = append(*s, v) }

func (s samples) median() float64 {
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

func (s samples) percentile(p int) float64 { return slices.Sorted(slices.Values(s))[(len(s)-1)*p/100] }

func (s samples) mean() float64 {
	var sum float64
	for _, v := range s {
		sum += v
	}
	return sum / float64(len(s))
}

// ratio formats the quotient of two medians.
func ratio(a, b samples) string { return fmt.Sprintf("%.2f", a.median()/b.median()) }

// count formats a number without decimals, with commas between thousands.
func count[T int | int64 | float64](v T) string {
	s := strconv.FormatFloat(float64(v), 'f', 0, 64)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// millis formats a time that is given in milliseconds.
func millis(ms float64) string {
	switch {
	case ms >= 1000:
		return fmt.Sprintf("%.1f s", ms/1000)
	case ms >= 10:
		return fmt.Sprintf("%.0f ms", ms)
	case ms >= 2:
		return fmt.Sprintf("%.1f ms", ms)
	}
	return fmt.Sprintf("%.2f ms", ms)
}
