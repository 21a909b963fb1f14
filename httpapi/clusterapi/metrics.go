package clusterapi

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/nodestatus"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var metricsFields = engine.Fields{"format": engine.Text}

// readMetrics uses only local state, so it works without a quorum.
func (a *API) readMetrics(rq *request.Context) (*wire.Response, error) {
	return nodestatus.RenderMetrics(a.Metrics, rq.Fields.Text("format"), rq.Input.HTTP.Header.Get("Accept"),
		rq.Node.RealNow())
}

// CollectMetrics yields the current gauges of the node and its cluster.
func (a *API) CollectMetrics(n request.Cluster, yield func(metric.Metric)) {
	gauge := func(id metric.ID, v float64) { yield(metric.Metric{ID: id, Value: v}) }
	var f fsm.Metrics
	var name string
	n.View(func(view fsm.ClusterView) { f, name = view.Metrics(), view.ClusterIdentity().ClusterName })
	yield(metric.Metric{ID: metric.ClusterInfo, LabelValue: strings.ToValidUTF8(name, "?"), Value: 1})
	gauge(metric.TokensCreated, float64(f.Created))
	// Counting fails only while the node shuts down.
	if count, err := CountLiveTokens(n.Root(), n.LocalInstant(), maxDeadToScan); err == nil {
		gauge(metric.Tokens, float64(count))
		for _, m := range a.tokenMetrics.get(n, count) {
			yield(m)
		}
	}
	gauge(metric.Leases, float64(f.Leases))
	a.collectSecrets(n, gauge)
	gauge(metric.Certificates, float64(f.Certificates))
	gauge(metric.TiedCertificates, float64(f.TiedCertificates))
	gauge(metric.RevokedCertificates, float64(f.RevokedCertificates))
	gauge(metric.Entities, float64(f.Entities))
	gauge(metric.Groups, float64(f.Groups))
	collectMemoryMetrics(n, yield)
	collectDelegationMetrics(n, yield)
	collectUndoMetrics(&n.Undos, yield)
	collectTokenBudgetMetrics(n, yield)
	collectMFAMetrics(n, yield)
	collectKeyMetrics(n, yield)
	collectTransitMetrics(n, gauge)
	gauge(metric.Restores, float64(f.Restores))
	yield(metric.Metric{ID: metric.HolderLocks, Value: float64(f.HolderLocks)})
	yield(metric.Metric{ID: metric.HolderRevocations, Value: float64(f.HolderRevocations)})
	yield(metric.Metric{ID: metric.BlockingScans, Value: float64(f.FullScans)})
	// The registry sorts the metrics, so map order does not matter.
	for state, n := range f.Revocations.ByState() {
		yield(metric.Metric{ID: metric.Revocations, LabelValue: state, Value: float64(n)})
	}
	st := a.Cluster.Status()
	yield(metric.Metric{ID: metric.NodeInfo, LabelValue: strings.ToValidUTF8(st.NodeID, "?"), Value: 1})
	collectHealth(st.Health(time.Now()), yield)
	if disk, ok := a.Cluster.(diskReporter); ok {
		gauge(metric.DiskSync, disk.SyncLatency().Seconds())
	}
	gauge(metric.DiskFull, oneIf(st.DiskFull))
	collectVersions(n, st.Release, yield)
	collectBackups(n, yield)
	a.collectArchive(n, yield)
	collectDrills(n, yield)
	collectSeal(n, st, yield)
	collectAdmission(a.admissionStatus(), yield)
	a.collectCertificates(yield)
	gauge(metric.RaftLeader, oneIf(st.IsLeader))
	gauge(metric.RaftPeers, float64(len(st.Servers)))
	if st.IsLeader {
		a.collectAutopilot(yield)
	}
	gauge(metric.RaftTerm, float64(st.Term))
	gauge(metric.RaftCommitIndex, float64(st.Committed))
	gauge(metric.RaftAppliedIndex, float64(st.Applied))
	if !st.LastContact.IsZero() {
		gauge(metric.RaftLastContact, max(0, time.Since(st.LastContact).Seconds()))
	}
	collectRoundTrips(st, yield)
	if st.StateAge != fsm.UnknownAge {
		gauge(metric.StateAge, st.StateAge.Seconds())
	}
	gauge(metric.ClockSkew, float64(nodestatus.ClockSkewMillis(st, st.NodeID))/1000)
	if n.Audit != nil {
		failures := n.Audit.Failures()
		for _, path := range slices.Sorted(maps.Keys(failures)) {
			yield(metric.Metric{ID: metric.AuditFailures, LabelValue: path, Value: float64(failures[path])})
		}
	}
}

func oneIf(set bool) float64 {
	if set {
		return 1
	}
	return 0
}

func (a *API) collectSecrets(n request.Cluster, gauge func(metric.ID, float64)) {
	var u kv.Usage
	n.View(func(v fsm.ClusterView) { u = v.Secrets().Usage() })
	gauge(metric.Secrets, float64(u.Secrets))
	gauge(metric.SecretVersions, float64(u.Versions))
	if a.SecretWaits != nil {
		gauge(metric.SecretWaits, float64(a.SecretWaits()))
	}
}

// maxDeadToScan limits the dead tokens that are scanned under the state machine's lock. A thousand
// take about ten microseconds.
const maxDeadToScan = 10_000

// CountLiveTokens counts the tokens that are alive at now. If more than maxDead tokens await
// cleanup, as after revoking a large tree, it counts in a frozen copy without holding the lock.
func CountLiveTokens(s request.ScopeReader, now token.Instant, maxDead int) (n uint64, err error) {
	var known bool
	s.View(func(v fsm.ScopeView) { n, known = v.Tokens().CountWithin(now, maxDead) })
	if known {
		return n, nil
	}
	f, err := s.Freeze()
	if err != nil {
		return 0, err
	}
	return f.TokenCount(now), nil
}

func countTokens(rq *request.Context) (*wire.Response, error) {
	n, err := CountLiveTokens(rq.Scope(), rq.State.Now, maxDeadToScan)
	if err != nil {
		return nil, err
	}
	return wire.System(map[string]any{"counters": map[string]any{"service_tokens": map[string]any{"total": n}}}), nil
}
