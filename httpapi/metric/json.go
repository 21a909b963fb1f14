package metric

import (
	"time"

	dto "github.com/prometheus/client_model/go"
)

// Summary holds all metrics in the JSON format of Vault's sys/metrics.
type Summary struct {
	Timestamp                         string
	Gauges, Points, Counters, Samples []Entry
}

// Entry is one metric with its labels.
type Entry struct {
	Name   string
	Labels map[string]string
	Value  *float64 `json:",omitempty"` // of a gauge
	Count  *uint64  `json:",omitempty"` // of a counter or sample
	Sum    *float64 `json:",omitempty"` // of a sample
	Mean   *float64 `json:",omitempty"` // of a sample
}

// Summary reads all metrics.
func (r *Registry) Summary(now time.Time) (*Summary, error) {
	all, err := r.prometheus.Gather()
	if err != nil {
		return nil, err
	}
	s := &Summary{
		Timestamp: now.UTC().Format("2006-01-02 15:04:05 -0700 MST"), Gauges: []Entry{}, Points: []Entry{},
		Counters: []Entry{}, Samples: []Entry{},
	}
	for _, f := range all {
		for _, m := range f.GetMetric() {
			s.add(f, m)
		}
	}
	return s, nil
}

func (s *Summary) add(f *dto.MetricFamily, m *dto.Metric) {
	e := Entry{Name: f.GetName(), Labels: map[string]string{}}
	for _, l := range m.GetLabel() {
		e.Labels[l.GetName()] = l.GetValue()
	}
	sample := func(n uint64, sum float64) {
		mean := 0.0
		if n > 0 {
			mean = sum / float64(n)
		}
		e.Count, e.Sum, e.Mean = &n, &sum, &mean
		s.Samples = append(s.Samples, e)
	}
	switch {
	case m.Gauge != nil:
		e.Value = m.Gauge.Value
		s.Gauges = append(s.Gauges, e)
	case m.Counter != nil:
		n := uint64(m.Counter.GetValue())
		e.Count = &n
		s.Counters = append(s.Counters, e)
	case m.Histogram != nil:
		sample(m.Histogram.GetSampleCount(), m.Histogram.GetSampleSum())
	case m.Summary != nil:
		sample(m.Summary.GetSampleCount(), m.Summary.GetSampleSum())
	}
}
