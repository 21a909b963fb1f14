package server

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/request"
)

// newListenerBlock returns the defaults of a listener with a label.
func newListenerBlock(label string) *listenerBlock {
	l := &listenerBlock{
		Address: "127.0.0.1:8200", Proxies: httpapi.Proxies{RejectNotPresent: true, RejectNotAuthorized: true},
	}
	if label == "ext_authz" {
		l.Address, l.ExtAuthz = "127.0.0.1:9191", new(extAuthzOptions)
	}
	return l
}

func (l *listenerBlock) decoder(warnings *[]string) *decoder {
	d := &decoder{where: `listener "tcp"`, ignored: ignoredListener, warnings: warnings, values: map[string]any{
		"address": &l.Address, "cluster_address": &l.ClusterAddress,
		"tls_disable": &l.TLS.Disable, "tls_cert_file": &l.TLS.CertFile, "tls_key_file": &l.TLS.KeyFile,
		"tls_min_version": &l.TLS.MinVersion, "tls_max_version": &l.TLS.MaxVersion,
		"tls_cipher_suites":            &l.TLS.CipherSuites,
		"tls_key_exchange_preferences": &l.TLS.KeyExchanges,
		"tls_client_ca_file":           &l.TLS.ClientCAFile, "tls_require_and_verify_client_cert": &l.TLS.RequireClient,
		"tls_disable_client_certs": &l.TLS.NoClient,
		"tls_auto_reload":          &l.TLS.AutoReload, "tls_auto_reload_interval": &l.TLS.AutoReloadInterval,
		"http_read_header_timeout": &l.Timeouts.ReadHeader, "http_read_timeout": &l.Timeouts.Read,
		"http_write_timeout": &l.Timeouts.Write, "http_idle_timeout": &l.Timeouts.Idle,
		"max_connections": &l.Connections.Total, "max_connections_per_client": &l.Connections.PerClient,
		"x_forwarded_for_authorized_addrs": &l.Proxies.Addresses, "x_forwarded_for_hop_skips": &l.Proxies.HopSkips,
		"x_forwarded_for_reject_not_present":       &l.Proxies.RejectNotPresent,
		"x_forwarded_for_reject_not_authorized":    &l.Proxies.RejectNotAuthorized,
		"x_forwarded_for_client_cert_header":       &l.Proxies.CertificateHeader,
		"x_forwarded_for_client_cert_login":        &l.Proxies.CertificateLogin,
		"proxy_protocol_behavior":                  &l.ProxyProtocol.Behavior,
		"proxy_protocol_authorized_addrs":          &l.ProxyProtocol.Authorized,
		"stale_reads":                              &l.Requests.StaleReads,
		"max_request_size":                         &l.Requests.MaxBody,
		"max_request_duration":                     &l.Requests.MaxDuration,
		"disable_unauthed_rekey_endpoints":         &l.Requests.NoRekey,
		"disable_unauthed_generate_root_endpoints": &l.Requests.NoRootByKeys,
		"disable_replication_status_endpoints":     &l.Restrictions.NoReplicationStatus,
		"require_request_header":                   &l.Restrictions.RequiresHeader,
		"redact_version":                           &l.Restrictions.RedactsVersion,
		"redact_addresses":                         &l.Restrictions.RedactsAddresses,
		"redact_cluster_name":                      &l.Restrictions.RedactsClusterName,
	}, blocks: map[string]func(item) error{
		"telemetry":               func(it item) error { return l.decodeTelemetry(it, warnings) },
		"custom_response_headers": func(it item) error { return l.decodeResponseHeaders(it, warnings) },
	}}
	d.lost = &l.IgnoredRestrictions
	if l.ExtAuthz != nil {
		d.where, d.ignored, d.values["gateway"] = `listener "ext_authz"`, nil, &l.ExtAuthz.Gateway
		d.blocks = nil
		maps.DeleteFunc(d.values, func(name string, _ any) bool {
			return name == "cluster_address" || name == "max_request_size" ||
				name == "require_request_header" || strings.HasPrefix(name, "x_forwarded_for_") ||
				strings.HasPrefix(name, "disable_") || strings.HasPrefix(name, "redact_")
		})
	}
	return d
}

