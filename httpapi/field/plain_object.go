package field

import "bytes"

// maxPlainObject bounds the bodies that readPlainObject accepts, so that they are within all limits.
const maxPlainObject = 16 << 10

// readPlainObject decodes an object whose values are ASCII texts without escapes, such as the body of an
// encryption. encoding/json scans such texts three times. For any other body, ok is false and the
// caller asks encoding/json; FuzzPlainObject holds the two to the same result.
func readPlainObject(b []byte) (object map[string]any, ok bool) {
	if len(b) > maxPlainObject {
		return nil, false
	}
	var texts [16][]byte // names and values in turn
	for n, separator := 0, byte('{'); n < len(texts); n++ {
		if texts[n], b, ok = cutPlainText(b, separator); !ok {
			return nil, false
		}
		if separator = ":,"[n%2]; n%2 == 1 && bytes.HasPrefix(b, []byte("}")) {
			object = make(map[string]any, n/2+1)
			for i := 0; i < n; i += 2 {
				object[string(texts[i])] = string(texts[i+1])
			}
			return object, true
		}
	}
	return nil, false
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
