package metric

import (
	"strings"
	"sync"
	"testing"
	"time"
)

// TestCounting checks that concurrent observations are all counted, and that statuses chosen by a
// client share one series.
func TestCounting(t *testing.T) {
	t.Parallel()
	r := New(func(yield func(Metric)) {
		yield(Metric{ID: AuditFailures, LabelValue: `a"b`, Value: 5})
	})
	f, same := r.RouteTimer("a"), r.RouteTimer("a")
	var wait sync.WaitGroup
	for range 8 {
		wait.Go(func() {
			for range 1000 {
				f.Observe(200, 2*time.Millisecond)
				same.Observe(503, time.Minute)
			}
		})
	}
	wait.Wait()
	for status := 600; status < 700; status++ {
		f.Observe(status, 0)
	}
	b, err := r.Text()
	if err != nil {
		t.Fatal(err)
	}
	const of = `grove_http_request_duration_seconds`
	for _, line := range []string{
		of + `_bucket{code="200",route="a",le="0.001"} 0`, of + `_bucket{code="200",route="a",le="0.0025"} 8000`, of + `_count{code="200",route="a"} 8000`,
		of + `_bucket{code="503",route="a",le="10"} 0`, of + `_count{code="503",route="a"} 8000`, of + `_count{code="other",route="a"} 100`,
		`grove_audit_failures_total{device="a\"b"} 5`, "# TYPE grove_audit_failures_total counter",
	} {
		if !strings.Contains(string(b), line+"\n") {
			t.Errorf("missing: %s", line)
		}
	}
	if strings.Contains(string(b), `code="650"`) {
		t.Error("status 650 has a series of its own, want it counted as other")
	}
	s, err := r.Summary(time.Unix(0, 0))
	if err != nil || len(s.Counters) == 0 || len(s.Samples) < 3 || s.Timestamp != "1970-01-01 00:00:00 +0000 UTC" {
		t.Errorf("summary: %+v, %v", s, err)
	}
}
