package output

import (
	"strings"
	"testing"
)

func TestFitTable(t *testing.T) {
	t.Parallel()
	rows := [][]string{{"a-long-accessor", "日本語の長い名前です", "x\n\x1b[2J"}}
	for width, want := range map[int]string{
		0:  `a-long-accessor  日本語の長い名前です  x\n\x1b[2J`,
		49: `a-long-accessor  日本語の長い名前です  x\n\x1b[2J`,
		41: `a-long-accessor  日本語の長…   x\n\x1b[2J`,
		40: `a-long-accessor  日本語の長い名前です`,
		1:  `a-long-accessor`,
	} {
		if got := FitTable(width, []string{"A", "B", "C"}, rows)[1].Text; got != want {
			t.Errorf("width %d: got %q, want %q", width, got, want)
		}
	}
}

func TestLinesAreStyledOnlyWithColor(t *testing.T) {
	t.Parallel()
	for color, want := range map[bool]string{false: "a\\r\n", true: "\x1b[31ma\\r\x1b[0m\n"} {
		var got strings.Builder
		p := &Printer{out: &got, color: color}
		if err := p.Lines(Line{"a\r", Red}); err != nil || got.String() != want {
			t.Errorf("color %t: got %q, %v, want %q", color, &got, err, want)
		}
	}
}
