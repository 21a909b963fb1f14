package secrets

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"
)

// submit returns the form that a browser posts for a draft.
func submit(d draft) url.Values {
	textarea := strings.NewReplacer("\r\n", "\r\n", "\r", "\r\n", "\n", "\r\n", "\x00", "\ufffd")
	input := strings.NewReplacer("\r", "", "\n", "", "\x00", "\ufffd")
	if d.AsJSON {
		return url.Values{"json": {textarea.Replace(d.JSON)}}
	}
	form := url.Values{}
	for _, r := range d.Rows {
		form.Add("key", input.Replace(r.Key))
		form.Add("value", textarea.Replace(r.Value))
		form.Add("type", map[bool]string{false: "text", true: "json"}[r.IsJSON])
	}
	return form
}

// FuzzEditorKeepsValues checks that a secret is the same after it has passed through the editor.
func FuzzEditorKeepsValues(f *testing.F) {
	for _, secret := range []string{
		`{"id":9007199254740993,"ratio":0.10000000000000000001,"none":null,"digits":"42"}`,
		`{"pem":"\nline 1\nline 2\n","dos":"a\r\nb","nul":"a\u0000b"," spaced ":" ","empty":""}`,
		`{"nested":{"list":[1e400,"</textarea>"]},"half":"\ud800"}`,
		`{"":"no key"}`, `{"two\nlines":1}`, `{}`,
	} {
		f.Add(secret)
	}
	f.Fuzz(func(t *testing.T, secret string) {
		var stored values
		if json.Unmarshal([]byte(secret), &stored) != nil {
			t.Skip("not a JSON object")
		}
		for _, shown := range []draft{newDraft(stored), jsonDraft(stored)} {
			posted, err := postedDraft(submit(shown))
			if err != nil {
				t.Fatal(err)
			}
			saved, err := posted.values()
			if err != nil || len(saved) != len(stored) {
				t.Fatalf("got %s, %v; want %s", saved, err, stored)
			}
			for key, want := range stored {
				if !equalJSON(saved[key], want) {
					t.Errorf("key %q: got %s, want %s", key, saved[key], want)
				}
			}
		}
	})
}

func TestDraftErrorsNameNoValue(t *testing.T) {
	const value = "hunter2"
	for want, d := range map[string]draft{
		"has a value but no key": {Rows: []row{{Value: value}}},
		"appears twice":          {Rows: []row{{Key: "a", Value: value}, {Key: "a"}}},
		"is not JSON":            {Rows: []row{{Key: "a", Value: value, IsJSON: true}}},
		"not a JSON object":      {AsJSON: true, JSON: `["` + value + `"]`},
	} {
		if _, err := d.values(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), value) {
			t.Errorf("got %v, want an error with %q and without the value", err, want)
		}
	}
}

func TestEqualJSONComparesAllDigits(t *testing.T) {
	if equalJSON([]byte("9007199254740993"), []byte("9007199254740992")) {
		t.Error("two integers above 2^53 are equal, want them to differ")
	}
	if !equalJSON([]byte(`{"a":1,"b":"\u003c"}`), []byte(`{"b": "<", "a": 1}`)) {
		t.Error("two spellings of an object differ, want them to be equal")
	}
}
