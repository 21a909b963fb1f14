package metric

import (
	"math"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	dto "github.com/prometheus/client_model/go"
)

const (
	// Each doubling of the microseconds has 1<<stepBits buckets, so a quantile is too high by at most an eighth.
	stepBits       = 3
	latencyBuckets = 26 << stepBits // up to four minutes
	// The quantiles cover at least quantileWindow, and begin at an earlier scrape.
	quantileWindow = 30 * time.Second
)

// Latency is a summary in milliseconds, as Vault has them. The summaries of the Prometheus library take a lock
// for each request. The zero value is ready to use.
type Latency struct {
	micros  atomic.Uint64
	buckets [latencyBuckets]atomic.Uint64

	mu           sync.Mutex
	older, newer [latencyBuckets]uint64 // the buckets at two earlier scrapes
	newerAt      time.Time
}

// Observe records one duration.
func (l *Latency) Observe(took time.Duration) {
	micros := uint64(max(0, took.Microseconds()))
	shift := max(0, bits.Len64(micros)-1-stepBits)
	l.buckets[min(shift<<stepBits+int(micros>>shift), latencyBuckets-1)].Add(1)
	l.micros.Add(micros)
}

// upperBound returns the end of a bucket in milliseconds.
func upperBound(bucket int) float64 {
	shift := max(0, bucket>>stepBits-1)
	return float64((bucket-shift<<stepBits+1)<<shift) / 1000
}

// family returns the summary. Its quantiles are NaN if the window has no request, as in Vault.
func (l *Latency) family(name, help string, now time.Time) *dto.MetricFamily {
	l.mu.Lock()
	defer l.mu.Unlock()
	var present [latencyBuckets]uint64
	for i := range present {
		present[i] = l.buckets[i].Load()
	}
	if now.Sub(l.newerAt) >= quantileWindow {
		l.older, l.newer, l.newerAt = l.newer, present, now
	}
	var count, recent uint64
	for i, n := range present {
		count, recent = count+n, recent+n-l.older[i]
	}
	summary := &dto.Summary{SampleCount: &count, SampleSum: new(float64(l.micros.Load()) / 1000)}
	for _, q := range []float64{.5, .9, .99} {
		value, seen := math.NaN(), uint64(0)
		for i := 0; float64(seen) < q*float64(recent); i++ {
			value, seen = upperBound(i), seen+present[i]-l.older[i]
		}
		summary.Quantile = append(summary.Quantile, &dto.Quantile{Quantile: &q, Value: &value})
	}
	return &dto.MetricFamily{
		Name: &name, Help: &help, Type: dto.MetricType_SUMMARY.Enum(), Metric: []*dto.Metric{{Summary: summary}},
	}
}
