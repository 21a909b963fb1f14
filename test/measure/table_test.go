package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReplaceTableKeepsTheRestOfThePage(t *testing.T) {
	page := "a\n<!-- measured: x -->\nold\n<!-- end of x -->\nb\n"
	got, err := replaceTable(page, "x", &table{header: []string{"h", "i"}, rows: [][]string{{"1", "2"}}, caption: "C."})
	want := "a\n<!-- measured: x -->\n| h | i |\n|---|---|\n| 1 | 2 |\n\nC.\n<!-- end of x -->\nb\n"
	if err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	if _, err := replaceTable(page, "y", &table{}); err == nil {
		t.Error("a page without the markers was accepted")
	}
}

func TestEveryExperimentHasItsMarkers(t *testing.T) {
	for _, e := range experiments {
		if e.page == "" {
			continue
		}
		page, err := os.ReadFile(filepath.Join("../..", e.page))
		if err == nil {
			_, err = replaceTable(string(page), e.name, &table{})
		}
		if err != nil {
			t.Errorf("%s: %v", e.page, err)
		}
	}
}

func TestFormats(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{count(999), "999"}, {count(1234567.4), "1,234,567"}, {count(-123), "-123"},
		{millis(0.561), "0.56 ms"}, {millis(37.2), "37 ms"}, {millis(1500), "1.5 s"},
		{ratio(samples{9, 1, 2}, samples{3, 5}), "0.50"},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}
