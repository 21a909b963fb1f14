package metric

import (
	"math"
	"strings"
	"testing"
	"time"
)

func TestVaultSeries(t *testing.T) {
	facts := []Metric{
		{ID: Sealed}, {ID: ClusterInfo, LabelValue: "c", Value: 1}, {ID: Tokens, Value: 5}, {ID: Leases, Value: 2},
		{ID: Revocations, LabelValue: "parked", Value: 3}, {ID: Revocations, LabelValue: "pending", Value: 9},
		{ID: TokensWithoutExpiry, Value: 1}, {ID: RateQuotaRefusals, LabelValue: "q", Value: 4},
		{ID: NodeInfo, LabelValue: "n", Value: 1}, {ID: RaftTerm, Value: 2}, {ID: RaftCommitIndex, Value: 8},
		{ID: RaftAppliedIndex, Value: 7},
	}
	for name, c := range map[string]struct {
		metrics       []Metric
		lines, absent []string
	}{
		"sealed": {[]Metric{{ID: Sealed, Value: 1}}, []string{"vault_core_unsealed 0"}, []string{"vault_core_active"}},
		"follower": {
			append([]Metric{{ID: RaftLeader}}, facts...),
			[]string{
				`vault_core_unsealed{cluster="c"} 1`, `vault_core_active{cluster="c"} 0`,
				"# TYPE vault_quota_rate_limit_violation counter", `vault_quota_rate_limit_violation{name="q"} 4`,
				`vault_raft_storage_stats_term{cluster="c",peer_id="n"} 2`,
				`vault_raft_storage_stats_commit_index{cluster="c",peer_id="n"} 8`,
				`vault_raft_storage_stats_applied_index{cluster="c",peer_id="n"} 7`,
			},
			[]string{"vault_token_count", "vault_expire"},
		},
		"leader": {
			append([]Metric{{ID: RaftLeader, Value: 1}}, facts...),
			[]string{
				`vault_core_active{cluster="c"} 1`, "vault_expire_num_leases 7", "vault_expire_num_irrevocable_leases 3",
				`vault_token_count_by_ttl{cluster="c",creation_ttl="+Inf"} 1`,
			},
			[]string{"leases 9"},
		},
	} {
		text, err := NewWithoutRuntime(func(yield func(Metric)) {
			for _, m := range c.metrics {
				yield(m)
			}
		}).Text()
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range c.lines {
			if !strings.Contains(string(text), "\n"+line+"\n") {
				t.Errorf("%s: got no line %q in\n%s", name, line, text)
			}
		}
		for _, part := range c.absent {
			if strings.Contains(string(text), part) {
				t.Errorf("%s: got %q in\n%s", name, part, text)
			}
		}
	}
}

func TestVaultSeriesOfTheRuntimeAndOfRequests(t *testing.T) {
	r := New(func(func(Metric)) {})
	r.RouteTimer("a").Observe(403, 0)
	r.RouteTimer("b").Observe(403, 0)
	r.LoginLatency.Observe(3 * time.Millisecond)
	text, err := r.Text()
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		`vault_core_response_status_code{code="403",type="4xx"} 2`, "vault_core_handle_login_request_sum 3",
		"vault_core_handle_request_count 0",
	}
	for _, v := range VaultNames() {
		if strings.HasPrefix(v.Sources[0], "go_") {
			want = append(want, v.Name+" ")
		}
	}
	for _, start := range want {
		if !strings.Contains(string(text), "\n"+start) {
			t.Errorf("got no line that starts with %q", start)
		}
	}
}

func TestQuantilesAreCloseAndRecent(t *testing.T) {
	now := time.Now()
	quantile := func(l *Latency, i int) float64 { return l.family("", "", now).Metric[0].Summary.Quantile[i].GetValue() }
	for took := 10 * time.Microsecond; took < time.Minute; took += took / 7 {
		l, want := new(Latency), float64(took.Microseconds())/1000
		if l.Observe(took); quantile(l, 0) < want || quantile(l, 0) > want*1.1251 {
			t.Errorf("got the median %v ms for %s", quantile(l, 0), took)
		}
	}
	l := new(Latency)
	for range 97 {
		l.Observe(time.Millisecond)
	}
	for range 3 {
		l.Observe(time.Hour)
	}
	if p90, p99 := quantile(l, 1), quantile(l, 2); p90 > 1.2 || p99 < 60_000 {
		t.Errorf("got %v and %v ms, want only the 99th percentile slow", p90, p99)
	}
	if now = now.Add(quantileWindow); !math.IsNaN(quantile(l, 2)) {
		t.Errorf("got %v ms after a window without requests, want NaN", quantile(l, 2))
	}
}
