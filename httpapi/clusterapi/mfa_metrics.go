package clusterapi

import (
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

func collectMFAMetrics(n request.Cluster, yield func(metric.Metric)) {
	secrets, lockedOut := n.MFA().CountSecrets(n.LocalInstant())
	yield(metric.Metric{ID: metric.MFASecrets, Value: float64(secrets)})
	yield(metric.Metric{ID: metric.MFALockouts, Value: float64(lockedOut)})
	for result, count := range n.MFAResults {
		yield(metric.Metric{ID: metric.MFALogins, LabelValue: result.String(), Value: float64(count)})
	}
}
