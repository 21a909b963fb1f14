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
	"sync"
	"time"

	"github.com/tokengrove/grove/test/chaos/check"
	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/internal/planted"
)

// tries are the durations of the successive runs that look for a planted bug.
var tries = []time.Duration{12 * time.Second, 30 * time.Second, 60 * time.Second}

// spellTry is the duration of a try in containers.
const spellTry = 30 * time.Second

// sickLeaderSeed returns the first seed from o.seed on whose first spell hits the leader.
func sickLeaderSeed(o options) uint64 {
	spells := fault.Spells{Length: o.compose.spell, Sicknesses: list(o.compose.sicknesses)}
	for seed := o.seed; ; seed++ {
		s := fault.New(seed, o.compose.nodes, o.compose.kinds()...).WithSpells(spells)
		s.Next() // the warm-up
		if s.Next().Spell.Leader {
			return seed
		}
	}
}

// found is the result for one planted bug.
type found struct {
	bug
	try        int    // number of the last try, from 1
	promise    string // the broken promise that was reported
	violations int
	operations uint64        // operations until the first violation was proven
	after      time.Duration // time until the first violation was proven
	faults     int
	failure    error
}

// check refuses a selection with an unknown name, which would pass without running anything.
func (o *plantedOptions) check(bugs []bug) error {
	var names []string
	for _, b := range bugs {
		names = append(names, b.name)
	}
	if o.only != "" && (!o.run || len(list(o.only)) == 0) {
		return errors.New("-only needs -planted and the names of bugs")
	}
	if o.parallel < 1 {
		return fmt.Errorf("-parallel=%d: want 1 or more", o.parallel)
	}
	for _, name := range list(o.only) {
		if !slices.Contains(names, name) {
			return fmt.Errorf("-only: no planted bug %q; want some of %s", name, strings.Join(names, ", "))
		}
	}
	return nil
}

// knownBugs returns the bugs that the kind of run can find.
func (o *options) knownBugs() []bug {
	switch {
	case o.sites:
		return siteRuns()
	case o.compose.regions:
		return regionBugs
	case o.target == "compose":
		return spellBugs
	}
	return bugs
}

// selected returns the bugs to hunt.
func (o *plantedOptions) selected(bugs []bug) []bug {
	return slices.DeleteFunc(slices.Clone(bugs), func(b bug) bool {
		return o.only != "" && !slices.Contains(list(o.only), b.name)
	})
}

// plant runs the control and the planted bugs, and prints a table. It returns false if the control
// failed or a bug was not found.
func plant(ctx context.Context, o options, out io.Writer) (bool, error) {
	dir, remove, err := folder(o)
	if err != nil {
		return false, err
	}
	if o.binary, err = plantedServer(o, dir, o.knownBugs()); err != nil {
		return false, err
	}
	// Idle phases would take most of a short try.
	o.quiet, o.idleEvery = true, 0
	clean, err := runControl(ctx, o, filepath.Join(dir, "control"), out)
	if err != nil {
		return false, fmt.Errorf("control run: %w\nhistories and logs: %s", err, dir)
	}
	allFound, err := huntAll(ctx, o, dir, out)
	if err != nil {
		return false, err
	}
	if !clean {
		fmt.Fprintln(out, "\nThe control has FAILED, so a finding may have another cause than its bug.")
	}
	if !clean || !allFound {
		fmt.Fprintf(out, "\nserver, histories and logs: %s\n", dir)
		return false, nil
	}
	remove()
	return true, nil
}

// runControl runs the planted server without an active bug, and reports whether it keeps all
// promises. Only then is a violation in another run due to the bug of that run.
func runControl(ctx context.Context, o options, dir string, out io.Writer) (bool, error) {
	h, err := recordTry(ctx, o, "", 0, dir)
	if err != nil {
		return false, err
	}
	r := verdict(o, h)
	if len(r.Violations) > 0 {
		fmt.Fprintf(out, "control without a bug, seed %d: **BROKEN**: %s\n  %s\n\n",
			h.Header.Seed, r.Count(), r.Violations[0])
		return false, nil
	}
	fmt.Fprintf(out, "control without a bug, seed %d: every promise held in %d operations\n\n",
		h.Header.Seed, len(h.Operations))
	return true, nil
}

