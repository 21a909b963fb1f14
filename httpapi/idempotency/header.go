package idempotency

import (
	"strings"

	"github.com/tokengrove/grove/httpapi/apierror"
)

// maxKeyLength is the length of the longest idempotency key.
const maxKeyLength = 255

// ParseHeader returns the key in the values of an Idempotency-Key header. It accepts a bare value,
// or a quoted string with the escapes \" and \\ as in the IETF draft.
func ParseHeader(vs []string) (string, error) {
	if len(vs) != 1 {
		return "", apierror.BadRequest("header Idempotency-Key: only one is allowed, got %d", len(vs))
	}
	text := strings.TrimSpace(vs[0])
	if strings.HasPrefix(text, `"`) {
		var ok bool
		if text, ok = unquote(text[1:]); !ok {
			return "", apierror.BadRequest(`header Idempotency-Key: a string that starts with a quotation mark ends ` +
				`with one, has nothing after it, and has \ only before " and \`)
		}
	}
	if len(text) == 0 || len(text) > maxKeyLength {
		return "", apierror.BadRequest("header Idempotency-Key: a key has 1 to %d characters, this one has %d",
			maxKeyLength, len(text))
	}
	for i := range len(text) {
		if text[i] <= ' ' || text[i] > '~' {
			return "", apierror.BadRequest("header Idempotency-Key: only visible ASCII characters are allowed, "+
				"character %d is not", i+1)
		}
	}
	return text, nil
}

// unquote decodes a quoted string whose opening quote has been removed.
func unquote(s string) (string, bool) {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '"':
			return b.String(), i == len(s)-1
		case '\\':
			i++
			if i == len(s) || (s[i] != '"' && s[i] != '\\') {
				return "", false
			}
		}
		b.WriteByte(s[i])
	}
	return "", false
}
