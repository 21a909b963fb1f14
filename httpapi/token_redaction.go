package httpapi

import (
	"bytes"
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// Audit devices and the log recognize the tokens that Grove generates by their form. An imported key
// or a custom ID has no such form. This file therefore splits the texts that devices do not hash into
// words, and looks up whether each word is a live token.

// maskedToken stands in the place of a live token.
const maskedToken = "(token)"

// maxMaskedNames bounds the names that are searched for in each warning and error.
const maxMaskedNames = 16

// mayBeToken reports whether a word is worth a look-up. It rules out ordinary words and the names of
// fields by their length, or because they have no digit and no capital letter.
func mayBeToken(word string) bool {
	return len(word) >= request.MinKeyLength && len(word) <= request.MaxNameBytes &&
		strings.ContainsFunc(word, func(r rune) bool { return unicode.IsDigit(r) || unicode.IsUpper(r) })
}

// tokenMask removes live tokens from the records of one request. It changes no map or list in place.
type tokenMask struct {
	rq    *request.Context
	names []string // unknown fields that are tokens; warnings and errors quote them
}

// text masks the words of a text. A key may contain the separators of paths and queries, so a word is
// split only if it is no token as a whole.
func (m *tokenMask) text(text string) string {
	if len(text) < request.MinKeyLength {
		return text
	}
	return m.words(text, " \t\r\n\"'`,;()[]{}<>", "?&", "/:", "=", ".")
}

// words masks text if it is a token as a whole. Otherwise it splits text at the first set of
// separators that occurs in it, and masks each part with the remaining sets.
func (m *tokenMask) words(text string, separators ...string) string {
	if m.isToken(text) {
		return maskedToken
	}
	for len(separators) > 0 && !strings.ContainsAny(text, separators[0]) {
		separators = separators[1:]
	}
	if len(separators) == 0 {
		return text
	}
	var out strings.Builder
	copied := 0
	for start := 0; start < len(text); {
		n := strings.IndexAny(text[start:], separators[0])
		if n < 0 {
			n = len(text) - start
		}
		if word := text[start : start+n]; len(word) >= request.MinKeyLength {
			if masked := m.words(word, separators[1:]...); masked != word {
				out.WriteString(text[copied:start] + masked)
				copied = start + n
			}
		}
		start += n + 1
	}
	if copied == 0 {
		return text
	}
	return out.String() + text[copied:]
}

func (m *tokenMask) isToken(word string) bool {
	if mayBeToken(word) && isLiveToken(m.rq, word) {
		return true
	}
	return m.isFoldedToken(word)
}

// maxMountHyphens bounds the look-ups for one display name.
const maxMountHyphens = 3

// displayName masks a token in a display name, which consists of a mount's path, a hyphen and a name.
// Earlier releases have stored tokens as that name, with their underscores replaced by hyphens.
func (m *tokenMask) displayName(name string) string {
	rest := name
	for range maxMountHyphens {
		if _, rest, _ = strings.Cut(rest, "-"); len(rest) < request.MinKeyLength {
			break
		}
		if m.isToken(rest) || (strings.Contains(rest, "-") && m.isToken(strings.ReplaceAll(rest, "-", "_"))) {
			return strings.TrimSuffix(name, rest) + maskedToken
		}
	}
	return name
}

// isFoldedToken reports whether a word is the lower-case form of a live token in the request's path.
// The names of users and policies are stored in lower case, and the token would be easy to guess from
// that form.
func (m *tokenMask) isFoldedToken(word string) bool {
	sent := m.rq.Input.Path
	if len(word) < request.MinKeyLength || sent == m.rq.Path {
		return false
	}
	i := strings.Index(strings.Map(lowerASCII, sent), word)
	return i >= 0 && i+len(word) <= len(sent) && isLiveToken(m.rq, sent[i:i+len(word)])
}

func lowerASCII(r rune) rune {
	if r > unicode.MaxASCII {
		return r
	}
	return unicode.ToLower(r)
}

// message masks a warning or an error.
func (m *tokenMask) message(text string) string {
	for _, name := range m.names {
		text = strings.ReplaceAll(text, name, maskedToken)
	}
	return m.text(text)
}

// isUnknownFieldToken reports whether the name of a field that the route does not know is a token. A
// key that is sent as a form has lost its padding, and has spaces for its plus signs.
func (m *tokenMask) isUnknownFieldToken(name string) bool {
	key := strings.ReplaceAll(name, " ", "+")
	found := name != "" && len(name) <= request.MaxNameBytes && isLiveToken(m.rq, key)
	if !found && mayBeToken(key) {
		found = isLiveToken(m.rq, key+"=") || isLiveToken(m.rq, key+"==")
	}
	if found && len(m.names) < maxMaskedNames {
		m.names = append(m.names, name)
	}
	return found
}

// value masks the field names inside a value of a request. It masks the strings too if plain is set,
// which means that audit devices record them unhashed.
func (m *tokenMask) value(v any, plain bool) (masked any, changed bool) {
	switch v := v.(type) {
	case string:
		if plain {
			text := m.text(v)
			return text, text != v
		}
	case []string:
		if plain {
			list := maskEach(v, m.text)
			return list, !slices.Equal(list, v)
		}
	case []any:
		var list []any
		for i := range v {
			if e, changed := m.value(v[i], plain); changed {
				if list == nil {
					list = slices.Clone(v)
				}
				list[i] = e
			}
		}
		return list, list != nil
	case map[string]any:
		return m.object(v, m.text, func(string) bool { return plain })
	}
	return nil, false
}

func (m *tokenMask) object(
	data map[string]any, maskName func(string) string, isPlain func(name string) bool,
) (masked map[string]any, changed bool) {
	masked = data
	for name, v := range data {
		shown := maskName(name)
		e, differs := m.value(v, isPlain(name))
		if !differs && shown == name {
			continue
		}
		if !differs {
			e = v
		}
		if !changed {
			masked, changed = maps.Clone(data), true
		}
		delete(masked, name)
		masked[shown] = e
	}
	return masked, changed
}

func maskEach(texts []string, mask func(string) string) []string {
	masked := slices.Clone(texts)
	for i := range masked {
		masked[i] = mask(masked[i])
	}
	return masked
}

// request masks the parts of a record that the request record and the response record share.
func (m *tokenMask) request(r *audit.Record) {
	m.names, r.SecretNames = nil, strayNames(m.rq, r.KnownField)
	r.Request.Data, _ = m.object(r.Request.Data, func(name string) string {
		switch {
		case r.KnownField(name):
			return name
		case m.isUnknownFieldToken(name):
			return maskedToken
		}
		return m.text(name)
	}, func(name string) bool { return slices.Contains(r.PlainRequest, name) })
	r.Error = m.message(r.Error)
	m.auth(r.Auth)
	if table := m.rq.State.AuditTable; len(table.Headers) > 0 {
		r.Headers = maps.Clone(r.Headers)
		for _, h := range table.Headers {
			if name := http.CanonicalHeaderKey(h.Name); !h.HMAC && !audit.IsSecretHeader(name) {
				r.Headers[name] = maskEach(r.Headers[name], m.text)
			}
		}
	}
}

// response masks the other parts of a response record.
func (m *tokenMask) response(r *audit.Record) {
	p := r.Response
	p.Warnings = maskEach(p.Warnings, func(text string) string { return m.message(hideStrayNames(m.rq, text)) })
	m.auth(p.Auth)
	if p.WrapInfo != nil {
		p.WrapInfo.CreationPath = m.text(p.WrapInfo.CreationPath)
	}
	r.ResponseJSON = m.memberNames(r.ResponseJSON)
}

func (m *tokenMask) auth(a *audit.Auth) {
	if a == nil {
		return
	}
	a.DisplayName, a.Origin = m.displayName(a.DisplayName), m.origin(a.Origin)
	if slices.ContainsFunc(a.Policies, m.isToken) {
		a.Policies, a.TokenPolicies = maskEach(a.Policies, m.text), maskEach(a.TokenPolicies, m.text)
	}
	a.Scope = maskEach(a.Scope, m.text)
	a.Actors, a.Audience = maskEach(a.Actors, m.text), maskEach(a.Audience, m.text)
	if a.Limits != nil {
		limits := *a.Limits
		limits.Rules, a.Limits = maskEach(limits.Rules, m.text), &limits
	}
	pairs, cloned := a.Metadata, false
	for key, value := range pairs {
		if k, v := m.text(key), m.text(value); k != key || v != value {
			if !cloned {
				a.Metadata, cloned = maps.Clone(pairs), true
			}
			delete(a.Metadata, key)
			a.Metadata[k] = v
		}
	}
}

// origin masks the paths of a trail.
func (m *tokenMask) origin(t token.Trail) token.Trail {
	masked := t
	for i, line := range t {
		for j := range line {
			if path := m.text(line[j].Path); path != line[j].Path {
				masked = masked.Then() // a copy
				masked[i][j].Path = path
			}
		}
	}
	return masked
}

// memberNames masks the names in JSON as encoding/json writes it.
func (m *tokenMask) memberNames(data []byte) []byte {
	var out []byte
	copied := 0
	for end := 0; ; end += len(`":`) {
		n := bytes.Index(data[end:], []byte(`":`))
		if n < 0 {
			break
		}
		end += n
		start := bytes.LastIndexByte(data[:end], '"') + 1
		name := data[start:end]
		startsMember := start > 1 && (data[start-2] == '{' || data[start-2] == ',')
		// A backslash could belong to an escaped quote within a text.
		if len(name) >= request.MinKeyLength && startsMember && bytes.IndexByte(name, '\\') < 0 {
			if masked := m.text(string(name)); masked != string(name) {
				out, copied = append(append(out, data[copied:start]...), masked...), end
			}
		}
	}
	if copied == 0 {
		return data
	}
	return append(out, data[copied:]...)
}

// maskStoredToken masks the description of a token in a record that no request has caused.
func (ro *router) maskStoredToken(a *audit.Auth) {
	(&tokenMask{rq: &request.Context{Node: ro.node, Namespace: namespace.RootNamespace()}}).auth(a)
}
