package metric

import (
	"cmp"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
)

// VaultSeries is a metric under the name that alerts and dashboards for Vault use. It repeats facts that the same
// scrape has under other names.
type VaultSeries struct {
	Name string
	// Sources names the metrics whose values it adds up. It is absent if the first one is.
	Sources []string
	// Details says how it differs from its source or from Vault's, in Markdown.
	Details string
	// LeaderOnly marks a fact of the whole cluster. Vault's dashboards add up all nodes.
	LeaderOnly bool

	gauge       bool   // although the source is a counter
	withCluster bool   // it has the label cluster
	withPeer    bool   // it has the label peer_id
	only        string // selects the series of the source whose label has this value, and drops the label
	label       string // replaces the name of the source's label
	fixed       [2]string
	convert     func(float64) float64
}

// VaultNames returns all metrics with a name of Vault that repeat other metrics.
func VaultNames() []VaultSeries { return slices.Clone(vaultSeries) }

func names(ids ...ID) (all []string) {
	for _, id := range ids {
		all = append(all, definitions[id].Name)
	}
	return all
}

const peerDetails = "The label `peer_id` has the ID of the node."

var vaultSeries = []VaultSeries{
	{
		Name: "vault_core_unsealed", Sources: names(Sealed), withCluster: true,
		convert: func(sealed float64) float64 { return 1 - sealed },
		Details: "It is 0 on a sealed node, which does not know the label `cluster`.",
	},
	{Name: "vault_core_active", Sources: names(RaftLeader), withCluster: true, Details: "The other nodes serve too."},
	{Name: "vault_core_in_flight_requests", Sources: names(RunningRequests), withCluster: true},
	{Name: "vault_audit_log_request_failure", Sources: names(UnauditedRequests), only: "request"},
	{Name: "vault_audit_log_response_failure", Sources: names(UnauditedRequests), only: "response"},

	{Name: "vault_autopilot_healthy", Sources: names(AutopilotHealthy)},
	{Name: "vault_autopilot_failure_tolerance", Sources: names(FailureTolerance)},
	{Name: "vault_autopilot_node_healthy", Sources: names(AutopilotNodeHealthy), label: "node_id"},
	{Name: "vault_raft_peers", Sources: names(RaftPeers)},
	{
		Name: "vault_raft_storage_stats_applied_index", Sources: names(RaftAppliedIndex), withCluster: true,
		withPeer: true, Details: peerDetails,
	},
	{
		Name: "vault_raft_storage_stats_commit_index", Sources: names(RaftCommitIndex), withCluster: true,
		withPeer: true, Details: peerDetails,
	},
	{
		Name: "vault_raft_storage_stats_term", Sources: names(RaftTerm), withCluster: true,
		withPeer: true, Details: peerDetails,
	},

	{
		Name: "vault_expire_num_leases", Sources: names(Tokens, Leases), LeaderOnly: true,
		Details: "Vault counts a lease for each token.",
	},
	{
		Name: "vault_expire_num_irrevocable_leases", Sources: names(Revocations), only: "parked", LeaderOnly: true,
		Details: "It counts the parked revocations.",
	},
	{Name: "vault_token_count", Sources: names(Tokens), LeaderOnly: true, withCluster: true},
	{
		Name: "vault_token_count_by_auth", Sources: names(TokensByMethod), label: "auth_method", LeaderOnly: true,
		withCluster: true,
	},
	{Name: "vault_token_count_by_policy", Sources: names(TokensByPolicy), LeaderOnly: true, withCluster: true},
	{
		Name: "vault_token_count_by_ttl", Sources: names(TokensWithoutExpiry), fixed: [2]string{"creation_ttl", "+Inf"},
		LeaderOnly: true, withCluster: true, Details: "Only the series with `creation_ttl=\"+Inf\"` exists.",
	},
	{
		Name: "vault_token_creation", Sources: names(TokensCreated), fixed: [2]string{"token_type", "service"},
		LeaderOnly: true, withCluster: true, Details: "It omits batch tokens, and has no labels for methods or TTLs.",
	},
	{Name: "vault_identity_num_entities", Sources: names(Entities), LeaderOnly: true},
	{Name: "vault_identity_entity_count", Sources: names(Entities), LeaderOnly: true, withCluster: true},
	{
		Name: "vault_secret_kv_count", Sources: names(Secrets), LeaderOnly: true, withCluster: true,
		Details: "It is the sum of all mounts, without the label `mount_point`.",
	},

	{Name: "vault_quota_rate_limit_violation", Sources: names(RateQuotaRefusals), label: "name"},
	{Name: "vault_quota_lease_count_violation", Sources: names(LeaseQuotaRefusals), label: "name", LeaderOnly: true},
	{Name: "vault_quota_lease_count_counter", Sources: names(LeaseQuotaCounter), label: "name", LeaderOnly: true},
	{Name: "vault_quota_lease_count_max", Sources: names(LeaseQuotaMax), label: "name", LeaderOnly: true},

	{Name: "vault_runtime_alloc_bytes", Sources: []string{"go_memstats_alloc_bytes"}},
	{Name: "vault_runtime_sys_bytes", Sources: []string{"go_memstats_sys_bytes"}},
	{Name: "vault_runtime_heap_objects", Sources: []string{"go_memstats_heap_objects"}},
	{Name: "vault_runtime_malloc_count", Sources: []string{"go_memstats_mallocs_total"}, gauge: true},
	{Name: "vault_runtime_free_count", Sources: []string{"go_memstats_frees_total"}, gauge: true},
	{Name: "vault_runtime_num_goroutines", Sources: []string{"go_goroutines"}},
	{
		Name: "vault_runtime_total_gc_pause_ns", Sources: []string{"go_gc_duration_seconds"}, gauge: true,
		convert: func(seconds float64) float64 { return seconds * 1e9 }, Details: "It is the sum, in nanoseconds.",
	},
}

