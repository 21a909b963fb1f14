package audit

import (
	"bytes"
	"encoding/json"
	"errors"
)

// errTooLong means that the hashed data exceeds its bound, and must be shortened.
var errTooLong = errors.New("the data is too long")

// appendHashedJSON appends data with its strings and numbers hashed, as hasher.value does for decoded
// data. data must be valid JSON without spaces, as encoding/json writes it. Decoding and encoding
// it again took a third of the time of an audited lookup.
func (h *hasher) appendHashedJSON(out, data []byte, limit int) ([]byte, error) {
	keyed := h.keyed.Get().(*keyedHash)
	defer h.keyed.Put(keyed)
	for start := len(out); len(data) > 0; {
		token, value := data[:1], []byte(nil)
		switch c := data[0]; {
		case c == '"':
			token = data[:stringEnd(data)]
			if isKey := len(data) > len(token) && data[len(token)] == ':'; !isKey || h.stored || len(token) >= minKeyText {
				var err error
				if value, err = unquote(token); err != nil {
					return nil, err
				}
				if isKey && !h.hidesName(string(value), startsWithBlank(data[len(token)+1:])) {
					value = nil
				}
			}
		case c == '-' || '0' <= c && c <= '9':
			token = data[:len(data)-len(bytes.TrimLeft(data, "0123456789+-.eE"))]
			value = token
		}
		if data = data[len(token):]; len(value) == 0 {
			out = append(out, token...)
		} else {
			out = append(keyed.append(append(out, '"'), value), '"')
		}
		if len(out)-start > limit {
			return nil, errTooLong
		}
	}
	return out, nil
}

// startsWithBlank reports whether data starts with a JSON string for which isBlank holds.
func startsWithBlank(data []byte) bool {
	if len(data) < 2 || data[0] != '"' || !bytes.ContainsAny(data[1:2], `"=\`) {
		return false
	}
	text, _ := unquote(data[:stringEnd(data)]) // the caller meets the same error
	return isBlank(string(text))
}

// stringEnd returns the length of the JSON string at the start of data, with its quotes.
func stringEnd(data []byte) int {
	for i := 1; i < len(data); i++ {
		switch data[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(data)
}

func unquote(token []byte) ([]byte, error) {
	if len(token) >= 2 && bytes.IndexByte(token, '\\') < 0 {
		return token[1 : len(token)-1], nil
	}
	var text string
	err := json.Unmarshal(token, &text)
	return []byte(text), err
}
