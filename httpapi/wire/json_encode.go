package wire

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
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

// verbatim holds the bytes that encoding/json never escapes.
var verbatim = func() (table [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		table[c] = !strings.ContainsRune(`"\<>&`, c)
	}
	return table
}()

// text writes a string. Strings that need escaping are passed to encoding/json.
func (w *jsonWriter) text(s string) {
	for i := range len(s) {
		if !verbatim[s[i]] {
			w.any(s)
			return
		}
	}
	w.b = append(w.b, '"')
	w.b = append(w.b, s...)
	w.b = append(w.b, '"')
}

func (w *jsonWriter) int(n int64) { w.b = strconv.AppendInt(w.b, n, 10) }

func (w *jsonWriter) bool(v bool) { w.b = strconv.AppendBool(w.b, v) }

func (w *jsonWriter) null() { w.b = append(w.b, "null"...) }

func (w *jsonWriter) begin(c byte) { w.b = append(w.b, c) }

func (w *jsonWriter) end(c byte) { w.b = append(w.b, c) }

// time writes t, null if there is none.
func (w *jsonWriter) time(t *time.Time) {
	if t == nil {
		w.null()
		return
	}
	w.b = append(w.b, '"')
	w.b = t.AppendFormat(w.b, time.RFC3339Nano)
	w.b = append(w.b, '"')
}

func (w *jsonWriter) texts(list []string) {
	if list == nil {
		w.null()
		return
	}
	w.begin('[')
	for i, s := range list {
		if i > 0 {
			w.b = append(w.b, ',')
		}
		w.text(s)
	}
	w.end(']')
}

func (w *jsonWriter) pairs(m map[string]string) {
	switch len(m) {
	case 0:
		if m == nil {
			w.null()
		} else {
			w.b = append(w.b, "{}"...)
		}
		return
	case 1:
	default:
		w.sortedPairs(m)
		return
	}
	w.begin('{')
	for k, v := range m {
		w.text(k)
		w.b = append(w.b, ':')
		w.text(v)
	}
	w.end('}')
}

func (w *jsonWriter) sortedPairs(m map[string]string) {
	w.begin('{')
	for i, k := range slices.Sorted(maps.Keys(m)) {
		if i > 0 {
			w.b = append(w.b, ',')
		}
		w.text(k)
		w.b = append(w.b, ':')
		w.text(m[k])
	}
	w.end('}')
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
		w.text(string(k))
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
	w.name("request_id")
	w.text(e.RequestID)
	w.name("lease_id")
	w.text(e.LeaseID)
	w.name("renewable")
	w.bool(e.Renewable)
	w.name("lease_duration")
	w.int(e.LeaseDuration)
	w.name("data")
	w.data(e.Data)
	w.name("wrap_info")
	if e.WrapInfo == nil {
		w.null()
	} else {
		w.any(e.WrapInfo)
	}
	w.name("warnings")
	w.texts(e.Warnings)
	w.name("auth")
	if e.Auth == nil {
		w.null()
	} else {
		w.auth(e.Auth)
	}
	w.name("mount_type")
	w.text(e.MountType)
	w.end('}')
}

func (w *jsonWriter) auth(a *Auth) {
	w.begin('{')
	w.name("client_token")
	w.text(string(a.ClientToken))
	w.name("accessor")
	w.text(string(a.Accessor))
	w.name("policies")
	w.texts(a.Policies)
	if len(a.TokenPolicies) > 0 {
		w.name("token_policies")
		w.texts(a.TokenPolicies)
	}
	if len(a.IdentityPolicies) > 0 {
		w.name("identity_policies")
		w.texts(a.IdentityPolicies)
	}
	w.name("metadata")
	w.pairs(a.Metadata)
	w.name("lease_duration")
	w.int(a.LeaseDuration)
	w.name("renewable")
	w.bool(a.Renewable)
	w.name("entity_id")
	w.text(a.EntityID)
	w.name("token_type")
	w.text(a.TokenType)
	w.name("orphan")
	w.bool(a.Orphan)
	w.name("mfa_requirement")
	if a.MFARequirement == nil {
		w.null()
	} else {
		w.any(a.MFARequirement)
	}
	w.name("num_uses")
	w.int(int64(a.NumUses))
	w.end('}')
}

// token writes the data of a lookup. It must follow the omitempty tags of TokenData.
func (w *jsonWriter) token(d *TokenData) {
	w.begin('{')
	w.name("accessor")
	w.text(string(d.Accessor))
	if d.Approval != nil {
		w.name("approval")
		w.any(d.Approval)
	}
	w.constraints(&d.Constraints)
	if len(d.BoundCIDRs) > 0 {
		w.name("bound_cidrs")
		w.texts(d.BoundCIDRs)
	}
	if d.Budget != nil {
		w.name("budget")
		w.budget(d.Budget)
	}
	w.name("creation_time")
	w.int(d.CreationTime)
	w.name("creation_ttl")
	w.int(d.CreationTTL)
	if len(d.Creators) > 0 {
		w.name("creators")
		w.texts(d.Creators)
	}
	w.name("display_name")
	w.text(d.DisplayName)
	w.name("entity_id")
	w.text(d.EntityID)
	w.name("expire_time")
	w.time(d.ExpireTime)
	w.name("explicit_max_ttl")
	w.int(d.ExplicitMaxTTL)
	if d.FullName != "" {
		w.name("full_name")
		w.text(d.FullName)
	}
	w.name("id")
	w.text(string(d.ID))
	if len(d.IdentityPolicies) > 0 {
		w.name("identity_policies")
		w.texts(d.IdentityPolicies)
	}
	if d.IssueTime != nil {
		w.name("issue_time")
		w.time(d.IssueTime)
	}
	if len(d.Issuers) > 0 {
		w.name("issuers")
		w.texts(d.Issuers)
	}
	if d.KeyHint != "" {
		w.name("key_hint")
		w.text(string(d.KeyHint))
	}
	if d.LastRenewal != nil {
		w.name("last_renewal")
		w.time(d.LastRenewal)
	}
	if d.LastRenewalTime != 0 {
		w.name("last_renewal_time")
		w.int(d.LastRenewalTime)
	}
	if !d.LastUsed.IsZero() {
		w.name("last_used")
		w.time(&d.LastUsed)
	}
	if d.Limits != nil {
		w.name("limits")
		w.limits(d.Limits)
	}
	if len(d.Locks) > 0 {
		w.name("locks")
		w.texts(d.Locks)
	}
	w.name("meta")
	w.pairs(d.Meta)
	if d.NamespacePath != "" {
		w.name("namespace_path")
		w.text(d.NamespacePath)
	}
	w.name("num_uses")
	w.int(int64(d.NumUses))
	w.name("orphan")
	w.bool(d.Orphan)
	w.name("path")
	w.text(d.Path)
	if d.Period != 0 {
		w.name("period")
		w.int(d.Period)
	}
	w.name("policies")
	w.texts(d.Policies)
	if !d.PreviousKeyEnd.IsZero() {
		w.name("previous_key_expire_time")
		w.time(&d.PreviousKeyEnd)
	}
	if d.Renewable != nil {
		w.name("renewable")
		w.bool(*d.Renewable)
	}
	if d.Role != "" {
		w.name("role")
		w.text(d.Role)
	}
	if !d.RotationTime.IsZero() {
		w.name("rotation_time")
		w.time(&d.RotationTime)
	}
	if d.TrackUsage {
		w.name("track_usage")
		w.bool(true)
	}
	w.name("ttl")
	w.int(d.TTL)
	w.name("type")
	w.text(d.Type)
	w.end('}')
}
