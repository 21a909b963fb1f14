package textfile

import "testing"

func TestJSONErrorLocatesTheCharacterAndQuotesNoValue(t *testing.T) {
	for text, want := range map[string]string{
		`{“a”: 1}`:                "1:2: not a JSON object: invalid character '“' looking for beginning of object key string",
		`{"é": "my\usecret"}`:     "1:10: not a JSON object: invalid escape sequence in string",
		`{"a": "\\\secret"}`:      "1:10: not a JSON object: invalid escape sequence in string",
		`{"a": "\ud800\usecret"}`: "1:14: not a JSON object: invalid escape sequence in string",
	} {
		if err := DecodeJSONObject(text, &map[string]any{}); err == nil || err.Error() != want {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
