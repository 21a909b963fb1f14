package acl

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/field"
)

// constraints maps the lower-case name of a parameter to its listed values. An empty list stands
// for any value.
type constraints map[string][]any

// newConstraints decodes the JSON values and normalizes them in the same way as the values of a
// request.
func newConstraints(in map[string][]string) constraints {
	if len(in) == 0 {
		return nil
	}
	out := make(constraints, len(in))
	for k, texts := range in {
		vs := make([]any, len(texts))
		for i, text := range texts {
			vs[i] = normalizePolicyNames(k, decodeJSON(text))
		}
		out[k] = vs
	}
	return out
}

// decodeJSON returns the value of JSON text. Invalid JSON yields a value that equals no other.
func decodeJSON(text string) any {
	n := len(text)
	quoted := n > 1 && text[0] == '"' && text[n-1] == '"'
	if quoted && strings.IndexByte(text, '\\') < 0 {
		return text[1 : n-1]
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	var v any
	if err := d.Decode(&v); err != nil {
		return struct{}{}
	}
	return v
}

// constrainsParameters reports whether p has required, denied or allowed parameters.
func (p *permission) constrainsParameters() bool {
	return len(p.required)+len(p.denied)+len(p.allowed) > 0
}

// allowsParameters checks the data of r, as it is written, against the required, denied and allowed
// parameters.
func (p *permission) allowsParameters(r *Request) bool {
	if r.Op == Delete || r.Op == List {
		return true
	}
	for _, k := range p.required {
		v, sent := r.Data[k]
		if sent && p.allowed.evadedBy(k, v) {
			return false
		}
		if !sent && !r.leavesOpen(k) {
			return false
		}
	}
	if r.Named != "" && p.forbids(r.Named) {
		return false
	}
	return len(r.Data) == 0 || (!p.denied.deny(r.Data) && p.allowed.allow(r.Data))
}

// forbids reports whether a parameter is refused with every value.
func (p *permission) forbids(name string) bool {
	denied, isDenied := p.denied[name]
	_, allDenied := p.denied["*"]
	_, isAllowed := p.allowed[name]
	_, allAllowed := p.allowed["*"]
	everyValueDenied := isDenied && len(denied) == 0
	notAllowed := len(p.allowed) > 0 && !isAllowed && !allAllowed
	return allDenied || everyValueDenied || notAllowed
}

// evadedBy reports whether v, the value of a required key, is an empty string or list that the
// allowed values of the key do not include. Such a value has no element that could be refused, and
// would select the default as an absent field does.
func (c constraints) evadedBy(key string, v any) bool {
	switch v.(type) {
	case string, []string, []any:
		return len(elements(v)) == 0 && len(c[key]) > 0 && !listed(v, c[key])
	}
	return false
}

func (c constraints) deny(data map[string]any) bool {
	if len(c) == 0 {
		return false
	}
	if _, all := c["*"]; all {
		return true
	}
	for k, v := range data {
		key := strings.ToLower(k)
		list, ok := c[key]
		if !ok {
			continue
		}
		v = normalizePolicyNames(key, v)
		if len(list) == 0 || denied(v, list) {
			return true
		}
		if slices.ContainsFunc(elements(v), func(e any) bool { return denied(e, list) }) {
			return true
		}
	}
	return false
}

func (c constraints) allow(data map[string]any) bool {
	_, all := c["*"]
	if len(c) == 0 || (all && len(c) == 1) {
		return true
	}
	for k, v := range data {
		key := strings.ToLower(k)
		list, ok := c[key]
		switch {
		case !ok && !all:
			return false
		case ok && len(list) > 0 && !allListed(normalizePolicyNames(key, v), list):
			return false
		}
	}
	return true
}

// allListed reports whether list contains v, or each element of v.
func allListed(v any, list []any) bool {
	if listed(v, list) {
		return true
	}
	switch v.(type) {
	case string, []string, []any:
		return !slices.ContainsFunc(elements(v), func(e any) bool { return !listed(e, list) })
	}
	return false
}

// elements returns the elements of a list. A string with commas counts as a list.
func elements(v any) []any {
	switch v := v.(type) {
	case []any:
		return v
	case []string: // from a query
		out := make([]any, len(v))
		for i, e := range v {
			out[i] = e
		}
		return out
	case string:
		if v == "" {
			return nil
		}
		var out []any
		for e := range strings.SplitSeq(v, ",") {
			out = append(out, strings.TrimSpace(e))
		}
		return out
	}
	return nil
}

// normalizePolicyNames normalizes policy names as they are stored: lower case, without surrounding
// space. Otherwise "Admin" or " admin" would pass where "admin" is denied.
func normalizePolicyNames(key string, v any) any {
	if !field.IsPolicyList(key) {
		return v
	}
	switch v := v.(type) {
	case string:
		return strings.ToLower(strings.TrimSpace(v))
	case []string:
		return normalizePolicyNames(key, elements(v))
	case []any:
		out := make([]any, len(v))
		for i, e := range v {
			out[i] = normalizePolicyNames(key, e)
		}
		return out
	}
	return v
}

// listed reports whether list contains v. Listed strings may have a "*" at either end.
func listed(v any, list []any) bool {
	s, isString := v.(string)
	for _, w := range list {
		if pattern, ok := w.(string); ok {
			if isString && matchEndGlob(pattern, s) {
				return true
			}
		} else if equalValue(w, v) {
			return true
		}
	}
	return false
}

// denied reports whether list contains v or an equivalent value. The API accepts "0" for 0, and
// "true" or 1 for true.
func denied(v any, list []any) bool {
	return listed(v, list) ||
		slices.ContainsFunc(list, func(w any) bool { return equivalent(w, v) || equivalent(v, w) })
}

// equivalent reports whether the API accepts v as another notation of the flag or number a.
func equivalent(a, v any) bool {
	var text string
	switch v := v.(type) {
	case string:
		text = strings.TrimSpace(v)
	case json.Number:
		text = v.String()
	}
	switch a := a.(type) {
	case bool:
		b, err := strconv.ParseBool(text)
		return err == nil && a == b
	case json.Number:
		return sameNumber(a, json.Number(text))
	}
	return false
}

func sameNumber(a, b json.Number) bool {
	i, err := a.Int64()
	if j, other := b.Int64(); err == nil && other == nil {
		return i == j
	}
	x, err := a.Float64()
	y, other := b.Float64()
	return err == nil && other == nil && x == y
}

// equalValue reports whether a listed value and a value of a request are equal. Objects are never
// equal, as in Vault.
func equalValue(a, b any) bool {
	switch a := a.(type) {
	case nil:
		return b == nil
	case json.Number:
		x, ok := b.(json.Number)
		return ok && sameNumber(a, x)
	case bool:
		x, ok := b.(bool)
		return ok && a == x
	case string:
		x, ok := b.(string)
		return ok && a == x
	case []any:
		x, ok := b.([]any)
		return ok && slices.EqualFunc(a, x, equalValue)
	}
	return false
}

// matchEndGlob reports whether s matches pattern. A "*" at either end of pattern matches any text,
// but "*" alone is no pattern.
func matchEndGlob(pattern, s string) bool {
	if len(pattern) < 2 {
		return s == pattern
	}
	inner, open := strings.CutPrefix(pattern, "*")
	inner, end := strings.CutSuffix(inner, "*")
	switch {
	case open && end:
		return strings.Contains(s, inner)
	case end:
		return strings.HasPrefix(s, inner)
	case open:
		return strings.HasSuffix(s, inner)
	}
	return s == pattern
}
