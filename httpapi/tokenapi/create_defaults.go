package tokenapi

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// createOperation declares an operation that creates a token.
func createOperation(h request.Handler) request.Operation {
	return request.WriteWithReplay(createFields, h, showCreated).AsFrequent().WithDefaults(creationDefaults)
}

// creationRoute stands for the routes of creation when another route checks the right to create.
var creationRoute = &request.Route{Ops: request.Ops{acl.Update: {Fields: createFields, Defaults: creationDefaults}}}

// creationDefaults returns the settings that a new token gets if the request leaves them out. The
// TTL is not among them: in Vault, a list of allowed TTLs admits a request without one.
func creationDefaults(rq *request.Context) map[string]any {
	d := &tokenDraft{rq: rq}
	name, ok := strings.CutPrefix(rq.Path, createPath+"/")
	if !ok {
		name = rq.Fields.Text("role_name")
	}
	if name != "" {
		d.role, _ = findRole(rq, name)
	}
	if d.applyRole() != nil {
		return nil // the creation fails in the same way
	}
	defaults := map[string]any{
		"type": cmp.Or(d.kind(), "service"), "renewable": d.rec.Renewable && d.kind() != "batch",
		"num_uses": strconv.Itoa(int(d.rec.NumUses)), "no_default_policy": false,
	}
	if d.role == nil || d.role.explicitMax() == 0 {
		defaults["explicit_max_ttl"] = "0"
	}
	// Sudo is not known yet, so choosePolicies may fail if the request names policies. Such a request
	// needs no default for them.
	if d.choosePolicies() == nil {
		defaults["no_default_policy"] = !d.rec.HasPolicy(policy.Default)
		defaults["policies"] = slices.DeleteFunc(d.rec.Policies, func(name string) bool {
			return name == policy.Default
		})
	}
	return defaults
}
