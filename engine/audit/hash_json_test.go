package audit

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	table "github.com/tokengrove/grove/fsm/audit"
)

// FuzzResponseJSON checks that encoded response data gives the record of the decoded data.
func FuzzResponseJSON(f *testing.F) {
	for _, seed := range []string{
		`{}`, `null`, `["a"]`, `{"a":"","b":"x","c":[1,-2.5e+3,true,false,null,"y"],"d":{"e:":":","\"":"\\"}}`,
		`{"<":"é\n\u2028\ud800"}`, `{"keys":["a","b"]}`, `{"long":[` + strings.Repeat("1,", 200) + `1]}`,
	} {
		f.Add(seed)
	}
	device := format{hasher: newHasher(table.Salt{1})}
	f.Fuzz(func(t *testing.T, text string) {
		d := json.NewDecoder(strings.NewReader(text))
		d.UseNumber()
		var value any
		if d.Decode(&value) != nil {
			return
		}
		encoded, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		data, _ := value.(map[string]any)
		entryOf := func(r *Record) (e Entry) {
			line, err := device.line(r, nil)
			if err != nil || json.Unmarshal(line, &e) != nil {
				t.Fatalf("got %s, %v, want a record", line, err)
			}
			return e
		}
		got := entryOf(&Record{Entry: Entry{Response: &Response{Auth: Anonymous(), Warnings: []string{"w"}}}, ResponseJSON: encoded})
		want := entryOf(&Record{Entry: Entry{Response: &Response{Auth: Anonymous(), Warnings: []string{"w"}, Data: data}}})
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got.Response, want.Response)
		}
	})
}
