package output

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
)

// responseRows returns the rows of a response in the order of Vault's CLI: lease, token, data.
func responseRows(a *client.Response) []Row {
	if info := a.WrapInfo(); info != nil {
		return wrapRows(info)
	}
	rows := leaseRows(a.Fields)
	if auth, ok := a.Fields["auth"].(map[string]any); ok {
		rows = append(rows, authRows(auth)...)
	}
	data := a.Data()
	if data == nil && a.Fields["auth"] == nil {
		data = bareFields(a.Fields)
	}
	for _, k := range slices.Sorted(maps.Keys(data)) {
		v := data[k]
		if list, _ := v.([]any); k == "revocations" && len(list) > 0 && isObject(list[0]) {
			for _, e := range list { // of sys/grove/revocations, which has no layout in Vault
				rows = append(rows, Row{"revocation", Pairs(e)})
			}
			continue
		}
		if budget, _ := v.(map[string]any); k == "budget" && data["creation_ttl"] != nil && budget != nil {
			rows = append(rows, BudgetRows(budget)...) // of a token's lookup
			continue
		}
		if more, ok := groveRows(data, k); ok {
			rows = append(rows, more...)
			continue
		}
		if isDuration(k) {
			v = formatSeconds(v)
		}
		rows = append(rows, Row{k, v})
	}
	return rows
}

func isObject(v any) bool {
	_, ok := v.(map[string]any)
	return ok
}

// bareFields returns raw if the response has no standard envelope, like sys/health, and otherwise
// nil.
func bareFields(raw map[string]any) map[string]any {
	for _, k := range []string{"request_id", "lease_id", "data"} {
		if _, enveloped := raw[k]; enveloped {
			return nil
		}
	}
	return raw
}

func leaseRows(raw map[string]any) []Row {
	n, _ := raw["lease_duration"].(json.Number)
	if seconds, err := n.Int64(); err != nil || seconds <= 0 {
		return nil
	}
	if raw["lease_id"] == "" || raw["lease_id"] == nil {
		return []Row{{"refresh_interval", formatSeconds(n)}}
	}
	return []Row{
		{"lease_id", raw["lease_id"]}, {"lease_duration", formatSeconds(n)}, {"lease_renewable", raw["renewable"]},
	}
}

func authRows(auth map[string]any) []Row {
	if requirement, ok := auth["mfa_requirement"].(map[string]any); ok {
		return mfaRows(requirement)
	}
	var life any = "∞" // a root token does not expire
	if n, ok := auth["lease_duration"].(json.Number); ok && n != "0" {
		life = formatSeconds(n)
	}
	rows := []Row{
		{"token", auth["client_token"]}, {"token_accessor", auth["accessor"]}, {"token_duration", life},
		{"token_renewable", auth["renewable"]},
		{"token_policies", quotedList(auth["token_policies"])},
		{"identity_policies", quotedList(auth["identity_policies"])}, {"policies", quotedList(auth["policies"])},
	}
	meta, _ := auth["metadata"].(map[string]any)
	for _, k := range slices.Sorted(maps.Keys(meta)) {
		rows = append(rows, Row{"token_meta_" + k, meta[k]})
	}
	return rows
}

// mfaRows describes a login that waits for passcodes, with Vault's keys.
func mfaRows(requirement map[string]any) []Row {
	rows := []Row{{"mfa_request_id", requirement["mfa_request_id"]}}
	constraints, _ := requirement["mfa_constraints"].(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(constraints)) {
		constraint, _ := constraints[name].(map[string]any)
		methods, _ := constraint["any"].([]any)
		for _, m := range methods {
			method, _ := m.(map[string]any)
			for _, key := range []string{"id", "uses_passcode", "name"} {
				if method[key] != nil {
					rows = append(rows, Row{
						"mfa_constraint_" + name + "_" + Text(method["type"]) + "_" + key, method[key],
					})
				}
			}
		}
	}
	return rows
}

// authFields maps -field names to keys of the response's "auth" object.
var authFields = map[string]string{
	"token": "client_token", "token_accessor": "accessor", "token_duration": "lease_duration",
	"token_renewable": "renewable",
	"token_policies":  "token_policies", "identity_policies": "identity_policies", "policies": "policies",
}

// fieldOf returns the value that -field selects, or nil. Durations remain numbers of seconds.
func fieldOf(a *client.Response, name string) any {
	if info, key := a.WrapInfo(), wrapFields[name]; info != nil && key != "" {
		return info[key]
	}
	auth, ok := a.Fields["auth"].(map[string]any)
	if requirement, pending := auth["mfa_requirement"].(map[string]any); pending {
		return requirement[name] // there is no token yet
	}
	if key := authFields[name]; ok && key != "" {
		return auth[key]
	}
	data := a.Data()
	if data == nil {
		data = bareFields(a.Fields)
	}
	if v, ok := data[name]; ok {
		return v
	}
	switch name {
	case "refresh_interval":
		return a.Fields["lease_duration"]
	case "lease_duration", "lease_id", "renewable", "request_id", "data":
		return a.Fields[name]
	}
	return nil
}

// wrapFields maps -field names to keys of the response's "wrap_info" object.
var wrapFields = map[string]string{
	"wrapping_token": "token", "wrapping_accessor": "accessor", "wrapping_token_ttl": "ttl",
	"wrapping_token_creation_time": "creation_time",
	"wrapping_token_creation_path": "creation_path", "wrapped_accessor": "wrapped_accessor",
}

func wrapRows(info map[string]any) []Row {
	ttl, _ := info["ttl"].(json.Number)
	rows := []Row{
		{"wrapping_token:", info["token"]}, {"wrapping_accessor:", info["accessor"]},
		{"wrapping_token_ttl:", formatSeconds(ttl)},
		{"wrapping_token_creation_time:", creationTime(info["creation_time"])},
		{"wrapping_token_creation_path:", info["creation_path"]},
	}
	if accessor := info["wrapped_accessor"]; accessor != nil {
		rows = append(rows, Row{"wrapped_accessor:", accessor})
	}
	return rows
}

// creationTime formats a wrapping token's creation time like Vault's CLI.
func creationTime(v any) any {
	text, _ := v.(string)
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return v
	}
	return t.String()
}
