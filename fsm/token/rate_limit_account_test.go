package token

import (
	"maps"
	"testing"
)

func TestAccountSurvivesPacking(t *testing.T) {
	packed := Account{Token: "2,a", Tree: "top", Meta: map[string]string{"customer": "a", "claimed": ""}}.Pack()
	if issued, tree := packed.Holders(); issued != "2,a" || tree != "top" {
		t.Errorf("got the holders %q and %q, want 2,a and top", issued, tree)
	}
	own := map[string]string{"customer": "b", "claimed": "x", "other": "y"}
	want := map[string]string{"customer": "a", "claimed": "", "other": "y"}
	if got := packed.Apply(own); !maps.Equal(got, want) || own["customer"] != "b" {
		t.Errorf("got %v and changed the input to %v, want %v", got, own, want)
	}
	if packed := (Account{}).Pack(); packed != "" {
		t.Errorf("the zero account is packed as %q", packed)
	}
}
