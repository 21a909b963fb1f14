package bench

import (
	"bytes"
	"encoding/json"
	"strings"
)

// findStringField returns the value of the first field with the given name, at any depth, that is a
// string without escapes.
//
// It searches instead of parsing. In valid JSON, an unescaped quote opens or closes a string, and a
// letter never follows a closing quote. So the name between two unescaped quotes is a complete
// string, and it is a key if a colon follows. The check for a backslash excludes keys such as
// "\"client_token". encoding/json would add about 4 µs of CPU time to every create.
func findStringField(body, quotedName []byte) ([]byte, bool) {
	for {
		i := bytes.Index(body, quotedName)
		if i < 0 {
			return nil, false
		}
		escaped := i > 0 && body[i-1] == '\\'
		body = bytes.TrimLeft(body[i+len(quotedName):], space)
		if escaped || len(body) == 0 || body[0] != ':' {
			continue
		}
		value := bytes.TrimLeft(body[1:], space)
		if len(value) == 0 || value[0] != '"' {
			continue
		}
		end := bytes.IndexByte(value[1:], '"')
		if end >= 0 && needsNoEscaping(value[1:end+1]) {
			return value[1 : end+1], true
		}
	}
}

const space = " \t\r\n"

// needsNoEscaping reports whether text is non-empty and can be used verbatim in headers and JSON.
func needsNoEscaping(text []byte) bool {
	for _, b := range text {
		if b <= ' ' || b > '~' || b == '"' || b == '\\' {
			return false
		}
	}
	return len(text) > 0
}

// errorMessage extracts a short, single-line message from an error response.
func errorMessage(body []byte) string {
	var in struct {
		Errors []string `json:"errors"`
	}
	text := string(body)
	if json.Unmarshal(body, &in) == nil && len(in.Errors) > 0 {
		text = strings.Join(in.Errors, "; ")
	}
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > 200 {
		text = text[:200] + "…"
	}
	return text
}
