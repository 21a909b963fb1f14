package clusterapi

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// collectBackups yields the age of the last backup, unless there was none.
func collectBackups(n *request.Node, yield func(metric.Metric)) {
	var last token.Instant
	n.Store.View(func(m *fsm.Machine) { last = m.Maintenance().LastBackup() })
	if last != 0 {
		yield(metric.Metric{ID: metric.BackupAge, Value: max(0, n.LocalInstant().Sub(last).Seconds())})
	}
}

// collectCertificates yields the ends of the node's certificates.
func (a *API) collectCertificates(yield func(metric.Metric)) {
	if a.CertificateEnds == nil {
		return
	}
	for name, end := range a.CertificateEnds() { // order: the registry sorts the metrics
		yield(metric.Metric{ID: metric.CertificateExpiry, LabelValue: strings.ToValidUTF8(name, "?"), Value: float64(end.Unix())})
	}
}
