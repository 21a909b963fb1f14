package main

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"testing"
)

var update = flag.Bool("update", false, "renew the comparison in the manual")

func TestComparisonRepeatsThePresentTables(t *testing.T) {
	const docs, page = "../../docs", "performance.md"
	read := func(dir, name string) []byte {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	dir := t.TempDir()
	if *update {
		dir = docs
	} else if err := os.WriteFile(filepath.Join(dir, page), read(docs, page), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := updateComparison(filepath.Join(dir, page)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{page, comparisonName + ".svg"} {
		if !bytes.Equal(read(dir, name), read(docs, name)) {
			t.Errorf("docs/%s is outdated: run go test ./test/measure -run Comparison -update", name)
		}
	}
}

func TestCellIsFoundBySectionRowAndColumn(t *testing.T) {
	const page = "\n## A\n| | 3 nodes, TLS | 3 nodes |\n|---|---|---|\n| get | 1,000 (9–11) | 0.6, p99 5 ms |\n\n## B\n| put | 1 | 2 |\n"
	for c, want := range map[cell]string{{"get", "3 nodes |"}: "0.6", {"get", "3 nodes, TLS"}: "1,000", {"put", "3 nodes |"}: ""} {
		if got, err := c.read(page, "A"); got != want || (err != nil) != (want == "") {
			t.Errorf("%v: got %q and %v, want %q", c, got, err, want)
		}
	}
}
