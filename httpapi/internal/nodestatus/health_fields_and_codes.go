package nodestatus

import (
	"net/http"
	"strconv"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
)

// HealthBody returns the body of sys/health.
func HealthBody(version string, st fsm.ClusterStatus, now time.Time) map[string]any {
	return map[string]any{
		"initialized": st.Initialized, "sealed": Sealed(st), "standby": !st.Initialized,
		"performance_standby":          false,
		"replication_performance_mode": "disabled", "replication_dr_mode": "disabled", "server_time_utc": now.Unix(),
		"version": version, "enterprise": false, "echo_duration_ms": 0, "clock_skew_ms": ClockSkewMillis(st, st.NodeID),
		"replication_primary_canary_age_ms": 0, "removed_from_cluster": st.IsRemoved(),
	}
}

// healthCodes maps the query parameters that override status codes to their defaults. Conditions
// that never occur in Grove have 0.
var healthCodes = map[string]int{
	"activecode": http.StatusOK, "uninitcode": http.StatusNotImplemented, "removedcode": 530, "haunhealthycode": 474,
	"sealedcode": http.StatusServiceUnavailable, "standbycode": 0, "performancestandbycode": 0, "drsecondarycode": 472,
	"outagecode": 474, "neededcode": 474, "nonvotercode": http.StatusOK,
}

// HealthCode returns the status code of a condition, which the query may override. As in Vault, any
// invalid parameter gives a 400 without a message, even if it is for another condition.
func HealthCode(r *http.Request, condition string) (int, error) {
	code := healthCodes[condition]
	query := r.URL.Query()
	for name := range healthCodes {
		if !query.Has(name) {
			continue
		}
		n, err := strconv.Atoi(query.Get(name))
		if err != nil || n < 100 || n > 999 {
			return 0, apierror.New(http.StatusBadRequest)
		}
		if name == condition {
			code = n
		}
	}
	for _, name := range []string{"standbyok", "perfstandbyok"} {
		if _, err := field.ToBool(query.Get(name)); err != nil {
			return 0, apierror.New(http.StatusBadRequest)
		}
	}
	return code, nil
}
