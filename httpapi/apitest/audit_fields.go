package apitest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine/audit"
)

// reference lists the documented fields of Vault's audit records with their types: text, number,
// flag, texts (a list), policies (granting policies) or any. A name that ends in ".*" allows any
// key below it.
var reference = map[string]string{
	"time": "text", "type": "text", "error": "text", "forwarded": "flag", "forwarded_from": "text",

	"auth.accessor": "text", "auth.client_token": "text", "auth.display_name": "text", "auth.entity_created": "flag",
	"auth.entity_id":                     "text",
	"auth.external_namespace_policies.*": "texts", "auth.identity_policies": "texts", "auth.metadata.*": "text",
	"auth.no_default_policy": "flag",
	"auth.num_uses":          "number", "auth.policies": "texts", "auth.policy_results.allowed": "flag",
	"auth.policy_results.granting_policies": "policies",
	"auth.budget":                           "text", "auth.remaining_uses": "number", "auth.token_issue_time": "text",
	"auth.token_policies": "texts", "auth.token_ttl": "number", "auth.token_type": "text",

	// Grove adds the place of a record, and the outcome of its request.
	"trail.device": "text", "trail.node": "text", "trail.sequence": "number", "trail.start": "text",
	"request.kv_version": "number", "response.outcome.*": "any", "response.access_request.*": "any",

	// Grove adds the limits of a token.
	"auth.limits.*": "any", "response.auth.limits.*": "any", "auth.policy_results.refused_by_limits": "flag",

	// Grove adds the owner of a token.
	"auth.origin": "lists", "auth.creators": "texts",
	"auth.owner": "text", "auth.groups": "texts", "auth.groups_omitted": "number",
	"response.auth.owner": "text", "response.auth.groups": "texts", "response.auth.groups_omitted": "number",

	"request.client_certificate_serial_number": "text", "request.client_id": "text", "request.client_token": "text",
	"request.client_token_accessor": "text",
	"request.data.*":                "any", "request.headers.*": "texts", "request.id": "text",
	"request.mount_accessor":           "text",
	"request.mount_class":              "text",
	"request.mount_is_external_plugin": "flag", "request.mount_point": "text", "request.mount_running_sha256": "text",
	"request.mount_running_version": "text",
	"request.mount_type":            "text", "request.namespace.id": "text", "request.namespace.path": "text",
	"request.operation": "text", "request.path": "text",
	"request.policy_override": "flag", "request.remote_address": "text", "request.remote_port": "number",
	"request.replication_cluster": "text",
	"request.request_uri":         "text", "request.wrap_ttl": "number",

	"response.auth.accessor": "text", "response.auth.client_token": "text", "response.auth.display_name": "text",
	"response.auth.entity_id":         "text",
	"response.auth.identity_policies": "texts", "response.auth.metadata.*": "text", "response.auth.num_uses": "number",
	"response.auth.policies":         "texts",
	"response.auth.token_issue_time": "text", "response.auth.token_policies": "texts",
	"response.auth.token_ttl": "number", "response.auth.token_type": "text",
	"response.data.*": "any", "response.headers.*": "texts", "response.mount_accessor": "text",
	"response.mount_class":              "text",
	"response.mount_is_external_plugin": "flag", "response.mount_point": "text",
	"response.mount_running_sha256":         "text",
	"response.mount_running_plugin_version": "text", "response.mount_type": "text", "response.redirect": "text",
	"response.secret.lease_id":  "text",
	"response.mfa.enforcements": "texts", "response.mfa.entity_id": "text", "response.mfa.login_path": "text",
	"response.mfa.result": "text",
	"response.warnings":   "texts", "response.wrap_info.accessor": "text", "response.wrap_info.creation_path": "text",
	"response.wrap_info.creation_time": "text",
	"response.wrap_info.token":         "text", "response.wrap_info.ttl": "number",
	"response.wrap_info.wrapped_accessor": "text",
}

