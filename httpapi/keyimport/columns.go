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
	fieldIgnore  field = "ignore"  // the user knows that the column has no effect

	metaPrefix = "meta."
)

// usualHeaders lists the headers that need no mapping, in the form that simplify returns.
var usualHeaders = map[field][]string{
	fieldKey: {
		"key", "apikey", "token", "apitoken", "accesstoken", "secret", "secretkey", "rawkey", "keyvalue", "plaintext",
	},
	fieldSHA256: {
		"sha256", "hash", "keyhash", "hashedkey", "apikeyhash", "tokenhash", "hashedtoken", "keysha256",
		"sha256hash", "digest", "tokendigest",
	},
	fieldName:  {"name", "displayname", "keyname", "label"},
	fieldOwner: {"owner", "entity", "entityid", "entityname"},
	fieldExpires: {
		"expires", "expiresat", "expireson", "expiry", "expirydate", "expiration", "expirationdate",
		"expirationtime", "expiretime", "validuntil",
	},
	fieldMeta:   {"meta", "metadata"},
	fieldActive: {"active", "isactive", "enabled", "isenabled", "status", "state", "keystatus", "keystate"},
	fieldRevoked: endHeaders("revoked", "disabled", "deleted", "deactivated", "inactive", "suspended", "blocked",
		"archived"),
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
	// DateOrder is the order of day and month in the expiries.
	DateOrder DateOrder

	fields map[string]field // by simplified header
	// mapped holds the fields that their usual headers no longer name. A field without any header has
	// the value false.
	mapped map[field]bool
}

// ParseColumns parses mappings of the form FIELD=HEADER.
func ParseColumns(mappings []string) (Columns, error) {
	c := Columns{fields: map[string]field{}, mapped: map[field]bool{}}
	for _, mapping := range mappings {
		name, header, ok := strings.Cut(mapping, "=")
		f := field(strings.TrimSpace(name))
		if !ok || usualHeaders[f] == nil && f.metaKey() == "" && f != fieldIgnore {
			return c, fmt.Errorf("column %.64q: want FIELD=HEADER, with the field key, sha256, name, owner, expires, "+
				"active, revoked, ignore, meta or meta.KEY", mapping)
		}
		header = simplify(header)
		if _, taken := c.mapped[f]; taken && !f.repeats() || c.fields[header] != "" {
			return c, fmt.Errorf("column %.64q: its field or its header is mapped twice", mapping)
		}
		if c.mapped[f] = c.mapped[f] || header != ""; header != "" {
			c.fields[header] = f
		}
	}
	return c, nil
}

// repeats reports whether several columns may have the meaning f.
func (f field) repeats() bool { return f == fieldActive || f == fieldRevoked || f == fieldIgnore }

// metaKey returns the key of a pair of metadata, and "" for other fields.
func (f field) metaKey() string {
	if key, ok := strings.CutPrefix(string(f), metaPrefix); ok {
		return key
	}
	return ""
}

// fieldOf returns the meaning of a header, "" if it has none.
func (c Columns) fieldOf(header string) field {
	simplified := simplify(header)
	if simplified == "" {
		return ""
	}
	if f := c.fields[simplified]; f != "" {
		return f
	}
	f := usualField(header, simplified)
	switch hasHeader, mapped := c.mapped[f]; {
	case !mapped:
		return f
	case hasHeader:
		return ""
	}
	return fieldIgnore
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
		if f != "" && !f.repeats() && slices.Contains(fields[:i], f) {
			return fmt.Errorf("two columns could hold %[1]s: choose one with the column mapping %[1]s=HEADER", f)
		}
	}
	return nil
}

// missing returns the field of a mapped header for which has returns false, or "".
func (c Columns) missing(has func(simplified string) bool) field {
	for header, f := range c.fields {
		if f != fieldIgnore && !has(header) {
			return f
		}
	}
	return ""
}
