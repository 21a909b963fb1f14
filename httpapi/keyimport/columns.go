package keyimport

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// field is the meaning of a column. A pair of metadata is metaPrefix and its key.
type field string

const (
	fieldKey     field = "key"
	fieldSHA256  field = "sha256"
	fieldName    field = "name"
	fieldOwner   field = "owner"
	fieldExpires field = "expires"
	fieldMeta    field = "meta"    // a JSON object
	fieldActive  field = "active"  // false skips the key
	fieldRevoked field = "revoked" // anything but false skips the key

	metaPrefix = "meta."
)

// usualHeaders lists the headers that need no mapping, in the form that simplify returns.
var usualHeaders = map[field][]string{
	fieldKey:     {"key", "apikey", "token", "apitoken", "accesstoken", "secret", "secretkey", "rawkey", "keyvalue", "plaintext"},
	fieldSHA256:  {"sha256", "hash", "keyhash", "hashedkey", "apikeyhash", "tokenhash", "hashedtoken", "keysha256", "sha256hash", "digest", "tokendigest"},
	fieldName:    {"name", "displayname", "keyname", "label"},
	fieldOwner:   {"owner", "entity", "entityid", "entityname"},
	fieldExpires: {"expires", "expiresat", "expireson", "expiry", "expirydate", "expiration", "expirationdate", "expirationtime", "expiretime", "validuntil"},
	fieldMeta:    {"meta", "metadata"},
	fieldActive:  {"active", "isactive", "enabled", "isenabled", "status", "state", "keystatus", "keystate"},
	fieldRevoked: endHeaders("revoked", "disabled", "deleted", "deactivated", "inactive", "suspended", "blocked", "archived"),
}

// endHeaders returns the usual headers of a flag or a time that marks a key as ended. Ignoring such a
// column would import keys that no longer work in the old system.
func endHeaders(words ...string) []string {
	headers := []string{"revocationdate", "revocationtime"}
	for _, w := range words {
		headers = append(headers, w, "is"+w, w+"at", w+"on", w+"date", w+"time", "date"+w)
	}
	return headers
}

// simplify keeps the letters and digits of a header, in lower case.
func simplify(header string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, header)
}

// Columns holds the meanings that a user has given to headers. The zero value has none.
type Columns struct {
	headers map[field]string // simplified; "" turns the field off
}

// ParseColumns parses mappings of the form FIELD=HEADER.
func ParseColumns(mappings []string) (Columns, error) {
	c := Columns{headers: map[field]string{}}
	for _, mapping := range mappings {
		name, header, ok := strings.Cut(mapping, "=")
		f := field(strings.TrimSpace(name))
		if !ok || usualHeaders[f] == nil && f.metaKey() == "" {
			return c, fmt.Errorf("column %.64q: want FIELD=HEADER, with the field key, sha256, name, owner, expires, active, revoked, meta or meta.KEY", mapping)
		}
		header = simplify(header)
		if _, taken := c.headers[f]; taken || header != "" && c.chosenFor(header) != "" {
			return c, fmt.Errorf("column %.64q: its field or its header is mapped twice", mapping)
		}
		c.headers[f] = header
	}
	return c, nil
}

// metaKey returns the key of a pair of metadata, and "" for other fields.
func (f field) metaKey() string {
	if key, ok := strings.CutPrefix(string(f), metaPrefix); ok {
		return key
	}
	return ""
}

func (c Columns) chosenFor(simplified string) field {
	for f, header := range c.headers {
		if header == simplified {
			return f
		}
	}
	return ""
}

// fieldOf returns the meaning of a header, "" if it has none.
func (c Columns) fieldOf(header string) field {
	simplified := simplify(header)
	if simplified == "" {
		return ""
	}
	if f := c.chosenFor(simplified); f != "" {
		return f
	}
	f := usualField(header, simplified)
	if _, chosen := c.headers[f]; chosen {
		return ""
	}
	return f
}

func usualField(header, simplified string) field {
	for f, headers := range usualHeaders {
		if slices.Contains(headers, simplified) {
			return f
		}
	}
	header = strings.ToLower(trim(header))
	if i := strings.IndexAny(header, "._: -"); i > 0 && slices.Contains(usualHeaders[fieldMeta], header[:i]) {
		return field(metaPrefix + trim(header[i+1:]))
	}
	return ""
}

// checkDistinct refuses a header in which two columns have one meaning.
func checkDistinct(fields []field) error {
	for i, f := range fields {
		if f != "" && f != fieldActive && f != fieldRevoked && slices.Contains(fields[:i], f) {
			return fmt.Errorf("two columns could hold %[1]s: choose one with the column mapping %[1]s=HEADER", f)
		}
	}
	return nil
}

// missing returns a mapped field for which has returns false, or "".
func (c Columns) missing(has func(field) bool) field {
	for f, header := range c.headers {
		if header != "" && !has(f) {
			return f
		}
	}
	return ""
}
