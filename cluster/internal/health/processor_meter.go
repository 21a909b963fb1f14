package health

import (
	"runtime/metrics"
	"syscall"
	"time"
)

// Processors says how much processor time this process gets.
type Processors struct {
	Wait time.Duration // the mean time for which a goroutine that could run has waited
	Used float64       // the number of processors that the process has kept busy
}

// ProcessorMeter measures Processors. The zero value is ready for use. It is not safe for concurrent use.
type ProcessorMeter struct {
	sample  [1]metrics.Sample
	last    processorTotals
	periods [2]Processors
}

// processorTotals counts from the start of the process.
type processorTotals struct {
	at           time.Time
	waits        uint64 // that the runtime has timed
	waited, used time.Duration
}

// Read returns the better figures of the last two periods, so that one pause of the process proves nothing. A
// period ends at the first call after a second. Wait is never 0.
func (m *ProcessorMeter) Read() Processors {
	if time.Since(m.last.at) >= idleInterval {
		m.endPeriod(m.readTotals())
	}
	a, b := m.periods[0], m.periods[1]
	return Processors{Wait: max(1, min(a.Wait, b.Wait)), Used: max(a.Used, b.Used)}
}

func (m *ProcessorMeter) endPeriod(t processorTotals) {
	m.periods = [2]Processors{m.periods[1], {
		Wait: (t.waited - m.last.waited) / time.Duration(max(1, t.waits-m.last.waits)),
		Used: (t.used - m.last.used).Seconds() / t.at.Sub(m.last.at).Seconds(),
	}}
	m.last = t
}

func (m *ProcessorMeter) readTotals() processorTotals {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for other arguments
	t := processorTotals{at: time.Now(), used: time.Duration(usage.Utime.Nano() + usage.Stime.Nano())}
	m.sample[0].Name = "/sched/latencies:seconds"
	metrics.Read(m.sample[:])
	waits := m.sample[0].Value.Float64Histogram()
	for i, n := range waits.Counts {
		shortest := max(0, waits.Buckets[i]) // the first bucket begins at minus infinity
		t.waits += n
		t.waited += time.Duration(n) * time.Duration(shortest*float64(time.Second))
	}
	return t
}
