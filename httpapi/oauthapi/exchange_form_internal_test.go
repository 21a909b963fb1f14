package oauthapi

import (
	"slices"
	"testing"
)

// FuzzScope: an accepted scope narrows, and reads back the same from a response.
func FuzzScope(f *testing.F) {
	for _, seed := range []string{"a b", " ", "%20", "a%20b team/A", "%ff", "%", "ROOT"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		names, err := parseScope(text)
		if err != nil || text == "" {
			return
		}
		body := map[string]any{}
		setScope(body, names)
		shown, _ := body["scope"].(string)
		if again, err := parseScope(shown); err != nil || len(names) == 0 || !slices.Equal(again, names) {
			t.Errorf("%q: got %q, and from the response %q, %v", text, names, again, err)
		}
	})
}
