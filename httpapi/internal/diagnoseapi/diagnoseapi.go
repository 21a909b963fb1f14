// Package diagnoseapi serves sys/grove/diagnose and its metric from one list of checks.
//
// Contract: a diagnosis changes nothing, needs no quorum, and waits at most memberTimeout for other nodes. It
// first gathers facts, and then judges them without I/O. A new check needs a line in checks and in
// docs/monitoring.md. A new finding needs a test on real nodes: see TestEachFindingIsProvoked.
//
// `grove operator diagnose` and the page Home show the same checks. Package internal/diagnosis
// defines the report.
package diagnoseapi

import (
	"context"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// Cluster is the node's view of its cluster. Unless it is also a memberAsker, the checks of nodes are incomplete.
type Cluster interface{ Status() fsm.ClusterStatus }

type memberAsker interface {
	MemberFacts(ctx context.Context) []diagnosis.Node
}

type replicaComparer interface {
	LastCheck(ctx context.Context) (fsm.CheckReport, error)
}

// For returns a function that diagnoses the cluster of a node.
func For(n request.Cluster, c Cluster) func(context.Context) *diagnosis.Report {
	return func(ctx context.Context) *diagnosis.Report { return judge(gather(ctx, n, c, new(originCount))) }
}

// Routes returns the route of the diagnosis.
func Routes(c Cluster) []request.Route {
	read := func(rq *request.Context) (*wire.Response, error) {
		return wire.System(For(rq.Cluster(), c)(rq.Ctx)), nil
	}
	return []request.Route{{
		Path: "sys/grove/diagnose", Entrance: request.BySudo, Workload: request.WithoutQuorum, InAnyRole: true,
		Ops: request.Ops{acl.Read: request.Read(read)},
	}}
}

// metricLifetime is the time for which scrapes share a diagnosis. They may come without a token.
const metricLifetime = time.Minute

// Metrics caches a diagnosis for the scrapes. The zero value is ready to use.
type Metrics struct {
	mu      sync.Mutex // held during a diagnosis
	made    time.Time
	checks  []diagnosis.Check
	origins originCount
}

// Collect yields the severity of each check.
func (m *Metrics) Collect(n request.Cluster, c Cluster, yield func(metric.Metric)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if n.Now().Sub(m.made).Abs() >= metricLifetime {
		m.checks, m.made = judge(gather(context.Background(), n, c, &m.origins)).Checks, n.Now()
	}
	for _, check := range m.checks {
		yield(metric.Metric{ID: metric.DiagnoseSeverity, LabelValue: check.Name, Value: float64(check.Severity.Rank())})
	}
}
