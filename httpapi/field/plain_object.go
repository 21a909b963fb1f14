package field

import "strings"

// Bounds of the bodies that readPlainObject accepts, so that they are within all limits.
const (
	maxPlainObject = 16 << 10
	maxPlainFields = 8
)

// readPlainObject decodes an object whose values are booleans or ASCII texts without escapes, such as the
// body of an encryption or a check. encoding/json scans such texts three times. For any other body, ok is
// false and the caller asks encoding/json; FuzzPlainObject holds the two to the same result.
func readPlainObject(body []byte) (object map[string]any, ok bool) {
	if len(body) > maxPlainObject {
		return nil, false
	}
	rest := string(body) // the names and texts share this copy
	object = map[string]any{}
	for separator := "{"; len(object) < maxPlainFields; separator = "," {
		var name string
		if name, rest, ok = cutPlainText(rest, separator); ok {
			object[name], rest, ok = cutPlainValue(rest)
		}
		if !ok || strings.HasPrefix(rest, "}") {
			return object, ok
		}
	}
	return nil, false
}

// cutPlainValue reads a colon and a text or a boolean.
func cutPlainValue(s string) (v any, rest string, ok bool) {
	if rest, ok = strings.CutPrefix(s, ":true"); ok {
		return true, rest, true
	}
	if rest, ok = strings.CutPrefix(s, ":false"); ok {
		return false, rest, true
	}
	return cutPlainText(s, ":")
}

// cutPlainText reads a separator, perhaps one space, and a quoted text.
func cutPlainText(s, separator string) (text, rest string, ok bool) {
	if s, ok = strings.CutPrefix(s, separator); ok {
		s, ok = strings.CutPrefix(strings.TrimPrefix(s, " "), `"`)
	}
	if !ok {
		return "", "", false
	}
	text, rest, ok = strings.Cut(s, `"`)
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '\\' {
			return "", "", false
		}
	}
	return text, rest, ok
}
