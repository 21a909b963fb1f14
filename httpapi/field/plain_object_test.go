package field

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
)

func FuzzPlainObject(f *testing.F) {
	for body, want := range map[string]bool{
		`{"a":"b"}`: true, `{"a": "b", "": ""}` + "\n": true, `{"a":"b","a":"c"} more`: true,
		`{"a":true,"b":false}`: true, `{"a":truer}`: false, `{"a":true`: false,
		`{}`: false, `{"a"}`: false, `{"a":"b",}`: false, `{"a":"b"`: false, `{"a":"b\""}`: false, `{"a":"é"}`: false,
		`{"a":1}`: false, `{"a","b"}`: false, `{"a":"b":"c"}`: false, "{\"a\":\"\n\"}": false, `{"a":"b`: false,
		`{"a":["b", "c"],"d":{"e":"f","g":["h"]}}`: true, `{"a":{"b":"c"},"a":{"d":"e"}}`: true,
		`{"a":[]}`: false, `{"a":["b",]}`: false, `{"a":["b"}`: false, `{"a":{"b":"c"}`: false, `{"a":{"b":{"c":"d"}}}`: false,
	} {
		if _, got := readPlainObject([]byte(body)); got != want {
			f.Errorf("%s: got %v, want %v", body, got, want)
		}
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		got, ok := readPlainObject(body)
		var want map[string]any
		if err := json.NewDecoder(bytes.NewReader(body)).Decode(&want); ok && (err != nil || !reflect.DeepEqual(got, want)) {
			t.Errorf("%q: got %q, want %q, %v", body, got, want, err)
		}
	})
}
