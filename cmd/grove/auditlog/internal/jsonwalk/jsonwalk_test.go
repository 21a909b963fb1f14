package jsonwalk

import (
	"encoding/json"
	"reflect"
	"testing"
)

func FuzzMembersAreThoseOfEncodingJSON(f *testing.F) {
	for _, seed := range []string{`{}`, ` { "a" : 1 , "b":[{"c":"}"}],"d\"":"\\","":null}`, `{"a":"`, `{"a":}`, `{"`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		c, got := Cursor{Text: text}, map[string]json.RawMessage{}
		c.Object(func(name []byte) {
			var plain string
			json.Unmarshal([]byte(`"`+string(name)+`"`), &plain)
			got[plain] = c.Value()
		})
		var want map[string]json.RawMessage
		if json.Unmarshal(text, &want) != nil || want == nil {
			return
		}
		if c.Failed || !reflect.DeepEqual(got, want) {
			t.Errorf("got %s, failed %v; want %s", got, c.Failed, want)
		}
		cut := Cursor{Text: text[:c.At-1]}
		if cut.Object(func([]byte) { cut.Unquoted() }); !cut.Failed {
			t.Errorf("%s is accepted, want a failure", cut.Text)
		}
	})
}
