package audit

import (
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// A body such as that of `curl --data @key.pem` is a form, and its text becomes the name of a field.
// Names are readable in records, so devices hash those that may be secrets.

// minKeyText is the length of 24 bytes in base64.
const minKeyText = 32

// IsKeyText reports whether a name has a part of a PEM file, or a long run of base64. A form has spaces
// for the plus signs.
func IsKeyText(name string) bool {
	if len(name) < minKeyText {
		return false
	}
	run, capitals, lower := 0, 0, 0
	for _, c := range []byte(name) {
		switch run++; {
		case 'A' <= c && c <= 'Z':
			capitals++
		case 'a' <= c && c <= 'z':
			lower++
		case (c < '0' || c > '9') && c != '+' && c != '/' && c != ' ':
			run, capitals, lower = 0, 0, 0
		}
		if run >= minKeyText && 5*min(capitals, lower) >= run {
			return true
		}
	}
	return strings.Contains(name, "-----")
}

var usualName = lazyregexp.New(`^[\pL\d_.\[\]-]{1,64}$`)

func isBlank(text string) bool { return strings.Trim(text, "=\r\n") == "" }

// IsStrayText reports whether a field of a form or query was probably not meant as one: its name is
// unusual, or its value is at most the padding of base64.
func IsStrayText(name string, value any) bool {
	text, isText := value.(string)
	return isText && (isBlank(text) || !usualName.MatchString(name))
}

// forStoredData returns a hasher for data that a client has stored. Any such data may have come from a form.
func (h hasher) forStoredData(stored bool) *hasher {
	h.stored = stored
	return &h
}

// hasStoredData reports whether the request or its response may have a secret with the client's own names.
// Writes and reads hash the same names, so that their records can be compared.
func hasStoredData(q *Request) bool {
	return q != nil && q.Operation != "list" &&
		(q.Type == "kv" || q.Type == "cubbyhole" || q.Path == "sys/wrapping/unwrap")
}

// listsSubkeys reports whether the response has stored names without the values that tell the stray ones.
func listsSubkeys(q *Request) bool {
	return q != nil && q.KVVersion == 2 && strings.HasPrefix(strings.TrimPrefix(q.Path, q.Point), "subkeys/")
}

// hidesName reports whether a name is hashed. blank is the result of isBlank for its value.
func (h *hasher) hidesName(name string, blank bool) bool {
	const usuallyBlank = "deletion_time" // in the metadata of a version
	return IsKeyText(name) || h.stored && (blank && name != usuallyBlank || !usualName.MatchString(name))
}

func (h *hasher) name(name string, value any) string {
	if text, isText := value.(string); h.hidesName(name, isText && isBlank(text)) {
		return h.text(name)
	}
	return name
}

// hashNames replaces some names in the result of hasher.data.
func (h *hasher) hashNames(data map[string]any, names []string) {
	for _, name := range names {
		if v, ok := data[name]; ok && !h.raw {
			delete(data, name)
			data[h.text(name)] = v
		}
	}
}