// requiredAuditFields lists the mandatory fields for each kind of record.
var requiredAuditFields = map[string][]string{
	"every":   strings.Fields("time type auth.token_type request.operation request.path request.namespace.id"),
	"request": strings.Fields("request.id request.remote_address request.remote_port"),
	"mounted": strings.Fields("request.mount_point request.mount_type request.mount_class request.mount_accessor " +
		"request.mount_running_version"),
	"known": strings.Fields("auth.client_token auth.policies auth.token_policies auth.policy_results.allowed " +
		"auth.token_issue_time request.client_id request.client_token"),
	"response": strings.Fields("response.mount_point response.mount_type response.mount_class " +
		"response.mount_accessor response.mount_running_plugin_version"),
	"issued": strings.Fields("response.auth.client_token response.auth.display_name response.auth.policies " +
		"response.auth.token_policies response.auth.token_type"),
	"wrapped": strings.Fields("response.wrap_info.token response.wrap_info.accessor " +
		"response.wrap_info.creation_path response.wrap_info.creation_time response.wrap_info.ttl"),
	"death":   strings.Fields("auth.accessor auth.policies auth.token_issue_time request.data.reason"),
	"revoked": strings.Fields("request.id"),
}

// typeOf is the type of a decoded value as the table names it.
func typeOf(v any) string {
	switch v := v.(type) {
	case string:
		return "text"
	case float64:
		return "number"
	case bool:
		return "flag"
	case []any:
		if !slices.ContainsFunc(v, func(e any) bool { _, ok := e.(string); return !ok }) {
			return "texts"
		}
		if _, nested := v[0].([]any); nested {
			return "lists"
		}
		for _, e := range v {
			p, _ := e.(map[string]any)
			for k, w := range p {
				if _, ok := w.(string); !ok ||
					!slices.Contains([]string{"name", "namespace_id", "namespace_path", "type"}, k) {
					return "a list of " + fmt.Sprint(p)
				}
			}
		}
		return "policies"
	}
	return fmt.Sprintf("%T", v)
}

// AuditRecordErrors returns the differences between a flattened record and Vault's format.
func AuditRecordErrors(l map[string]any) (found []string) {
	for name, v := range l {
		if empty, ok := v.(map[string]any); ok && name == "response" && len(empty) == 0 {
			continue // no mount serves the path
		}
		want := reference[name]
		for below := name; want == "" && strings.Contains(below, "."); {
			below = below[:strings.LastIndex(below, ".")]
			want = reference[below+".*"]
		}
		if got := typeOf(v); want == "" {
			found = append(found, "there is no field "+name)
		} else if got != want && want != "any" {
			found = append(found, fmt.Sprintf("%s is a %s, want %s", name, got, want))
		}
	}
	_, issued := l["response.auth.client_token"]
	_, wrapped := l["response.wrap_info.token"]
	_, mounted := l["request.mount_point"]
	probe := l["request.path"] == "sys/audit/test"
	for kind, is := range map[string]bool{
		"every": true, "request": l["type"] != "death" && !probe, "mounted": mounted,
		"known":    l["auth.policy_results.granting_policies"] != nil,
		"response": l["type"] == "response" && mounted, "issued": issued, "wrapped": wrapped,
		"death": l["type"] == "death", "revoked": l["request.data.reason"] == "revoked" && l["type"] == "death",
	} {
		for _, name := range requiredAuditFields[kind] {
			if is && l[name] == nil {
				found = append(found, "it lacks "+name)
			}
		}
	}
	if !mounted && l["type"] != "death" && !probe && l["request.path"] != "no/such/path" {
		found = append(found, "it has no mount")
	}
	return found
}

// RecordDeaths audits the dead tokens, as a node does in the background.
func (r *AuditedServer) RecordDeaths() {
	r.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		(&audit.DeathRecorder{Broker: r.Trail, Store: r.Store, Leads: func() bool { return true }}).Run(ctx)
		close(done)
	}()
	defer func() { cancel(); <-done }()
	for end := time.Now().Add(time.Minute); len(r.deaths()) > 0; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			r.Fatal("the dead are not on record in time")
		}
	}
}
