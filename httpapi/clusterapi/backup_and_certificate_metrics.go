package clusterapi

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// collectBackups yields the age of the last backup, unless there was none, and the results of each
// schedule.
func collectBackups(n request.Cluster, yield func(metric.Metric)) {
	var last token.Instant
	var schedules []fsm.Schedule
	n.View(func(v fsm.ClusterView) { last, schedules = v.Maintenance().LastBackup(), v.Maintenance().Schedules() })
	yieldAge := func(id metric.ID, label string, start token.Instant) {
		if start != 0 {
			yield(metric.Metric{ID: id, LabelValue: label, Value: max(0, n.LocalInstant().Sub(start).Seconds())})
		}
	}
	yieldAge(metric.BackupAge, "", last)
	for _, s := range schedules {
		yieldAge(metric.ScheduleAge, s.Name, s.Good.Start)
		yield(metric.Metric{ID: metric.ScheduleFailures, LabelValue: s.Name, Value: float64(s.Failures)})
		missing := metric.Metric{ID: metric.ScheduleFolderMissing, LabelValue: s.Name}
		if s.FolderProblem() != "" {
			missing.Value = 1
		}
		yield(missing)
	}
}

// collectCertificates yields the ends of the node's certificates.
func (a *API) collectCertificates(yield func(metric.Metric)) {
	if a.CertificateEnds == nil {
		return
	}
	for name, end := range a.CertificateEnds() { // order: the registry sorts the metrics
		yield(metric.Metric{
			ID: metric.CertificateExpiry, LabelValue: strings.ToValidUTF8(name, "?"), Value: float64(end.Unix()),
		})
	}
}
