package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/prometheus/procfs"

	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
)

// usageInterval is the time between two samples of the processor times. The time that a node has used
// since the last sample before its end counts as that of other processes.
const usageInterval = 2 * time.Second

// saturatedShare is the idle share below which the machine counts as saturated.
const saturatedShare = 0.05

// processorMeter remembers the processor times of its last sample, in seconds.
type processorMeter struct {
	processes   map[int]float64
	total, idle float64
}

// recordUsage records the processor times until ctx ends. It records nothing without Linux's /proc.
func recordUsage(ctx context.Context, t target.Target, clock target.Clock, w *history.Writer) {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return
	}
	m := processorMeter{processes: map[int]float64{}}
	if _, err := m.sample(fs, t.ProcessIDs()); err != nil {
		return
	}
	for wait(ctx, usageInterval); ctx.Err() == nil; wait(ctx, usageInterval) {
		if u, err := m.sample(fs, t.ProcessIDs()); err == nil {
			u.At = clock.Now()
			w.Usage(u)
		}
	}
}

// sample returns the processor times since the last call.
func (m *processorMeter) sample(fs procfs.FS, nodes []int) (history.Usage, error) {
	stat, err := fs.Stat()
	if err != nil {
		return history.Usage{}, err
	}
	c := stat.CPUTotal
	idle := c.Idle + c.Iowait
	total := idle + c.User + c.Nice + c.System + c.IRQ + c.SoftIRQ + c.Steal
	u := history.Usage{Total: total - m.total, Idle: idle - m.idle, Load: m.usedBy(fs, os.Getpid())}
	m.total, m.idle = total, idle
	for _, pid := range nodes {
		u.Nodes += m.usedBy(fs, pid)
	}
	return u, nil
}

// usedBy returns the time that a process has used since the last call, or 0 if it has ended.
func (m *processorMeter) usedBy(fs procfs.FS, pid int) float64 {
	p, err := fs.Proc(pid)
	if err != nil {
		return 0
	}
	stat, err := p.Stat()
	if err != nil {
		return 0
	}
	used := max(0, stat.CPUTime()-m.processes[pid])
	m.processes[pid] = stat.CPUTime()
	return used
}

// processorFigures prints who has used the processors, and how often they were saturated.
func processorFigures(out io.Writer, samples []history.Usage) {
	var sum history.Usage
	saturated := 0
	for _, u := range samples {
		sum.Total += u.Total
		sum.Idle += u.Idle
		sum.Nodes += u.Nodes
		sum.Load += u.Load
		if u.Idle < saturatedShare*u.Total {
			saturated++
		}
	}
	if sum.Total == 0 {
		return
	}
	part := func(seconds float64) string { return fmt.Sprintf("%.0f s (%.0f %%)", seconds, 100*seconds/sum.Total) }
	fmt.Fprintf(out, "processors  nodes %s, load %s, other processes %s, idle %s\n",
		part(sum.Nodes), part(sum.Load), part(sum.Total-sum.Idle-sum.Nodes-sum.Load), part(sum.Idle))
	fmt.Fprintf(out, "            saturated (under %.0f %% idle) in %d of %d samples\n",
		100*saturatedShare, saturated, len(samples))
}
