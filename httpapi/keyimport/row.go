package keyimport

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"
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
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' || r == '\x1a' })
}

// set stores one cell. It keeps the first error of the row.
func (r *Row) set(f field, text string) {
	if text = trim(text); f == "" || text == "" || text == "NULL" || text == `\N` || r.Err != nil {
		return
	}
	if !utf8.ValidString(text) {
		r.Err = errEncoding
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
		r.Key.Expires, r.Err = parseExpiry(text)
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
		return errors.New("the status is unknown: want true, false, active, disabled or revoked, or ignore it with the column mapping active=")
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
		return errors.New("the metadata is not a JSON object: for a plain value, use the column mapping meta.KEY=HEADER")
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

// The layouts of an expiry are a date, perhaps followed by a time. None is ambiguous.
var (
	dateLayouts = []string{"2006-1-2", "2006/1/2", "2.1.2006", "2 Jan 2006", "2-Jan-2006", "2 January 2006", "Jan 2, 2006", "January 2, 2006"}
	timeLayouts = []string{
		"T15:04:05Z07:00", "", " 15:04:05", "T15:04:05", " 15:04", "T15:04",
		" 15:04:05Z07:00", " 15:04:05Z07", " 15:04:05Z0700", "T15:04:05Z0700", " 15:04:05 Z07:00", " 15:04:05 Z0700", " 15:04:05 UTC",
	}
	neverWords = []string{"never", "none", "null", "infinity"}
)

// neverYear is the year with which some systems express that a key does not expire.
const neverYear = 9999

// parseExpiry returns a time in the format of RFC 3339, or "" for a key that does not expire.
func parseExpiry(text string) (string, error) {
	switch at, ok := parseTime(text); {
	case ok && at.Year() < neverYear:
		return at.UTC().Format(time.RFC3339), nil
	case ok || slices.Contains(neverWords, strings.ToLower(text)):
		return "", nil
	case strings.Count(text, "/") == 2:
		return "", errors.New("the expiry does not tell day from month: write it as 2030-01-31")
	}
	return "", errors.New("the expiry is not a time: want 2030-01-31, 2030-01-31T12:00:00Z, Unix seconds or milliseconds, or nothing")
}

// parseTime takes a time without a zone as UTC.
func parseTime(text string) (time.Time, bool) {
	const secondsDigits, millisecondsDigits = 10, 13 // from 2001 to 2286
	switch n, err := strconv.ParseUint(text, 10, 63); {
	case err == nil && len(text) == secondsDigits:
		return time.Unix(int64(n), 0), true
	case err == nil && len(text) == millisecondsDigits:
		return time.UnixMilli(int64(n)), true
	}
	for _, date := range dateLayouts {
		for _, clock := range timeLayouts {
			if at, err := time.Parse(date+clock, text); err == nil {
				return at, at.Year() > 1 // the zero time of a program may mean never, or long ago
			}
		}
	}
	return time.Time{}, false
}
