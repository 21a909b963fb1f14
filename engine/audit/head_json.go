package audit

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/tokengrove/grove/fsm/token"
)

// jsonWriter writes the "auth", "request" and "response" objects as encoding/json does, but without reflection for their
// usual fields, because every request has them. TestHeadEqualsEncodingJSON fails if a field is missing here.
// The methods with a name omit an empty value.
type jsonWriter struct {
	b   []byte
	err error
}

func (w *jsonWriter) auth(a *Auth) {
	w.raw("{")
	w.text("accessor", a.Accessor)
	w.texts("actors", a.Actors)
	w.texts("audience", a.Audience)
	w.reflected("binding", a.Binding, a.Binding != nil)
	w.text("budget", a.Budget)
	w.text("client_token", a.ClientToken)
	w.texts("creators", a.Creators)
	w.text("display_name", a.DisplayName)
	w.text("entity_id", a.EntityID)
	w.texts("groups", a.Groups)
	w.number("groups_omitted", int64(a.GroupsOmitted))
	w.texts("identity_policies", a.IdentityPolicies)
	w.reflected("limits", a.Limits, a.Limits != nil)
	w.texts("locks", a.Locks)
	w.pairs("metadata", a.Metadata)
	w.number("num_uses", int64(a.NumUses))
	if len(a.Origin) > 0 {
		writeList(w.key("origin"), a.Origin, func(l token.Line) {
			writeList(w, l, func(s token.Step) { w.b = s.AppendJSON(w.b) })
		})
	}
	w.text("owner", a.Owner)
	w.texts("policies", a.Policies)
	if a.PolicyResults != nil {
		w.key("policy_results").policyResults(a.PolicyResults)
	}
	w.number("remaining_uses", int64(a.RemainingUses))
	w.texts("scope", a.Scope)
	w.texts("token_policies", a.TokenPolicies)
	w.text("token_issue_time", a.TokenIssueTime)
	w.number("token_ttl", a.TokenTTL)
	w.text("token_type", a.TokenType)
	w.raw("}")
}

func (w *jsonWriter) policyResults(r *PolicyResults) {
	w.b = strconv.AppendBool(append(w.b, `{"allowed":`...), r.Allowed)
	if len(r.GrantingPolicies) > 0 {
		writeList(w.key("granting_policies"), r.GrantingPolicies, func(p Policy) {
			w.raw("{")
			w.text("name", p.Name)
			w.text("namespace_id", p.NamespaceID)
			w.key("type").quote(p.Type)
			w.raw("}")
		})
	}
	w.reflected("refused_by_limits", true, r.RefusedByLimits)
	w.raw("}")
}

func (w *jsonWriter) request(q *Request) {
	w.raw("{")
	w.text("client_certificate_serial_number", q.ClientCertificateSerialNumber)
	w.text("client_id", q.ClientID)
	w.text("client_token", q.ClientToken)
	w.text("client_token_accessor", q.ClientTokenAccessor)
	w.data(q.Data)
	w.reflected("headers", q.Headers, len(q.Headers) > 0)
	w.text("id", q.ID)
	w.number("kv_version", int64(q.KVVersion))
	w.text("mount_accessor", q.Mount.Accessor)
	w.text("mount_class", q.Mount.Class)
	w.text("mount_point", q.Mount.Point)
	w.text("mount_running_version", q.Mount.RunningVersion)
	w.text("mount_type", q.Mount.Type)
	if q.Namespace != nil {
		w.key("namespace").raw("{")
		w.text("id", q.Namespace.ID)
		w.text("path", q.Namespace.Path)
		w.raw("}")
	}
	w.text("operation", q.Operation)
	w.text("path", q.Path)
	w.text("remote_address", q.RemoteAddress)
	w.number("remote_port", int64(q.RemotePort))
	w.number("wrap_ttl", q.WrapTTL)
	w.raw("}")
}

