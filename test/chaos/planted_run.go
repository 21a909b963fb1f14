package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/chaos/check"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/grovetest"
)

// tries are the durations of the successive runs that look for a planted bug.
var tries = []time.Duration{12 * time.Second, 30 * time.Second, 60 * time.Second}

// found is the result for one planted bug.
type found struct {
	bug
	report     *check.Report
	promise    string // the broken promise that was reported
	violations int
	operations uint64        // operations until the first violation was proven
	after      time.Duration // time until the first violation was proven
	faults     int
	failure    error
}

// check refuses a selection with an unknown name, which would pass without running anything.
func (o *plantedOptions) check() error {
	var names []string
	for _, b := range bugs {
		names = append(names, b.name)
	}
	if o.only != "" && (!o.run || len(list(o.only)) == 0) {
		return errors.New("-only needs -planted and the names of bugs")
	}
	for _, name := range list(o.only) {
		if !slices.Contains(names, name) {
			return fmt.Errorf("-only: no planted bug %q; want some of %s", name, strings.Join(names, ", "))
		}
	}
	return nil
}

// plant runs every planted bug and prints a table. It returns false if a bug was not found.
func plant(ctx context.Context, o options, out io.Writer) (bool, error) {
	dir, remove, err := folder(o)
	if err != nil {
		return false, err
	}
	// Idle phases would take most of a short try.
	o.target, o.quiet, o.idleEvery = "process", true, 0
	good := true
	fmt.Fprintln(out, "| planted bug | found by | violations | operations until proven | seconds | faults |")
	fmt.Fprintln(out, "|---|---|---|---|---|---|")
	for _, b := range bugs {
		if o.planted.only != "" && !slices.Contains(list(o.planted.only), b.name) {
			continue
		}
		f, err := b.hunt(ctx, o, filepath.Join(dir, b.name))
		if err != nil {
			return false, err
		}
		if f.promise == "" {
			good = false
			fmt.Fprintf(out, "| %s: %s | **NOT FOUND** (%v) | | | | |\n", b.name, b.what, f.failure)
			continue
		}
		fmt.Fprintf(out, "| %s: %s | %s | %d | %d | %.1f | %d |\n", b.name, b.what, f.promise, f.violations, f.operations, f.after.Seconds(), f.faults)
	}
	if good {
		remove()
	}
	return good, nil
}

// hunt builds the server with the bug and repeats runs until the bug is found or all tries are
// used.
func (b bug) hunt(ctx context.Context, o options, dir string) (found, error) {
	f := found{bug: b}
	bin, err := b.build(dir)
	if err != nil {
		return f, err
	}
	defer os.Remove(bin)
	for i, d := range tries {
		run := filepath.Join(dir, fmt.Sprint(i+1))
		if err := os.MkdirAll(run, 0o700); err != nil {
			return f, err
		}
		try := o
		try.binary, try.duration, try.seed = bin, d, o.seed+uint64(i)
		try.restoreInterval = min(o.restoreInterval, d)
		if i > 0 {
			// Some bugs need a write in flight when the leader fails, which is rare at a low rate.
			try.rate *= 5
		}
		h, err := record(ctx, try, run, io.Discard)
		f.failure = err // the checkers must find the bug even if a server stops itself
		if ctx.Err() != nil {
			return f, ctx.Err()
		}
		if h != nil && f.judge(h) {
			return f, nil
		}
	}
	return f, nil
}

// build compiles the server with the bug into dir and returns its path.
func (b bug) build(dir string) (string, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	changed, err := overlay(dir, b.edits)
	if err != nil {
		return "", fmt.Errorf("%s: %w", b.name, err)
	}
	return grovetest.Build(dir, "-overlay", changed)
}

// judge searches the history for a violation that the bug can cause, and records when it was
// proven.
func (f *found) judge(h *history.History) bool {
	f.report = check.Run(h, check.FromEvents(h.Events, len(h.Header.Nodes)), 30*time.Second)
	returns := map[uint64]time.Duration{}
	for i := range h.Operations {
		returns[h.Operations[i].Number] = h.Operations[i].Return
	}
	var broken []string
	first := lastReturn(h)
	for _, v := range f.report.Violations {
		if !slices.Contains(f.promises, v.Promise) {
			continue
		}
		f.violations++
		broken = append(broken, v.Promise)
		proven := time.Duration(0)
		for _, n := range v.Operations {
			proven = max(proven, returns[n])
		}
		if len(v.Operations) == 0 && h.Audit != nil {
			proven = h.Audit.At
		}
		first = min(first, proven)
	}
	f.countUntil(h, first)
	slices.Sort(broken)
	f.promise = strings.Join(slices.Compact(broken), ", ")
	return len(broken) > 0
}

// countUntil adds one try's operations, faults and time, up to end, to the totals.
func (f *found) countUntil(h *history.History, end time.Duration) {
	for i := range h.Operations {
		if h.Operations[i].Return <= end {
			f.operations++
		}
	}
	f.after += end
	for _, e := range h.Events {
		if e.From <= end {
			f.faults++
		}
	}
}
