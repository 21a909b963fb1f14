package httpapi

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
)

// checkQueryRestrictions refuses a write whose query has a restriction, such as a TTL, that its
// body lacks. A write takes its parameters only from the body, so it would grant or overwrite more
// than the client has asked for.
func checkQueryRestrictions(rq *request.Context, rt *request.Route, op *request.Operation) error {
	r := rq.Input.HTTP
	if r.URL.RawQuery == "" || op.StoresBody || rt.Has(request.Streamed) {
		return nil
	}
	if r.Method != http.MethodPost && r.Method != http.MethodPut && r.Method != http.MethodPatch {
		return nil
	}
	query := r.URL.Query()
	options, _ := rq.Input.Data["options"].(map[string]any) // KV has its cas among the options
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if slices.Contains(rt.QueryFields, name) {
			continue
		}
		inBody := rq.Input.Data[name]
		if options[name] != nil {
			inBody = options[name]
		}
		declared := op.Fields[name] != 0
		for _, value := range query[name] {
			if inBody != nil && isSameValue(name, op.Fields[name], value, inBody) {
				continue
			}
			restricts := declared && isRestriction(name, value)
			if restricts || (!declared && isLostRestriction(rt.AllFields(op), name, value)) {
				return apierror.BadRequest("the query's %s would have no effect, and nothing was done: "+
					"a write takes its parameters from the body", request.QuoteName(name))
			}
		}
	}
	return nil
}

// isLostRestriction reports whether a write would refuse the unknown parameter in its body.
func isLostRestriction(fields engine.Fields, name, value string) bool {
	return field.CheckIgnored(fields, map[string]any{name: value}, []string{name}) != nil
}

// isSameValue reports whether a parameter of the query only repeats the body.
func isSameValue(name string, kind engine.Kind, inQuery string, inBody any) bool {
	if same := inQuery == fmt.Sprint(inBody); same || kind == 0 {
		return same
	}
	a, okA := field.Used(name, kind, inQuery)
	b, okB := field.Used(name, kind, inBody)
	return okA && okB && slices.EqualFunc(a.Elements, b.Elements, func(x, y field.Element) bool { return x.Canonical == y.Canonical })
}

// isRestriction reports whether a parameter limits a lifetime, uses, policies or callers, or is a check-and-set.
func isRestriction(name, value string) bool {
	if allows, err := strconv.ParseBool(value); name == "renewable" {
		return err == nil && !allows
	}
	unlimited := value == "0" && name != "cas" // cas=0 allows only a creation
	if value == "" || value == "false" || unlimited {
		return false
	}
	name = strings.TrimPrefix(strings.TrimPrefix(name, "token_"), "secret_id_")
	switch first, _, _ := strings.Cut(name, "_"); first {
	case "cas", "bound", "bind", "allowed", "disallowed":
		return true
	}
	return strings.HasSuffix(name, "ttl") || slices.Contains([]string{
		"expiration", "lease", "period", "not_after", "num_uses", "policies", "no_default_policy", "cidr_list", "audience",
		"disabled", "disable",
	}, name)
}
