package server

import (
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// shownOptions lists the options that sys/config/state/sanitized and debug bundles show. An option that is not
// listed stays hidden, so a new one cannot leak a secret by oversight.
var shownOptions = []string{
	// the top level
	"api_addr", "cluster_addr", "cluster_name", "log_level", "log_format", "log_file", "log_rotate_bytes",
	"log_rotate_duration", "log_rotate_max_files", "default_lease_ttl", "max_lease_ttl", "pid_file", "leave_on_terminate",
	"cluster_key_file", "seal_key_file", "max_requests", "max_requests_waiting", "max_request_wait", "max_body_memory",
	"login_rate", "max_stale_age", "audit_directory", "allow_audit_log_raw", "allow_audit_log_prefixing",
	"plugin_directory", "plugin_auto_register", "plugin_file_uid", "plugin_file_permissions",
	"plugin_auto_download", "plugin_download_max_size", "plugin_download_behavior",
	// listener
	"address", "cluster_address", "gateway", "tls_disable", "tls_cert_file", "tls_key_file", "tls_min_version",
	"tls_max_version", "tls_cipher_suites", "tls_client_ca_file", "tls_require_and_verify_client_cert",
	"tls_disable_client_certs", "tls_auto_reload", "tls_auto_reload_interval", "http_read_header_timeout",
	"http_read_timeout", "http_write_timeout", "http_idle_timeout", "max_connections", "max_connections_per_client",
	"x_forwarded_for_authorized_addrs", "x_forwarded_for_hop_skips", "x_forwarded_for_reject_not_present",
	"x_forwarded_for_reject_not_authorized", "x_forwarded_for_client_cert_header", "x_forwarded_for_client_cert_login",
	"proxy_protocol_behavior", "proxy_protocol_authorized_addrs", "stale_reads", "max_request_size",
	"disable_unauthed_rekey_endpoints", "disable_unauthed_generate_root_endpoints",
	"unauthenticated_metrics_access", "disallow_metrics", "metrics_only", "metrics_path",
	// storage
	"path", "node_id", "performance_multiplier", "retry_join_as_non_voter", "autopilot_redundancy_zone",
	"snapshot_threshold", "trailing_logs", "snapshot_interval", "max_clock_skew", "state_check_interval",
	// retry_join
	"leader_api_addr", "leader_tls_servername", "auto_join_scheme", "auto_join_port", "leader_ca_cert_file",
	"leader_client_cert_file", "leader_client_key_file",
}

// sanitized returns the configuration in the shape that Vault gives it. Seals and audit devices appear without
// their options, and plugin and initialize blocks not at all.
func (c *config) sanitized() map[string]any {
	listeners, joins, devices := []any{}, []any{}, []any{}
	for _, l := range c.Listeners {
		kind, options := "ext_authz", shownValues(l.decoder(nil))
		if l.ExtAuthz == nil {
			kind, options["telemetry"] = "tcp", shownValues(l.telemetryDecoder(nil))
		}
		listeners = append(listeners, map[string]any{"type": kind, "config": options})
	}
	for _, j := range c.Storage.Joins {
		joins = append(joins, shownValues(j.decoder(nil)))
	}
	for _, d := range c.Audit.Devices {
		devices = append(devices, map[string]any{"type": d.Type, "path": d.Path})
	}
	all, storage := shownValues(c.topLevelDecoder(nil)), shownValues(c.Storage.decoder(nil))
	storage["type"], storage["retry_join"] = c.Storage.Type, joins
	all["enable_ui"], all["listeners"], all["storage"] = c.UI, listeners, storage
	all["seals"], all["audit"] = c.Seal.sanitized(), devices
	return all
}

func (s *sealConfig) sanitized() []any {
	seals := []any{}
	add := func(sealType string, disabled bool) {
		seals = append(seals, map[string]any{"type": sealType, "disabled": disabled})
	}
	if s.active != nil {
		add(s.active.Type(), false)
	}
	for _, service := range s.disabled {
		add(service.Type(), true)
	}
	if (s.shamir && !s.implied) || s.shamirDisabled {
		add(fsm.ShamirSeal, !s.wantsUnsealKeys())
	}
	return seals
}

// shownValues returns those values of a block that shownOptions lists. Durations become seconds, as in Vault.
func shownValues(d *decoder) map[string]any {
	shown := map[string]any{}
	for name, value := range d.values {
		if !slices.Contains(shownOptions, name) {
			continue
		}
		if duration, ok := value.(*time.Duration); ok {
			value = duration.Seconds()
		} else if address, ok := value.(*string); ok && strings.HasSuffix(name, "_addr") {
			value = originOf(*address)
		}
		shown[name] = value
	}
	return shown
}

// originOf returns the scheme and the host of a URL, whose other parts may hold a password.
func originOf(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return ""
	}
	return u.Scheme + "://" + u.Host
}
