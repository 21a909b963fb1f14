package wire

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"
)

// jsonWriter encodes the most frequent responses without reflection and appends them to b. The
// output equals that of encoding/json (see TestJSONWriter), which also encodes all other values.
// err is the first error of encoding/json.
type jsonWriter struct {
	b   []byte
	err error
}

// name starts the next member of the current object.
func (w *jsonWriter) name(n string) {
	if last := w.b[len(w.b)-1]; last != '{' {
		w.b = append(w.b, ',')
	}
	w.b = append(w.b, '"')
	w.b = append(w.b, n...) // the names here need no escapes
	w.b = append(w.b, '"', ':')
}

// any encodes v with encoding/json.
func (w *jsonWriter) any(v any) {
	b, err := json.Marshal(v)
	w.b, w.err = append(w.b, b...), cmp.Or(w.err, err)
}

// quote writes a string. Strings that need escaping are passed to encoding/json.
func (w *jsonWriter) quote(s string) {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c >= utf8.RuneSelf || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			w.any(s)
			return
		}
	}
	w.b = append(w.b, '"')
	w.b = append(w.b, s...)
	w.b = append(w.b, '"')
}

// text writes a member of the current object, as do all methods that take a name.
func (w *jsonWriter) text(name, s string) {
	w.name(name)
	w.quote(s)
}

func (w *jsonWriter) int(name string, n int64) {
	w.name(name)
	w.b = strconv.AppendInt(w.b, n, 10)
}

func (w *jsonWriter) bool(name string, v bool) {
	w.name(name)
	w.b = strconv.AppendBool(w.b, v)
}

func (w *jsonWriter) null() { w.b = append(w.b, "null"...) }

func (w *jsonWriter) begin(c byte) { w.b = append(w.b, c) }

func (w *jsonWriter) end(c byte) { w.b = append(w.b, c) }

// time writes t, null if there is none.
func (w *jsonWriter) time(name string, t *time.Time) {
	w.name(name)
	if t == nil {
		w.null()
		return
	}
	w.b = append(w.b, '"')
	w.b = t.AppendFormat(w.b, time.RFC3339Nano)
	w.b = append(w.b, '"')
}

func (w *jsonWriter) texts(name string, list []string) {
	w.name(name)
	if list == nil {
		w.null()
		return
	}
	w.begin('[')
	for i, s := range list {
		if i > 0 {
			w.b = append(w.b, ',')
		}
		w.quote(s)
	}
	w.end(']')
}

func (w *jsonWriter) pairs(name string, m map[string]string) {
	w.name(name)
	if m == nil {
		w.null()
		return
	} else if len(m) > 1 {
		w.sortedPairs(m)
		return
	}
	w.begin('{')
	for k, v := range m {
		w.quote(k)
		w.b = append(w.b, ':')
		w.quote(v)
	}
	w.end('}')
}

func (w *jsonWriter) sortedPairs(m map[string]string) {
	w.begin('{')
	for i, k := range slices.Sorted(maps.Keys(m)) {
		if i > 0 {
			w.b = append(w.b, ',')
		}
		w.quote(k)
		w.b = append(w.b, ':')
		w.quote(m[k])
	}
	w.end('}')
}

// optionalText omits an empty member, as the tag omitempty does.
func (w *jsonWriter) optionalText(name, s string) {
	if s != "" {
		w.text(name, s)
	}
}

func (w *jsonWriter) optionalTexts(name string, list []string) {
	if len(list) > 0 {
		w.texts(name, list)
	}
}

func (w *jsonWriter) optionalInt(name string, n int64) {
	if n != 0 {
		w.int(name, n)
	}
}

// write grows the buffer once, up front. Regrowing a list of millions of keys would stall all
// requests, because the garbage collector cannot stop a thread while it copies memory.
func (l keyList[T]) write(w *jsonWriter) {
	size := 1024 // room for the envelope
	for _, k := range l.Keys {
		size += len(k) + len(`"",`)
	}
	w.b = slices.Grow(w.b, size)
	w.begin('{')
	w.name("keys")
	w.begin('[')
	for i, k := range l.Keys {
		if i > 0 {
			w.b = append(w.b, ',')
		}
		w.quote(string(k))
	}
	w.end(']')
	w.end('}')
}

// data writes the data of a response.
func (w *jsonWriter) data(data any) {
	switch d := data.(type) {
	case nil:
		w.null()
	case Encoded:
		w.b = append(w.b, d...)
	case *TokenData:
		w.token(d)
	case interface{ write(*jsonWriter) }:
		d.write(w)
	default:
		w.any(d)
	}
}

