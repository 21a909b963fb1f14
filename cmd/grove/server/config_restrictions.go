package server

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// restrictingOptions are the options of a listener that restrict something in Vault or OpenBao, and that Grove
// ignores. It ignores those that are formerlyIgnored only if their value is invalid.
var restrictingOptions = []string{
	"require_request_header", "chroot_namespace", "role", "tls_key_exchange_preferences",
	"redact_version", "redact_addresses", "redact_cluster_name", "disable_replication_status_endpoints",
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
	if it.keys[0] == "chroot_namespace" {
		value = process.NamespacePath(value)
	}
	return !slices.Contains([]string{"", "false", "0", "0s", "[]", "default"}, value) && !strings.HasPrefix(value, "-")
}

// hasChroot reports whether a listener block confines its clients to a namespace below root.
func hasChroot(listener item) bool {
	items, _ := listener.value.([]item)
	return slices.ContainsFunc(items, func(it item) bool {
		return slices.Equal(it.keys, []string{"chroot_namespace"}) && process.NamespacePath(scalar(it.value)) != ""
	})
}

// checkRestrictions refuses the restrictions of listeners that have no effect, unless the node is a member.
// Earlier releases started with them, and a member that stays down in an upgrade can cost the quorum.
func (c *config) checkRestrictions() error {
	for _, l := range c.Listeners {
		if len(l.IgnoredRestrictions) > 0 && !cluster.HasCluster(c.Storage.Path) {
			return fmt.Errorf("configuration: listener %s would allow more than its block says: %s. Correct the option, "+
				"or enforce it in a proxy and remove it", l.Address, strings.Join(l.IgnoredRestrictions, "; "))
		}
	}
	return nil
}

// restrictionsOf returns the restrictions of the listener with an index. A node must stay reachable for
// its operators and for joining nodes, so two restrictions depend on another listener that serves those.
func (c *config) restrictionsOf(index int) listenerRestrictions {
	hasAPIListener := func(serves func(listenerBlock) bool) bool {
		return slices.ContainsFunc(c.Listeners, func(l listenerBlock) bool {
			return l.ExtAuthz == nil && !l.MetricsOnly.Enabled && serves(l)
		})
	}
	l := c.Listeners[index]
	r := l.Restrictions
	r.closed = l.Chroots && hasAPIListener(func(l listenerBlock) bool { return !l.Chroots })
	r.servesJoins = !hasAPIListener(func(l listenerBlock) bool { return !l.Restrictions.RedactsAddresses })
	return r
}

// ignoredRestrictions returns the warnings about the restrictions of listeners, audit devices and initialize
// blocks that have no effect. A member starts nevertheless, because earlier releases did, so a diagnosis
// reports them.
func (c *config) ignoredRestrictions() []string {
	all := slices.Clone(c.Audit.IgnoredOptions)
	for _, l := range c.Listeners {
		all = append(all, l.IgnoredRestrictions...)
	}
	plan, _ := c.initializePlan() // a member starts with invalid blocks, and never runs them
	return append(all, plan.IgnoredRestrictions()...)
}