// huntAll hunts the selected bugs and prints a row for each as it ends. It reports whether all were
// found.
func huntAll(ctx context.Context, o options, dir string, out io.Writer) (allFound bool, err error) {
	fmt.Fprintln(out, "| planted bug | found by | try | violations | operations until proven | seconds | faults |")
	fmt.Fprintln(out, "|---|---|---|---|---|---|---|")
	var (
		hunts sync.WaitGroup
		mu    sync.Mutex // guards out and allFound
		slots = make(chan struct{}, o.planted.parallel)
	)
	allFound = true
	for _, b := range o.planted.selected(o.knownBugs()) {
		if b.runsAlone() {
			hunts.Wait()
		}
		slots <- struct{}{}
		if ctx.Err() != nil {
			break
		}
		hunts.Go(func() {
			defer func() { <-slots }()
			f := b.hunt(ctx, o, filepath.Join(dir, b.name))
			mu.Lock()
			defer mu.Unlock()
			allFound = allFound && f.promise != ""
			fmt.Fprintln(out, f.row())
		})
		if b.runsAlone() {
			hunts.Wait()
		}
	}
	hunts.Wait()
	return allFound, ctx.Err()
}

// runsAlone reports whether no other cluster may run during the hunt for b. An overloaded machine
// breaks the promise of availability without any bug.
func (b bug) runsAlone() bool { return slices.Contains(b.promises, "P10") }

func (b bug) concernsPlugin() bool {
	return slices.ContainsFunc(b.promises, func(p string) bool { return p == "once" || p == "intent" || p == "leftover" })
}

// hunt repeats runs with the bug until it is found, all tries are used, or ctx ends.
func (b bug) hunt(ctx context.Context, o options, dir string) found {
	f := found{bug: b}
	o.withoutPlugin = !b.concernsPlugin() // after a kill, a run waits minutes for the plugin's intents
	for i := range tries {
		h, err := recordTry(ctx, o, b.name, i, filepath.Join(dir, fmt.Sprint(i+1)))
		f.try, f.failure = i+1, err // the checkers must find the bug even if a server stops itself
		if ctx.Err() != nil || h != nil && f.judge(o, h) {
			break
		}
	}
	return f
}

// recordTry runs tries[i] on a new cluster in dir, with the named bug active; "" for none.
func recordTry(ctx context.Context, o options, name string, i int, dir string) (*history.History, error) {
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	o.serverEnv = []string{planted.Variable + "=" + name}
	o.duration, o.seed = tries[i], o.seed+uint64(i)
	o.restoreInterval = min(o.restoreInterval, o.duration)
	if o.compose.regions {
		o.compose = composeOptions{regions: true, faults: fault.CutRegion}
		o.duration, o.restoreInterval, o.moments = max(o.duration, spellTry), 0, 0
	} else if o.target == "compose" {
		o.compose = composeOptions{nodes: 3, faults: fault.Kill, spell: spellTry, sicknesses: fault.Sync250ms}
		o.duration, o.seed, o.restoreInterval = spellTry, sickLeaderSeed(o), 0
	} else if i > 0 {
		// Some bugs need a write in flight when the leader fails, which is rare at a low rate.
		o.rate *= 5
	}
	return record(ctx, o, dir, io.Discard)
}

// row returns the line of the table.
func (f *found) row() string {
	if f.promise == "" {
		return fmt.Sprintf("| %s: %s | **NOT FOUND** (%v) | | | | | |", f.name, f.what, f.failure)
	}
	return fmt.Sprintf("| %s: %s | %s | %d | %d | %d | %.1f | %d |",
		f.name, f.what, f.promise, f.try, f.violations, f.operations, f.after.Seconds(), f.faults)
}

// judge searches the history for a violation that the bug can cause, and records when it was
// proven.
func (f *found) judge(o options, h *history.History) bool {
	r := check.Run(h, check.FromEvents(h.Events, len(h.Header.Nodes)), 30*time.Second)
	returns := map[uint64]time.Duration{}
	for i := range h.Operations {
		returns[h.Operations[i].Number] = h.Operations[i].Return
	}
	var broken []string
	first := lastReturn(h)
	for _, v := range r.Violations {
		if !slices.Contains(f.promises, v.Promise) || o.judge.ignores(v) {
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