// response writes p. writeData writes the member "data", if there is one.
func (w *jsonWriter) response(p *Response, writeData func()) {
	w.raw("{")
	w.reflected("access_request", p.AccessRequest, p.AccessRequest != nil)
	if p.Auth != nil {
		w.key("auth").auth(p.Auth)
	}
	writeData()
	w.reflected("headers", p.Headers, len(p.Headers) > 0)
	w.reflected("mfa", p.MFA, p.MFA != nil)
	w.text("mount_accessor", p.Accessor)
	w.text("mount_class", p.Class)
	w.text("mount_point", p.Point)
	w.text("mount_running_plugin_version", p.RunningVersion)
	w.text("mount_type", p.Type)
	if p.Outcome != nil {
		w.key("outcome").outcome(p.Outcome)
	}
	w.reflected("secret", p.Secret, p.Secret != nil)
	w.texts("warnings", p.Warnings)
	w.reflected("wrap_info", p.WrapInfo, p.WrapInfo != nil)
	w.raw("}")
}

func (w *jsonWriter) outcome(o *Outcome) {
	w.raw("{")
	w.text("access", string(o.Access))
	w.number("case_insensitive_from", int64(o.CaseInsensitiveFrom))
	w.reflected("dry_run", true, o.DryRun)
	w.number("index", int64(o.Index))
	w.text("object", o.Object)
	w.reflected("old_version", true, o.OldVersion)
	w.reflected("replayed", true, o.Replayed)
	w.reflected("stale", true, o.Stale)
	w.b = strconv.AppendInt(w.key("status").b, int64(o.Status), 10)
	if o.Subjects != nil {
		w.reflected("subjects", o.Subjects, true)
	}
	w.number("version", int64(o.Version))
	if len(o.WrappedValue) > 0 {
		w.reflected("wrapped_value", o.WrappedValue, true)
	}
	w.raw("}")
}

// data writes the member "data", unless it is empty.
func (w *jsonWriter) data(m map[string]any) {
	if len(m) > 0 {
		writeObject(w.key("data"), m, w.value)
	}
}

func (w *jsonWriter) value(v any) {
	switch v := v.(type) {
	case string:
		w.quote(v)
		return
	case bool:
		w.b = strconv.AppendBool(w.b, v)
		return
	case []any:
		if v != nil {
			writeList(w, v, w.value)
			return
		}
	}
	text, err := json.Marshal(v)
	w.b, w.err = append(w.b, text...), cmp.Or(w.err, err)
}

func (w *jsonWriter) raw(s string)   { w.b = append(w.b, s...) }
func (w *jsonWriter) quote(s string) { w.b = token.AppendJSONText(w.b, s) }

// separate writes a comma, unless an object or a list has just begun.
func (w *jsonWriter) separate() {
	if last := w.b[len(w.b)-1]; last != '{' && last != '[' {
		w.raw(",")
	}
}

// key starts a member whose name needs no escapes.
func (w *jsonWriter) key(name string) *jsonWriter {
	w.separate()
	w.b = append(append(append(w.b, '"'), name...), `":`...)
	return w
}

func (w *jsonWriter) text(name, value string) {
	if value != "" {
		w.key(name).quote(value)
	}
}

func (w *jsonWriter) number(name string, value int64) {
	if value != 0 {
		w.b = strconv.AppendInt(w.key(name).b, value, 10)
	}
}

func (w *jsonWriter) texts(name string, values []string) {
	if len(values) > 0 {
		writeList(w.key(name), values, w.quote)
	}
}

func (w *jsonWriter) pairs(name string, values map[string]string) {
	if len(values) > 0 {
		writeObject(w.key(name), values, w.quote)
	}
}

// reflected leaves a value to encoding/json.
func (w *jsonWriter) reflected(name string, value any, present bool) {
	if present {
		w.key(name).value(value)
	}
}

func writeObject[T any](w *jsonWriter, values map[string]T, write func(T)) {
	keys := make([]string, 0, 8)
	for k := range values { // order: sorted below
		keys = append(keys, k)
	}
	slices.Sort(keys)
	w.raw("{")
	for _, k := range keys {
		w.separate()
		w.quote(k)
		w.raw(":")
		write(values[k])
	}
	w.raw("}")
}

func writeList[T any](w *jsonWriter, list []T, write func(T)) {
	w.raw("[")
	for _, element := range list {
		w.separate()
		write(element)
	}
	w.raw("]")
}
