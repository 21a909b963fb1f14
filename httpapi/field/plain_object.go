package field

import "strings"

// Bounds of the bodies that readPlainObject accepts, so that they are within all limits.
const (
	maxPlainObject = 16 << 10
	maxPlainFields = 8
)

// readPlainObject decodes an object of booleans, ASCII texts without escapes, and lists or objects of
// such texts, such as the body of a check or a creation. encoding/json scans these three times. For any other
// body, ok is false and the caller asks encoding/json; FuzzPlainObject compares the two.
func readPlainObject(body []byte) (object map[string]any, ok bool) {
	if len(body) > maxPlainObject {
		return nil, false
	}
	object, _, ok = cutPlainObject(string(body), false) // the names and texts share this copy
	return object, ok
}

func cutPlainObject(s string, nested bool) (object map[string]any, rest string, ok bool) {
	object = map[string]any{}
	for separator := "{"; len(object) < maxPlainFields; separator = "," {
		var name string
		if name, s, ok = cutPlainText(s, separator); ok {
			object[name], s, ok = cutPlainValue(s, nested)
		}
		if rest, closed := strings.CutPrefix(s, "}"); closed || !ok {
			return object, rest, ok
		}
	}
	return nil, "", false
}

// cutPlainValue reads a colon and a value.
func cutPlainValue(s string, nested bool) (v any, rest string, ok bool) {
	switch {
	case strings.HasPrefix(s, ":true"):
		return true, s[len(":true"):], true
	case strings.HasPrefix(s, ":false"):
		return false, s[len(":false"):], true
	case strings.HasPrefix(s, ":["):
		return cutPlainList(s[1:])
	case strings.HasPrefix(s, ":{") && !nested:
		return cutPlainObject(s[1:], true)
	}
	return cutPlainText(s, ":")
}

func cutPlainList(s string) (list []any, rest string, ok bool) {
	for separator := "["; len(list) < maxPlainFields; separator = "," {
		var text string
		text, s, ok = cutPlainText(s, separator)
		list = append(list, text)
		if rest, closed := strings.CutPrefix(s, "]"); closed || !ok {
			return list, rest, ok
		}
	}
	return nil, "", false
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
