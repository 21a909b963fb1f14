package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/chaos/check"
	"github.com/tokengrove/grove/test/chaos/compose"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/load"
	"github.com/tokengrove/grove/test/chaos/process"
	"github.com/tokengrove/grove/test/chaos/target"
	"github.com/tokengrove/grove/test/grovetest"
)

// kind creates a target that keeps its files in dir. skew is its history.Header.Skew.
type kind struct {
	make func(o options, dir string) (target.Target, error)
	skew time.Duration
}

// targets maps the values of -target to their kinds.
var targets = map[string]*kind{
	"process": {make: func(o options, dir string) (target.Target, error) {
		bin, err := binary(o, dir)
		if err != nil {
			return nil, err
		}
		return process.New(bin, dir, o.serverEnv)
	}, skew: time.Second},
	"compose": {make: newCompose, skew: compose.Skew},
}

func targetNames() string { return strings.Join(slices.Sorted(maps.Keys(targets)), ", ") }

// binary returns the path of the server. It builds the server into dir unless the options name a
// binary.
func binary(o options, dir string) (string, error) {
	if o.binary != "" {
		return o.binary, nil
	}
	return grovetest.Build(dir)
}

// settle is the duration of the load after all faults are healed.
const settle = 2 * time.Second

// searchBudget is the time limit of porcupine for a whole run.
const searchBudget = 5 * time.Minute

// record runs load and faults on a new cluster and returns the history.
func record(ctx context.Context, o options, dir string, out io.Writer) (h *history.History, err error) {
	t, err := targets[o.target].make(o, dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, t.Stop()) }()
	fmt.Fprintf(out, "chaos: target %s, %s, seed %d, %d clients\n", o.target, o.duration, o.seed, o.clients)
	root, err := t.Start(ctx)
	if err != nil {
		return nil, fmt.Errorf("starting the cluster: %w", err)
	}
	head := history.Header{
		Target: o.target, Seed: o.seed, Duration: o.duration, Skew: max(o.skew, targets[o.target].skew),
		StaleAge: target.StaleAge, Spells: o.hasSpells(), Layout: o.compose.layout(),
	}
	for _, n := range t.Nodes() {
		head.Nodes = append(head.Nodes, n.Name)
	}
	w, err := history.Make(filepath.Join(dir, "history.zst"), head)
	if err != nil {
		return nil, err
	}
	var a *history.Audit
	a, err = disturb(ctx, o, t, root, w, out)
	h, failure := w.Close(a)
	return h, errors.Join(err, failure)
}

// disturb runs the load and the faults concurrently, heals all faults, and audits the cluster.
func disturb(
	ctx context.Context, o options, t target.Target, root string, w *history.Writer, out io.Writer,
) (*history.Audit, error) {
	clock := target.NewClock()
	var plugin target.Plugin
	if !o.withoutPlugin {
		plugin = t.Plugin()
	}
	l, err := load.New(ctx, load.Config{
		Nodes: t.Nodes(), Host: t.Host(), Root: root, Clients: o.clients, Rate: o.rate, Probes: o.hasSpells() || o.compose.regions,
		RestoreInterval: o.restoreInterval, Moments: o.moments, Seed: o.seed, Clock: clock, Writer: w,
		Trail: t.AuditTrail(), Plugin: plugin, Deadlines: o.target == "compose",
	})
	if err != nil {
		return nil, err
	}
	defer l.Close()
	loading, stopLoad := context.WithCancel(ctx)
	defer stopLoad()
	var running sync.WaitGroup
	running.Go(func() { l.Run(loading) })
	running.Go(func() { progress(loading, l, clock, out, o.quiet) })
	running.Go(func() { recordUsage(loading, t, clock, w) })
	breaking, stopBreaking := context.WithTimeout(ctx, o.duration)
	defer stopBreaking()
	log := target.NewLog(clock, w)
	idle := &idlePhases{load: l, every: o.idleEvery}
	failure := t.Disturb(breaking, o.seed, log, func() { idle.beforeFault(breaking) })
	idle.ending.Wait()
	if failure == nil {
		failure = t.Heal(ctx)
	}
	log.Close()
	wait(ctx, settle)
	stopLoad()
	running.Wait()
	if failure != nil {
		return nil, failure
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return l.Audit(ctx)
}

// progress prints a line every ten seconds.
func progress(ctx context.Context, l *load.Load, clock target.Clock, out io.Writer, quiet bool) {
	tick := time.NewTicker(10 * time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if p := l.Progress(); !quiet {
			fmt.Fprintf(out, "%6.0f s  %8d operations, %d without an answer or refused with 503\n",
				clock.Now().Seconds(), p.Operations, p.Failed)
		}
	}
}

// wait waits for d, or until ctx ends.
func wait(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// folder returns the folder for the files of a run, and a function that removes it after a
// successful run.
func folder(o options) (dir string, remove func(), err error) {
	if o.out != "" {
		return o.out, func() {}, os.MkdirAll(o.out, 0o700)
	}
	dir, err = os.MkdirTemp("", "grove-chaos")
	return dir, func() { os.RemoveAll(dir) }, err
}

// chaos runs once and prints the verdict.
func chaos(ctx context.Context, o options, out io.Writer) (bool, error) {
	dir, remove, err := folder(o)
	if err != nil {
		return false, err
	}
	h, err := record(ctx, o, dir, out)
	if err != nil {
		return false, fmt.Errorf("%w\nhistory and logs: %s\nrepeat with:  %s", err, dir, command(o))
	}
	r := verdict(o, h)
	report(out, h, r)
	if len(r.Violations) > 0 {
		fmt.Fprintf(out, "history and logs: %s\nrepeat with:  %s\n", dir, command(o))
		return false, nil
	}
	remove()
	return true, nil
}

// command returns the command line that repeats the faults of a run. The timing of the clients
// differs between runs.
func command(o options) string {
	return fmt.Sprintf("go run ./test/chaos -target=%s -duration=%s -seed=%d -clients=%d -rate=%d "+
		"-restore-interval=%s -idle-every=%d -moments=%d%s",
		o.target, o.duration, o.seed, o.clients, o.rate, o.restoreInterval, o.idleEvery, o.moments,
		o.compose.arguments(o.target))
}

// judge checks a recorded history.
func judge(o options, out io.Writer) (bool, error) {
	h, err := history.Read(o.judge.file)
	if err != nil {
		if h == nil || len(h.Operations) == 0 {
			return false, err
		}
		fmt.Fprintf(out, "the history is cut off: %v\n", err)
	}
	r := verdict(o, h)
	report(out, h, r)
	return len(r.Violations) == 0, nil
}

// verdict runs all checkers and removes the violations of ignored promises.
func verdict(o options, h *history.History) *check.Report {
	r := check.Run(h, check.FromEvents(h.Events, len(h.Header.Nodes)), searchBudget)
	r.Violations = slices.DeleteFunc(r.Violations, o.judge.ignores)
	return r
}

// ignores reports whether v is about a promise that is not checked.
func (o judgeOptions) ignores(v check.Violation) bool {
	return slices.Contains(strings.Split(o.without, ","), v.Promise)
}
