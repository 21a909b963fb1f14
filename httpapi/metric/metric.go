// Package metric holds the Prometheus metrics of a node.
//
// Contract: observing a request costs a few atomic additions, without a lock or an allocation. All
// other metrics are read when they are scraped. Metric names and labels are a public interface and
// do not change.
package metric

import (
	"bytes"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"github.com/tokengrove/grove/httpapi/history"
	"github.com/tokengrove/grove/internal/phase"
)

// Metric is the value of a gauge or counter, which is read at each scrape.
type Metric struct {
	ID         ID
	LabelValue string // if the definition has a label
	Value      float64
}

// Registry holds the metrics of a node. It is safe for concurrent use.
type Registry struct {
	// Requests counts the requests of all RouteTimers for the charts.
	Requests history.Meter
	// LoginLatency has the logins, and RequestLatency all other requests that do not wait for their client.
	LoginLatency, RequestLatency Latency

	prometheus *prometheus.Registry
	requests   *prometheus.HistogramVec
	phases     [phase.Count]prometheus.Observer
}

// New makes a Registry. Each scrape calls read, which yields the metrics of the node.
func New(read func(yield func(Metric))) *Registry {
	requests := &definitions[RequestDuration]
	r := &Registry{prometheus: prometheus.NewRegistry(), requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: requests.Name, Help: requests.Help,
		Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 10},
	}, requests.Labels)}
	r.prometheus.MustRegister(r.requests, r.newPhases(), collector(read), collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// newPhases returns the histogram of the phases. Its series exist from the start, so the first slow request
// already has a rate.
func (r *Registry) newPhases() prometheus.Collector {
	d := &definitions[RequestPhase]
	all := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: d.Name, Help: d.Help, Buckets: []float64{.0025, .01, .025, .1, .25, 1, 2.5, 10},
	}, d.Labels)
	for kind := range r.phases {
		r.phases[kind] = all.WithLabelValues(phase.Kind(kind).String())
	}
	return all
}

// ObservePhases records the phases of an answered request. It omits the short ones, which most requests have.
func (r *Registry) ObservePhases(spent [phase.Count]time.Duration) {
	for kind, took := range spent {
		if took >= phase.Resolution {
			r.phases[kind].Observe(took.Seconds())
		}
	}
}

// NewWithoutRuntime makes a Registry with only the metrics that read yields, and no RouteTimer.
func NewWithoutRuntime(read func(yield func(Metric))) *Registry {
	r := &Registry{prometheus: prometheus.NewRegistry()}
	r.prometheus.MustRegister(collector(read))
	return r
}

// collector turns the read function of New into a prometheus.Collector.
type collector func(yield func(Metric))

// Describe implements prometheus.Collector. It sends nothing, which makes the collector unchecked:
// the set of metrics is known only when they are read.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (read collector) Collect(to chan<- prometheus.Metric) {
	read(func(f Metric) {
		d, kind := &definitions[f.ID], prometheus.GaugeValue
		if d.Type == Counter {
			kind = prometheus.CounterValue
		}
		values := []string{f.LabelValue}[:len(d.Labels)]
		to <- prometheus.MustNewConstMetric(prometheus.NewDesc(d.Name, d.Help, d.Labels, nil), kind, f.Value, values...)
	})
}

// countedCodes are the HTTP statuses with a series of their own, the most frequent first. All
// others share the series "other", because a client can choose the status of sys/health and could
// otherwise create series without limit.
var countedCodes = [...]int{200, 204, 403, 401, 400, 404, 503, 429, 500, 202, 405, 409, 410, 413, 415, 422, 501}

// RouteTimer measures the requests of the routes that share its name.
type RouteTimer struct {
	registry  *Registry
	name      string
	observers [len(countedCodes) + 1]atomic.Pointer[prometheus.Observer]
}

// RouteTimer returns a timer for a route name. Timers with the same name share their series.
func (r *Registry) RouteTimer(name string) *RouteTimer { return &RouteTimer{registry: r, name: name} }

// Observe records an answered request.
func (f *RouteTimer) Observe(status int, took time.Duration) {
	f.registry.Requests.Observe(status, took)
	f.observe(status, took)
}

// ObserveWait records a request that lasts as long as its client wants, such as a stream. Its
// duration says nothing about the node, so the charts of latency omit it.
func (f *RouteTimer) ObserveWait(status int, took time.Duration) {
	f.registry.Requests.ObserveUntimed(status)
	f.observe(status, took)
}

func (f *RouteTimer) observe(status int, took time.Duration) {
	i := slices.Index(countedCodes[:], status)
	if i < 0 {
		i = len(countedCodes)
	}
	o := f.observers[i].Load()
	if o == nil {
		code := "other"
		if i < len(countedCodes) {
			code = strconv.Itoa(status)
		}
		made := f.registry.requests.WithLabelValues(f.name, code)
		o = &made
		f.observers[i].Store(o)
	}
	(*o).Observe(took.Seconds())
}

// RequestCounts returns the number of answered requests, and those of them with a 4xx and a 5xx
// status of countedCodes.
func (r *Registry) RequestCounts() (all, refused, failed uint64) {
	series := make(chan prometheus.Metric)
	go func() {
		defer close(series)
		r.requests.Collect(series)
	}()
	for s := range series {
		var m dto.Metric
		if s.Write(&m) != nil {
			continue
		}
		n := m.GetHistogram().GetSampleCount()
		all += n
		switch code := m.GetLabel()[0].GetValue(); code[0] { // labels are sorted by name
		case '4':
			refused += n
		case '5':
			failed += n
		}
	}
	return all, refused, failed
}

// TextType is the content type of Text.
var TextType = string(expfmt.NewFormat(expfmt.TypeTextPlain))

// Text returns all metrics in the text format of Prometheus, and repeats some under the names of Vault.
func (r *Registry) Text() ([]byte, error) {
	all, err := r.prometheus.Gather()
	if err != nil {
		return nil, err
	}
	all = append(all, underVaultNames(all)...)
	if now := time.Now(); r.requests != nil {
		all = append(all,
			r.RequestLatency.family("vault_core_handle_request", "Milliseconds that requests took, without logins.", now),
			r.LoginLatency.family("vault_core_handle_login_request", "Milliseconds that logins took.", now))
	}
	var b bytes.Buffer
	for _, f := range all {
		if _, err := expfmt.MetricFamilyToText(&b, f); err != nil {
			return nil, err
		}
	}
	return b.Bytes(), nil
}
