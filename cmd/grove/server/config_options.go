package server

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/fsm/mount"
)

// Vault and OpenBao options that have no effect in Grove. They are accepted with a warning.
var (
	ignoredTop = []string{
		"disable_mlock", "enable_ui", "telemetry", "raw_storage_endpoint", "disable_cache", "cache_size",
		"plugin_tmpdir", "introspection_endpoint",
		"enable_response_header_hostname", "enable_response_header_raft_node_id", "entropy", "license_path",
		"disable_clustering", "disable_performance_standby", "disable_sealwrap", "disable_indexing",
		"disable_printable_check",
		"disable_sentinel_trace",
		"log_requests_level", "detect_deadlocks", "imprecise_lease_role_tracking", "experiments",
		"enable_unauthenticated_access",
		"administrative_namespace_path", "reporting", "unsafe_cross_namespace_identity", "cluster_cipher_suites",
		"ha_storage",
		"enable_post_unseal_trace", "post_unseal_trace_directory",
		"request_limiter", "adaptive_overload_protection", "observations", "remove_irrevocable_lease_after",
		"unsafe_allow_api_audit_creation", "disable_standby_reads", "plugins",
		"plugin_oci_auth", "ha_backend", "cloud",
		"sentinel", "replication", "kms_library", "enable_multiseal", "disable_ssc_tokens",
		"allow_unauthenticated_workflows",
		"unsafe_relative_paths",
		"retain_logs",
	}
	ignoredListener = []string{
		"tls_prefer_server_cipher_suites",
		"x_forwarded_for_client_cert_header_decoders",
		"max_request_json_complexity", "max_request_json_memory", "max_request_json_strings", "max_json_depth",
		"max_json_token", "max_token_header_size",
		"max_json_string_value_length", "max_json_object_entry_count", "max_json_array_element_count",
		"cors_enabled", "cors_allowed_origins", "cors_allowed_headers",
		"tls_acme_cache_path", "tls_acme_ca_directory", "tls_acme_test_ca_directory", "tls_acme_ca_root",
		"tls_acme_eab_key_id", "tls_acme_eab_mac_key",
		"tls_acme_key_type", "tls_acme_email", "tls_acme_domains", "tls_acme_disable_http_challenge",
		"tls_acme_disable_alpn_challenge",
		"profiling", "inflight_requests_logging",
		"disable_request_limiter",
		"chroot_namespace",
		"purpose", "role", "type", "agent_api", "proxy_api", "socket_mode", "socket_user", "socket_group",
		"cors_allow_credentials", "x_forwarded_for_client_cert_decoders",
		"x_forwarded_for_client_cert_keep_not_forwarded", "x_forwarded_for_client_cert_keep_unauthorized",
	}
	ignoredStorage = []string{
		"max_entry_size", "max_mount_and_namespace_table_entry_size",
		"autopilot_reconcile_interval", "autopilot_update_interval", "autopilot_upgrade_version",
		"raft_wal", "raft_log_verifier_enabled", "raft_log_verification_interval", "max_transaction_size",
		"disable_clustering",
		"retain_logs",
	}
)

// sealBlockNames are the names that a seal block can have.
var sealBlockNames = []string{"seal", "kms", "hsm"}

// topLevelDecoder returns the decoder for the top level of a file.
func (c *config) topLevelDecoder(warnings *[]string) *decoder {
	d := &decoder{ignored: ignoredTop, warnings: warnings, lost: &c.Plugins.Unreadable, values: map[string]any{
		"api_addr": &c.APIAddr, "cluster_addr": &c.ClusterAddr, "cluster_name": &c.ClusterName,
		"log_level":  &c.LogLevel,
		"log_format": &c.LogFormat, "default_lease_ttl": &c.DefaultTTL, "max_lease_ttl": &c.MaxTTL,
		"pid_file": &c.PIDFile, "leave_on_terminate": &c.LeaveOnTerminate,
		"cluster_key": &c.Join.Key, "cluster_key_file": &c.Join.KeyFile, "seal_key_file": &c.SealKeyFile,
		"join_token":   &c.Join.Token,
		"max_requests": &c.Limits.Requests, "max_requests_waiting": &c.Limits.Waiting,
		"max_request_wait": &c.Limits.Wait, "default_max_request_duration": &c.MaxRequestDuration,
		"audit_directory": &c.Audit.Directory, "allow_audit_log_raw": &c.Audit.Raw,
		"allow_audit_log_prefixing": &c.Audit.Prefix,
		"max_body_memory":           &c.Limits.BodyBytes, "login_rate": &c.Limits.LoginRate,
		"max_stale_age": &c.Limits.StaleAge,
		"ui":            &c.UI,
		"log_file":      &c.LogFile.Path, "log_rotate_bytes": &c.LogFile.MaxBytes,
		"log_rotate_duration":  &c.LogFile.MaxAge,
		"log_rotate_max_files": &c.LogFile.MaxFiles,

		"plugin_directory": &c.Plugins.Directory, "plugin_auto_register": &c.Plugins.AutoRegister,
		"plugin_file_uid": &c.Plugins.FileUID, "plugin_file_permissions": &c.Plugins.FilePermissions,
		"plugin_auto_download": &c.Plugins.AutoDownload, "plugin_download_max_size": &c.Plugins.MaxDownloadSize,
		"plugin_download_behavior": &c.Plugins.DownloadBehavior,
	}}
	storage := func(it item) error { return c.decodeStorage(it, warnings) }
	d.blocks = map[string]func(item) error{
		"listener":             func(it item) error { return c.decodeListener(it, warnings) },
		"storage":              storage,
		"backend":              storage,
		"initialize":           c.recordInitialize,
		"autopilot":            ignoreAutopilot(warnings),
		"audit":                func(it item) error { return c.Audit.decodeAudit(it, warnings) },
		"service_registration": func(it item) error { return c.decodeRegistration(it, warnings) },
		"plugin": func(it item) error {
			c.decodePlugin(it, warnings)
			return nil
		},
		"user_lockout": func(it item) error {
			c.Lockouts = append(c.Lockouts, it)
			return decodeLockout(it, new(mount.Lockout), warnings)
		},
	}
	for _, name := range sealBlockNames {
		d.blocks[name] = func(it item) error {
			c.Seal.blocks = append(c.Seal.blocks, it)
			return nil
		}
	}
	return d
}

