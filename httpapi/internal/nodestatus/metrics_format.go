package nodestatus

import (
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/wire"
)

// RenderMetrics returns the metrics in the format that a request names, or else that its Accept
// header prefers.
func RenderMetrics(r *metric.Registry, format, accept string, now time.Time) (*wire.Response, error) {
	switch {
	case format == "prometheus", format == "" && wantsText(accept):
		b, err := r.Text()
		return &wire.Response{Raw: &engine.Raw{ContentType: metric.TextType, Body: b}}, err
	case format != "":
		return nil, apierror.BadRequest("metric response format %q unknown: use prometheus, "+
			"or omit the format for JSON", format)
	}
	s, err := r.Summary(now)
	return &wire.Response{PlainBody: s}, err
}

// wantsText reports whether an Accept header asks for the Prometheus text format.
func wantsText(accept string) bool {
	return strings.Contains(accept, "openmetrics") || strings.Contains(accept, "prometheus")
}
