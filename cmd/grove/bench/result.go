package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Result holds the measurements of one workload.
type Result struct {
	Workload    string    `json:"workload"`
	Nodes       []string  `json:"nodes"`       // addresses
	Clients     int       `json:"clients"`     // concurrent clients
	TargetRate  float64   `json:"target_rate"` // requests per second; 0: as fast as the servers respond
	Started     time.Time `json:"started"`
	Interrupted bool      `json:"interrupted"` // the load was canceled
	Figures
	Search   *SearchFigures   `json:"search,omitempty"`
	Latency  Latency          `json:"latency_ms"` // successful requests only
	Timeline Timeline         `json:"timeline"`
	Baseline *Baseline        `json:"null,omitempty"`
	Tree     *TreeFigures     `json:"tree,omitempty"`
	Failover *FailoverFigures `json:"failover,omitempty"`
}

// WriteJSON writes a result as one line of -format=json, with the figures at the top level.
func WriteJSON(w io.Writer, r Result) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(r)
}

// Figures are the counts of a load.
type Figures struct {
	Seconds       float64          `json:"seconds"` // length of the measured phase
	Count         int64            `json:"count"`   // successes
	Rate          float64          `json:"rate"`    // successes/s in that phase
	Errors        int64            `json:"errors"`
	ErrorsByClass map[string]int64 `json:"errors_by_status,omitempty"` // see failure
	FirstError    string           `json:"first_error,omitempty"`
	Unsent        int64            `json:"unsent"` // due, but no client was free
}

// Latency is a distribution in milliseconds.
type Latency struct {
	Mean float64 `json:"mean"`
	P50  float64 `json:"p50"`
	P90  float64 `json:"p90"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p99_9"`
	Max  float64 `json:"max"`

	curve []quantile
}

// quantile is a point of a distribution: the fraction part of the requests took at most ms.
type quantile struct{ part, ms float64 }

// Timeline counts responses in equal time slices from the start of the measured phase.
type Timeline struct {
	SliceSeconds float64 `json:"slice_seconds"`
	Counts       []int64 `json:"counts"`
	Errors       []int64 `json:"errors"`
}

// Baseline is the result of the same load on the baseline server.
type Baseline struct {
	Rate  float64 `json:"rate"`
	P99   float64 `json:"p99_ms"`
	Ratio float64 `json:"ratio"` // the workload's rate divided by the baseline's
}

// ErrNothingMeasured reports a load that has sent no request after its warm-up.
var ErrNothingMeasured = errors.New("no request was measured")

// invalid returns an error if the result does not allow conclusions.
func (r *Result) invalid() error {
	switch {
	case r.Interrupted && r.Figures.Count+r.Figures.Errors == 0:
		return nil // Run reports the interruption
	case r.Figures.Count == 0 && r.Figures.FirstError == "":
		return fmt.Errorf("%s: %w", r.Workload, ErrNothingMeasured)
	case r.Figures.Count == 0:
		return fmt.Errorf("%s: no request succeeded: %s", r.Workload, r.Figures.FirstError)
	case r.Failover != nil && r.Failover.Unverified > 0:
		return fmt.Errorf("failover: %d acknowledged tokens could not be verified on any node", r.Failover.Unverified)
	case r.Failover != nil:
		return r.Failover.killErr // failed requests are expected in a failover
	case r.Tree != nil && r.Tree.Unverified > 0:
		return fmt.Errorf("tree: %d lookups after the revocation got no answer", r.Tree.Unverified)
	case r.Figures.Errors > r.Figures.Count:
		return fmt.Errorf("%s: most requests failed: %s", r.Workload, r.Figures.FirstError)
	}
	return nil
}

// violation returns an error if the servers violated a guarantee.
func (r *Result) violation() error {
	switch {
	case r.Tree != nil && r.Tree.Alive > 0:
		return fmt.Errorf("tree: %d of %d lookups after the revocation succeeded", r.Tree.Alive, r.Tree.Sampled)
	case r.Failover != nil && r.Failover.Lost > 0:
		return fmt.Errorf("failover: %d of %d acknowledged tokens are lost", r.Failover.Lost, r.Failover.Acknowledged)
	}
	return nil
}

// latencyOf summarizes a histogram of microseconds.
func latencyOf(h *hdrhistogram.Histogram) Latency {
	if h.TotalCount() == 0 {
		return Latency{}
	}
	at := func(q float64) float64 { return float64(h.ValueAtQuantile(q)) / 1000 }
	l := Latency{
		Mean: h.Mean() / 1000, P50: at(50), P90: at(90), P99: at(99), P999: at(99.9), Max: float64(h.Max()) / 1000,
	}
	for _, b := range h.CumulativeDistribution() {
		l.curve = append(l.curve, quantile{b.Quantile / 100, float64(b.ValueAt) / 1000})
	}
	return l
}
