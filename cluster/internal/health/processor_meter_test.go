package health

import (
	"testing"
	"time"
)

func TestProcessorMeterNeedsTwoBadPeriods(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	totals := processorTotals{at: time.Now().Add(time.Hour)} // only the test ends periods
	m := ProcessorMeter{last: totals}
	for i, period := range []struct {
		waits        uint64
		waited, used time.Duration
		want         Processors
	}{
		{10, 10 * ms, 2000 * ms, Processors{1, 2}},
		{10, 900 * ms, 250 * ms, Processors{ms, 2}},
		{10, 500 * ms, 125 * ms, Processors{50 * ms, 0.25}},
		{0, 0, 0, Processors{1, 0.125}},
	} {
		totals.at = totals.at.Add(time.Second)
		totals.waits += period.waits
		totals.waited += period.waited
		totals.used += period.used
		if m.endPeriod(totals); m.Read() != period.want {
			t.Errorf("after period %d: got %v, want %v", i, m.Read(), period.want)
		}
	}
}

func TestProcessorMeterReadsTheProcess(t *testing.T) {
	t.Parallel()
	for range 1000 { // the runtime times only some of the waits
		done := make(chan struct{})
		go close(done)
		<-done
	}
	var m ProcessorMeter
	if m.Read(); m.last.waits == 0 || m.last.waited < 0 || m.last.used <= 0 {
		t.Errorf("got %+v, want some waits and some processor time", m.last)
	}
}
