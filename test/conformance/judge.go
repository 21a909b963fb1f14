package main

import (
	_ "embed"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
)

//go:embed differs.txt
var differs string

//go:embed needs_root.txt
var needsRoot string

// parseList returns the patterns of a list in the form of needs_root.txt.
func parseList(list string) (patterns []string) {
	for line := range strings.Lines(list) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			patterns = append(patterns, line)
		}
	}
	return patterns
}

// judge prints each case that has failed or is listed, and the totals. It returns an error unless exactly the
// listed cases have failed.
func judge(w io.Writer, results []result, listed []string) error {
	var passed, excused, wrong int
	for _, r := range results {
		isListed := slices.ContainsFunc(listed, func(pattern string) bool {
			matches, _ := path.Match(pattern, r.ID) // a malformed pattern excuses nothing
			return matches
		})
		switch {
		case r.Pass && isListed:
			wrong++
			fmt.Fprintf(w, "PASS %s: remove it from differs.txt or needs_root.txt\n", r.ID)
		case r.Pass:
			passed++
		case isListed:
			excused++
			fmt.Fprintf(w, "SKIP %s\n", r.ID)
		default:
			wrong++
			fmt.Fprintf(w, "FAIL %s: %s\n", r.ID, strings.Join(r.Failures, "; "))
		}
	}
	fmt.Fprintf(w, "%d passed, %d failed, %d skipped\n", passed, wrong, excused)
	if wrong > 0 {
		return fmt.Errorf("%d cases have an unexpected result", wrong)
	}
	return nil
}