// scrape holds the gathered metrics by name.
type scrape map[string]*dto.MetricFamily

// first returns the first series of a metric, or nil. The getters of nil return zero values.
func (s scrape) first(name string) *dto.Metric {
	if all := s[name].GetMetric(); len(all) > 0 {
		return all[0]
	}
	return nil
}

func valueOf(m *dto.Metric) float64 {
	return cmp.Or(m.GetGauge().GetValue(), m.GetCounter().GetValue(), m.GetSummary().GetSampleSum())
}

func label(name, value string) *dto.LabelPair { return &dto.LabelPair{Name: &name, Value: &value} }

// infoLabel returns the label of an info metric under another name, if the node reports that metric.
func (s scrape) infoLabel(info ID, name string) (labels []*dto.LabelPair) {
	for _, l := range s.first(definitions[info].Name).GetLabel() {
		labels = append(labels, label(name, l.GetValue()))
	}
	return labels
}

// underVaultNames derives the metrics of vaultSeries, and the statuses of the responses, from a scrape.
func underVaultNames(gathered []*dto.MetricFamily) (derived []*dto.MetricFamily) {
	s := scrape{}
	for _, f := range gathered {
		s[f.GetName()] = f
	}
	leads := valueOf(s.first(definitions[RaftLeader].Name)) == 1
	for _, v := range vaultSeries {
		if leads || !v.LeaderOnly {
			derived = append(derived, v.derive(s))
		}
	}
	derived = append(derived, statusCodes(s))
	return slices.DeleteFunc(derived, func(f *dto.MetricFamily) bool { return len(f.Metric) == 0 })
}

func (v VaultSeries) derive(s scrape) *dto.MetricFamily {
	source := s[v.Sources[0]]
	f := &dto.MetricFamily{
		Name: &v.Name, Help: new("Derived from " + strings.Join(v.Sources, " and ") + "."), Type: dto.MetricType_GAUGE.Enum(),
	}
	counts := source.GetType() == dto.MetricType_COUNTER && !v.gauge
	if counts {
		f.Type = dto.MetricType_COUNTER.Enum()
	}
	for _, m := range source.GetMetric() {
		if v.only != "" && m.GetLabel()[0].GetValue() != v.only {
			continue
		}
		value, series := valueOf(m), &dto.Metric{Label: v.labels(s, m)}
		for _, name := range v.Sources[1:] {
			value += valueOf(s.first(name))
		}
		if v.convert != nil {
			value = v.convert(value)
		}
		if counts {
			series.Counter = &dto.Counter{Value: &value}
		} else {
			series.Gauge = &dto.Gauge{Value: &value}
		}
		f.Metric = append(f.Metric, series)
	}
	return f
}

func (v VaultSeries) labels(s scrape, source *dto.Metric) (labels []*dto.LabelPair) {
	if v.withCluster {
		labels = s.infoLabel(ClusterInfo, "cluster")
	}
	if v.withPeer {
		labels = append(labels, s.infoLabel(NodeInfo, "peer_id")...)
	}
	if v.fixed[0] != "" {
		labels = append(labels, label(v.fixed[0], v.fixed[1]))
	}
	for _, l := range source.GetLabel() {
		if v.only == "" {
			labels = append(labels, label(cmp.Or(v.label, l.GetName()), l.GetValue()))
		}
	}
	return labels
}

// statusCodes adds up the requests of all routes by their status. It omits the rare ones.
func statusCodes(s scrape) *dto.MetricFamily {
	name := definitions[RequestDuration].Name
	f := &dto.MetricFamily{
		Name: new("vault_core_response_status_code"), Help: new("Derived from " + name + "."),
		Type: dto.MetricType_COUNTER.Enum(),
	}
	totals := map[string]*float64{}
	for _, m := range s[name].GetMetric() {
		code := m.GetLabel()[0].GetValue() // labels are sorted by name
		if code == "other" {
			continue
		}
		if totals[code] == nil {
			totals[code] = new(0.0)
			f.Metric = append(f.Metric, &dto.Metric{
				Label:   append(s.infoLabel(ClusterInfo, "cluster"), label("code", code), label("type", code[:1]+"xx")),
				Counter: &dto.Counter{Value: totals[code]},
			})
		}
		*totals[code] += float64(m.GetHistogram().GetSampleCount())
	}
	return f
}
