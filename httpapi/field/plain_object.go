package field

import "bytes"

// maxPlainObject bounds the bodies that readPlainObject accepts, so that they are within all limits.
const maxPlainObject = 16 << 10

// readPlainObject decodes an object whose values are booleans or ASCII texts without escapes, such as the
// body of an encryption or a check. encoding/json scans such texts three times. For any other body, ok is
// false and the caller asks encoding/json; FuzzPlainObject holds the two to the same result.
func readPlainObject(b []byte) (object map[string]any, ok bool) {
	if len(b) > maxPlainObject {
		return nil, false
	}
	var fields [8]struct {
		name  []byte
		value plainValue
	}
	for n, separator := 0, byte('{'); n < len(fields); n, separator = n+1, ',' {
		f := &fields[n]
		if f.name, b, ok = cutPlainText(b, separator); ok {
			f.value, b, ok = cutPlainValue(b)
		}
		if !ok {
			return nil, false
		}
		if bytes.HasPrefix(b, []byte("}")) {
			object = make(map[string]any, n+1)
			for _, f := range fields[:n+1] {
				if f.value.isText {
					object[string(f.name)] = string(f.value.text)
				} else {
					object[string(f.name)] = f.value.truth
				}
			}
			return object, true
		}
	}
	return nil, false
}

// plainValue is a text or a boolean.
type plainValue struct {
	text          []byte
	isText, truth bool
}

// cutPlainValue reads a colon and a value.
func cutPlainValue(b []byte) (v plainValue, rest []byte, ok bool) {
	if rest, ok = bytes.CutPrefix(b, []byte(":true")); ok {
		return plainValue{truth: true}, rest, true
	}
	if rest, ok = bytes.CutPrefix(b, []byte(":false")); ok {
		return plainValue{}, rest, true
	}
	v.text, rest, v.isText = cutPlainText(b, ':')
	return v, rest, v.isText
}

// cutPlainText reads a separator, perhaps one space, and a quoted text.
func cutPlainText(b []byte, separator byte) (text, rest []byte, ok bool) {
	if len(b) == 0 || b[0] != separator {
		return nil, nil, false
	}
	if b, ok = bytes.CutPrefix(bytes.TrimPrefix(b[1:], []byte(" ")), []byte(`"`)); !ok {
		return nil, nil, false
	}
	text, rest, ok = bytes.Cut(b, []byte(`"`))
	for _, c := range text {
		if c < ' ' || c > '~' || c == '\\' {
			return nil, nil, false
		}
	}
	return text, rest, ok
}
