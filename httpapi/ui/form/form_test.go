package form

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/field"
)

func formOf(t *testing.T, stored string, fields ...engine.Field) *Form {
	t.Helper()
	data, err := field.ReadJSON([]byte(stored))
	if err != nil {
		t.Fatal(err)
	}
	return New(&engine.Schema{Groups: []engine.Group{{Fields: fields}}}, "", data)
}

func TestStoredValuesSurviveTheirText(t *testing.T) {
	for _, tc := range []struct {
		kind               engine.Kind
		stored, text, sent string
	}{
		{engine.Seconds, `5400`, "1h30m", `"1h30m"`},
		{engine.Seconds, `172800`, "2d", `"2d"`},
		{engine.Seconds, `90001`, "25h0m1s", `"25h0m1s"`},
		{engine.SignedSeconds, `-1`, "-1s", `"-1s"`},
		{engine.Integer, `"7"`, "7", `7`},
		{engine.Strings, `"a,b"`, "a\nb", `["a","b"]`},
		{engine.Strings, `["a,b","c\nd"]`, `"a,b"` + "\n" + `"c\nd"`, `["a,b","c\nd"]`},
		{engine.Pairs, `{"a":"b=c"}`, "a=b=c", `{"a":"b=c"}`},
		{engine.Pairs, `{"a=b":"c"}`, "{\n  \"a=b\": \"c\"\n}", `{"a=b":"c"}`},
		{engine.Object, `{"a":9007199254740993}`, "{\n  \"a\": 9007199254740993\n}", `{"a":9007199254740993}`},
	} {
		f := formOf(t, `{"x":`+tc.stored+`}`, engine.Field{Name: "x", Kind: tc.kind})
		text := f.inputs[0].Text()
		sent, _ := json.Marshal(f.Submit(url.Values{"x": {text}})["x"])
		if text != tc.text || string(sent) != tc.sent {
			t.Errorf("%s: shown as %q and sent as %s, want %q and %s", tc.stored, text, sent, tc.text, tc.sent)
		}
	}
}

func TestSubmit(t *testing.T) {
	secret := engine.Field{Kind: engine.Text, Secret: true, Removable: true, Resets: true, ReadAs: "x_set"}
	for _, tc := range []struct {
		name                 string
		field                engine.Field
		stored, posted, want string // want is the body, or the start of the error
	}{
		{"concurrent change", engine.Field{Kind: engine.Text}, `{"x":"new"}`, "x=old&was.x=old&y=1", `{"y":"1"}`},
		{"field that resets", engine.Field{Kind: engine.Text, Resets: true}, `{"x":"new"}`, "x=old&was.x=old&y=1", `{"x":"new","y":"1"}`},
		{"cleared", engine.Field{Kind: engine.Integer, Default: "4"}, `{"x":1}`, "was.x=1", `{"x":4}`},
		{"cleared default", engine.Field{Kind: engine.Text, Format: engine.Clearable, Default: "a"}, `null`, "was.x=a", `{"x":""}`},
		{"only a space", engine.Field{Kind: engine.Text, Format: engine.Verbatim}, `null`, "x=+", `{"x":" "}`},
		{"unchecked", engine.Field{Kind: engine.Boolean, Default: "true"}, `null`, "was.x=true", `{"x":false}`},
		{"commas", engine.Field{Kind: engine.Strings}, `null`, "x=a,+b", `{"x":["a","b"]}`},
		{"create only", engine.Field{Kind: engine.Text, CreateOnly: true}, `{"x":"a"}`, "x=b", `{}`},
		{"untouched secret", secret, `{"x_set":true}`, "", `{}`},
		{"secret that would be lost", secret, `{"x_set":true}`, "y=1", "Saving replaces"},
		{"secret that is not set", secret, `{"x_set":false}`, "y=1", `{"y":"1"}`},
		{"removed secret", secret, `{"x_set":true}`, "remove.x=on", `{"x":""}`},
		{"mask", engine.Field{Kind: engine.Text, Format: engine.Masked}, `{}`, "x=a:*****@b", "The stored password"},
		{"required", engine.Field{Kind: engine.Text, Required: true}, `null`, "x=+", "Enter a value"},
		{"fraction", engine.Field{Kind: engine.Seconds}, `null`, "x=500ms", "Enter whole seconds"},
		{"JSON", engine.Field{Kind: engine.Object}, `null`, "x={}}", "Enter a JSON object"},
	} {
		tc.field.Name = "x"
		f := formOf(t, tc.stored, tc.field, engine.Field{Name: "y", Kind: engine.Text})
		posted, _ := url.ParseQuery(tc.posted)
		body, _ := json.Marshal(f.Submit(posted))
		if got := f.inputs[0].Error + string(body); !strings.HasPrefix(got, tc.want) {
			t.Errorf("%s: got %s, want %s", tc.name, got, tc.want)
		}
	}
}
