package server

import (
	"cmp"
	"net/http"
	"strings"
)

const metricsRoute = "/v1/sys/metrics"

// metricsOnly holds the options metrics_only and metrics_path. The zero value restricts nothing.
type metricsOnly struct {
	Enabled bool
	Path    string // "": metricsRoute
}

// wrap returns a handler that passes only the requests for the metrics to api.
func (m metricsOnly) wrap(api http.Handler) http.Handler {
	if !m.Enabled {
		return api
	}
	path := "/" + strings.TrimPrefix(cmp.Or(m.Path, metricsRoute), "/")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != path {
			refuse(w, r, http.StatusNotFound, "this listener serves only the metrics")
			return
		}
		r = r.Clone(r.Context())
		r.URL.Path, r.URL.RawPath = metricsRoute, ""
		api.ServeHTTP(w, r)
	})
}