// EncodeData returns the data or the plain body of rs as JSON without spaces, and nil if rs has neither
// or cannot be encoded.
func (rs *Response) EncodeData() []byte {
	data := rs.Data
	if rs.PlainBody != nil {
		data = rs.PlainBody
	}
	if data == nil {
		return nil
	}
	w := jsonWriter{b: make([]byte, 0, 512)}
	if _, encoded := data.(Encoded); encoded {
		w.any(data) // validates it, and removes spaces
	} else {
		w.data(data)
	}
	if w.err != nil {
		return nil
	}
	return w.b
}

// envelope writes a complete response.
func (w *jsonWriter) envelope(e *envelope) {
	w.begin('{')
	w.text("request_id", e.RequestID)
	w.text("lease_id", e.LeaseID)
	w.bool("renewable", e.Renewable)
	w.int("lease_duration", e.LeaseDuration)
	w.name("data")
	w.data(e.Data)
	w.name("wrap_info")
	w.data(e.WrapInfo)
	w.texts("warnings", e.Warnings)
	w.name("auth")
	if e.Auth == nil {
		w.null()
	} else {
		w.auth(e.Auth)
	}
	w.text("mount_type", e.MountType)
	w.end('}')
}

func (w *jsonWriter) auth(a *Auth) {
	w.begin('{')
	w.text("client_token", string(a.ClientToken))
	w.text("accessor", string(a.Accessor))
	w.texts("policies", a.Policies)
	w.optionalTexts("token_policies", a.TokenPolicies)
	w.optionalTexts("identity_policies", a.IdentityPolicies)
	w.pairs("metadata", a.Metadata)
	w.int("lease_duration", a.LeaseDuration)
	w.bool("renewable", a.Renewable)
	w.text("entity_id", a.EntityID)
	w.text("token_type", a.TokenType)
	w.bool("orphan", a.Orphan)
	w.name("mfa_requirement")
	if a.MFARequirement == nil {
		w.null()
	} else {
		w.any(a.MFARequirement)
	}
	w.int("num_uses", int64(a.NumUses))
	w.end('}')
}

// token writes the data of a lookup. It must follow the omitempty tags of TokenData.
func (w *jsonWriter) token(d *TokenData) {
	w.begin('{')
	w.text("accessor", string(d.Accessor))
	w.optionalTexts("bound_cidrs", d.BoundCIDRs)
	if d.Budget != nil {
		w.name("budget")
		w.budget(d.Budget)
	}
	w.int("creation_time", d.CreationTime)
	w.int("creation_ttl", d.CreationTTL)
	w.optionalTexts("creators", d.Creators)
	w.text("display_name", d.DisplayName)
	w.text("entity_id", d.EntityID)
	w.time("expire_time", d.ExpireTime)
	w.int("explicit_max_ttl", d.ExplicitMaxTTL)
	w.optionalText("full_name", d.FullName)
	w.text("id", string(d.ID))
	w.optionalTexts("identity_policies", d.IdentityPolicies)
	if d.IssueTime != nil {
		w.time("issue_time", d.IssueTime)
	}
	w.optionalTexts("issuers", d.Issuers)
	w.optionalText("key_hint", string(d.KeyHint))
	if d.LastRenewal != nil {
		w.time("last_renewal", d.LastRenewal)
	}
	w.optionalInt("last_renewal_time", d.LastRenewalTime)
	if !d.LastUsed.IsZero() {
		w.time("last_used", &d.LastUsed)
	}
	if d.Limits != nil {
		w.name("limits")
		w.limits(d.Limits)
	}
	w.optionalTexts("locks", d.Locks)
	w.pairs("meta", d.Meta)
	w.int("num_uses", int64(d.NumUses))
	w.bool("orphan", d.Orphan)
	w.text("path", d.Path)
	w.optionalInt("period", d.Period)
	w.texts("policies", d.Policies)
	if !d.PreviousKeyEnd.IsZero() {
		w.time("previous_key_expire_time", &d.PreviousKeyEnd)
	}
	if d.Renewable != nil {
		w.bool("renewable", *d.Renewable)
	}
	w.optionalText("role", d.Role)
	if !d.RotationTime.IsZero() {
		w.time("rotation_time", &d.RotationTime)
	}
	if d.TrackUsage {
		w.bool("track_usage", true)
	}
	w.int("ttl", d.TTL)
	w.text("type", d.Type)
	w.end('}')
}