func (c *config) decodeListener(it item, warnings *[]string) error {
	if it.label() != "tcp" && it.label() != "ext_authz" {
		return it.errorf("listener %q: only listener \"tcp\" is supported, and \"ext_authz\" for Envoy", it.label())
	}
	l := newListenerBlock(it.label())
	if c.optionalProxies {
		l.Proxies = httpapi.Proxies{}
	}
	if err := l.decoder(warnings).decodeBlock(it); err != nil {
		return err
	}
	l.Chroots = hasChroot(it)
	if err := resolveTemplates(&l.Address, &l.ClusterAddress); err != nil {
		return it.errorf("listener: %v", err)
	}
	if err := l.validate(); err != nil {
		return it.errorf("%v", err)
	}
	// API listeners come first, because the node's default addresses derive from the first one.
	at := len(c.Listeners)
	for l.ExtAuthz == nil && at > 0 && c.Listeners[at-1].ExtAuthz != nil {
		at--
	}
	c.Listeners = slices.Insert(c.Listeners, at, *l)
	return nil
}

func (l *listenerBlock) validate() error {
	if err := checkAddress(l.Address); err != nil {
		return fmt.Errorf("listener: %w", err)
	}
	if err := checkAddress(l.ClusterAddress); l.ClusterAddress != "" && err != nil {
		return fmt.Errorf("listener %s: cluster_%w", l.Address, err)
	}
	if l.ExtAuthz != nil && l.ExtAuthz.Gateway != "" {
		if err := gatewayapi.CheckName(l.ExtAuthz.Gateway); err != nil {
			return fmt.Errorf("listener %s: %w", l.Address, err)
		}
	}
	err := cmp.Or(l.Connections.validate(), l.Proxies.Validate(), l.ProxyProtocol.validate(), l.TLS.check())
	if err != nil {
		return fmt.Errorf("listener %s: %w", l.Address, err)
	}
	return nil
}

// requestDuration returns the deadline of a listener's requests.
func (c *config) requestDuration(l *listenerBlock) time.Duration {
	return cmp.Or(max(l.Requests.MaxDuration, 0), max(c.MaxRequestDuration, 0), request.DefaultMaxDuration)
}

// hasStaleReads reports whether any listener gives local answers.
func (c *config) hasStaleReads() bool {
	return slices.ContainsFunc(c.Listeners, func(l listenerBlock) bool { return l.Requests.StaleReads })
}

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
		warning := err.Error() + ": the telemetry block is ignored"
		*warnings, l.IgnoredRestrictions = append(*warnings, warning), append(l.IgnoredRestrictions, warning)
	}
	return nil
}

// decodeResponseHeaders decodes custom_response_headers. It reports a mistake like decodeTelemetry.
func (l *listenerBlock) decodeResponseHeaders(it item, warnings *[]string) error {
	if err := l.Restrictions.Headers.add(plainValue(it.below(1))); err != nil {
		warning := it.errorf("custom_response_headers is ignored: %v", err).Error()
		*warnings, l.IgnoredRestrictions = append(*warnings, warning), append(l.IgnoredRestrictions, warning)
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
			warn("unauthenticated_metrics_access lets everyone who reaches this address read sys/metrics, " +
				"which names policies and login methods")
		}
		if c.restrictionsOf(i).closed {
			warn("this listener answers only health checks, because Grove cannot enforce chroot_namespace: " +
				"remove the option, and give its clients tokens of that namespace")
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
		switch p := l.Proxies; {
		case p.CertificateHeader != "" && len(p.Addresses) == 0:
			warn("x_forwarded_for_client_cert_header without x_forwarded_for_authorized_addrs cannot tell a proxy " +
				"from a client, so no client certificate counts: remove the option if clients connect directly, " +
				"or else list the proxies that end TLS")
		case p.CertificateLogin && p.CertificateHeader == "":
			warn("x_forwarded_for_client_cert_login has no effect without x_forwarded_for_client_cert_header")
		}
		switch p := l.ProxyProtocol; {
		case p.Behavior == useAlways:
			warn("with proxy_protocol_behavior = %q, "+
				"everyone who reaches this address can forge any client address: prefer %q", useAlways, allowAuthorized)
		case p.Behavior == "" && len(p.Authorized) > 0:
			warn("proxy_protocol_authorized_addrs has no effect without proxy_protocol_behavior")
		}
	}
	return warnings
}
