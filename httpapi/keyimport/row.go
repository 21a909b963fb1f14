package keyimport

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/httpapi/wire"
)

// Row is one key of a file.
type Row struct {
	Line     int
	Key      wire.ImportKey
	Inactive bool  // the file marks the key as revoked or disabled
	Err      error // the row is invalid; the text quotes none of its values
}

var errEncoding = errors.New("the line is not UTF-8: save the file as UTF-8")

// trim removes white space, and the invisible characters that editors and concatenation leave.
func trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool {
		return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' || r == '\x1a'
	})
}

// set stores one cell. It keeps the first error of the row.
func (r *Row) set(f field, text string, order DateOrder) {
	if text = trim(text); f == "" || f == fieldIgnore || text == "" || text == "NULL" || text == `\N` || r.Err != nil {
		return
	}
	if !utf8.ValidString(text) {
		r.Err = errEncoding
		return
	}
	if f != fieldRevoked && wire.IsMangledNumber(text) {
		r.Err = errors.New("a cell looks like a number that a spreadsheet has rounded: export the file again, " +
			"with its columns formatted as text")
		return
	}
	switch f {
	case fieldKey:
		r.Key.Key = text
	case fieldSHA256:
		r.Key.SHA256 = text
	case fieldName:
		r.Key.Name = text
	case fieldOwner:
		r.Key.Owner = text
	case fieldExpires:
		r.Key.Expires, r.Err = parseExpiry(text, order)
	case fieldMeta:
		r.Err = r.addMetaObject(text)
	case fieldActive:
		r.Err = r.setActive(strings.ToLower(text))
	case fieldRevoked:
		r.Inactive = r.Inactive || !slices.Contains(falseWords, strings.ToLower(text))
	default:
		r.addMeta(f.metaKey(), text)
	}
}

var (
	falseWords    = []string{"false", "f", "no", "n", "0", "null"}
	activeWords   = []string{"true", "t", "yes", "y", "1", "active", "enabled", "valid"}
	inactiveWords = []string{"inactive", "disabled", "revoked", "deleted", "expired", "suspended", "blocked"}
)

func (r *Row) setActive(word string) error {
	switch {
	case slices.Contains(falseWords, word), slices.Contains(inactiveWords, word):
		r.Inactive = true
	case !slices.Contains(activeWords, word):
		return errors.New("the status is unknown: want true, false, active, disabled or revoked, " +
			"or ignore it with the column mapping active=")
	}
	return nil
}

func (r *Row) addMeta(key, value string) {
	if r.Key.Meta == nil {
		r.Key.Meta = map[string]string{}
	}
	r.Key.Meta[key] = value
}

func (r *Row) addMetaObject(text string) error {
	var object map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &object) != nil {
		return errors.New("the metadata is not a JSON object: for a plain value, " +
			"use the column mapping meta.KEY=HEADER")
	}
	for key, value := range object {
		if text := textOf(value); text != "" {
			r.addMeta(key, text)
		}
	}
	return nil
}

// textOf returns the content of a JSON string, "" for null, and the JSON text of any other value.
func textOf(value json.RawMessage) (text string) {
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}