// ignoreAutopilot returns the decoder of an autopilot block, which Vault ignores as well.
func ignoreAutopilot(warnings *[]string) func(item) error {
	return func(it item) error {
		*warnings = append(*warnings,
			it.errorf(`option "autopilot" has no effect: `+
				`configure the whole cluster with "grove operator raft autopilot set-config"`).Error())
		return nil
	}
}

func (s *storageBlock) decoder(warnings *[]string) *decoder {
	d := &decoder{where: fmt.Sprintf("storage %q", cmp.Or(s.Type, raftStorage)), ignored: ignoredStorage,
		warnings: warnings, values: map[string]any{
			"path": &s.Path, "node_id": &s.NodeID, "performance_multiplier": &s.Multiplier,
			"retry_join_as_non_voter": &s.NonVoter, "non_voter": &s.NonVoter, "autopilot_redundancy_zone": &s.Zone,
			"snapshot_threshold": &s.Snapshots.Threshold, "trailing_logs": &s.Snapshots.Trailing,
			"snapshot_interval": &s.Snapshots.Interval,
			"max_clock_skew":    &s.ClockSkew, "state_check_interval": &s.CheckInterval,
			"redirect_addr": &s.APIAddr, "advertise_addr": &s.APIAddr, "cluster_addr": &s.ClusterAddr,
		}}
	d.blocks = map[string]func(item) error{
		"retry_join": func(j item) error { return s.decodeRetryJoins(j, warnings) },
		"autopilot":  ignoreAutopilot(warnings),
	}
	return d
}

func (j *joinBlock) decoder(warnings *[]string) *decoder {
	return &decoder{where: "retry_join", warnings: warnings, values: map[string]any{
		"leader_api_addr": &j.APIAddr, "leader_tls_servername": &j.ServerName,
		"auto_join": &j.AutoJoin.Text, "auto_join_scheme": &j.AutoJoin.Scheme, "auto_join_port": &j.AutoJoin.Port,
		"leader_ca_cert_file": &j.CAFile, "leader_client_cert_file": &j.CertFile, "leader_client_key_file": &j.KeyFile,
		"leader_ca_cert": &j.CAText, "leader_client_cert": &j.CertText, "leader_client_key": &j.KeyText,
	}}
}

func (s *storageBlock) decodeRetryJoin(it item, warnings *[]string) error {
	var j joinBlock
	if err := j.decoder(warnings).decodeBlock(it); err != nil {
		return err
	}
	if err := j.checkTarget(); err != nil {
		return it.errorf("%v", err)
	}
	s.Joins = append(s.Joins, j)
	return nil
}

// checkTarget checks the options that say where the members are.
func (j *joinBlock) checkTarget() (err error) {
	switch {
	case j.APIAddr == "" && j.AutoJoin.Text == "":
		return errors.New("retry_join needs leader_api_addr or auto_join")
	case j.APIAddr == "":
		err = j.AutoJoin.parse()
	case j.AutoJoin.Text != "":
		err = errors.New("leader_api_addr and auto_join need a block each")
	default:
		err = checkURL("leader_api_addr", j.APIAddr)
	}
	if err != nil {
		return fmt.Errorf("retry_join: %w", err)
	}
	return nil
}
