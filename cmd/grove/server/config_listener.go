package server

import (
	"fmt"

	"github.com/tokengrove/grove/httpapi/field"
)

func (l *listenerBlock) telemetryDecoder(warnings *[]string) *decoder {
	return &decoder{where: "telemetry", warnings: warnings, values: map[string]any{
		"unauthenticated_metrics_access": &l.Requests.PublicMetrics, "disallow_metrics": &l.Requests.NoMetrics,
		"metrics_only": &l.MetricsOnly.Enabled, "metrics_path": &l.MetricsOnly.Path,
	}}
}

// decodeTelemetry decodes a listener's telemetry block. Earlier releases accepted any content, so a
// mistake is only a warning, and leaves the metrics closed.
func (l *listenerBlock) decodeTelemetry(it item, warnings *[]string) error {
	if err := l.telemetryDecoder(warnings).decodeBlock(it); err != nil {
		l.Requests.PublicMetrics, l.Requests.NoMetrics, l.MetricsOnly = false, false, metricsOnly{}
		*warnings = append(*warnings, err.Error()+": the telemetry block is ignored")
	}
	return nil
}

// reviewListeners warns of options that open a listener to strangers, or that have less effect than
// in Vault.
func (c *config) reviewListeners() (warnings []string) {
	for i, l := range c.Listeners {
		warn := func(format string, args ...any) {
			warnings = append(warnings, "listener "+l.Address+": "+fmt.Sprintf(format, args...))
		}
		if l.Requests.PublicMetrics {
			warn("unauthenticated_metrics_access lets everyone who reaches this address read sys/metrics, which names policies and login methods")
		}
		switch m := l.MetricsOnly; {
		case m.Enabled && i == 0 && c.APIAddr == "":
			warn("this listener has metrics_only, but the default of api_addr is its address: set api_addr")
		case !m.Enabled && m.Path != "":
			warn("metrics_path has no effect without metrics_only")
		}
		if size := l.Requests.MaxBody; size != 0 && size != l.Requests.BodyLimit() {
			warn("max_request_size = %d: Grove accepts at most %d bytes, except for snapshots", size, field.MaxBody)
		}
		switch p := l.ProxyProtocol; {
		case p.Behavior == useAlways:
			warn("with proxy_protocol_behavior = %q, everyone who reaches this address can claim any client address: prefer %q", useAlways, allowAuthorized)
		case p.Behavior == "" && len(p.Authorized) > 0:
			warn("proxy_protocol_authorized_addrs has no effect without proxy_protocol_behavior")
		}
	}
	return warnings
}
