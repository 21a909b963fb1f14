package server

import (
	"fmt"
	"slices"
	"strings"
)

// restrictingOptions are the options of a listener that restrict something in Vault or OpenBao, and that Grove
// ignores. It ignores those that are formerlyIgnored only if their value is invalid.
var restrictingOptions = []string{
	"require_request_header", "chroot_namespace", "role", "custom_response_headers", "tls_key_exchange_preferences",
	"redact_version", "redact_addresses", "redact_cluster_name",
	"max_request_duration", "max_token_header_size",
	"max_request_json_complexity", "max_request_json_memory", "max_request_json_strings", "max_json_depth",
	"max_json_token", "max_json_string_value_length", "max_json_object_entry_count", "max_json_array_element_count",
	"max_request_size", "proxy_protocol_authorized_addrs",
	"disable_unauthed_rekey_endpoints", "disable_unauthed_generate_root_endpoints",
	"plugin_directory", "plugin_file_uid", "plugin_file_permissions", // of the top level
}

// restricts reports whether an option of a listener asks for a restriction. A negative limit lifts one.
func restricts(it item) bool {
	if !slices.Contains(restrictingOptions, it.keys[0]) {
		return false
	}
	value := strings.ToLower(fmt.Sprint(it.value))
	return !slices.Contains([]string{"", "false", "0", "0s", "[]", "default"}, value) && !strings.HasPrefix(value, "-")
}

// ignoredRestrictions returns the warnings about the restrictions of listeners, audit devices and initialize
// blocks that have no effect. The node starts nevertheless, because earlier releases did, so a diagnosis
// reports them.
func (c *config) ignoredRestrictions() []string {
	all := slices.Clone(c.Audit.IgnoredOptions)
	for _, l := range c.Listeners {
		all = append(all, l.IgnoredRestrictions...)
	}
	plan, _ := c.initializePlan() // a member starts with invalid blocks, and never runs them
	return append(all, plan.IgnoredRestrictions()...)
}
