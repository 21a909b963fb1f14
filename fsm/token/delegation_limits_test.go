package token

import (
	"reflect"
	"testing"
	"unicode/utf8"
)

func TestPackedLimitsLayout(t *testing.T) {
	l := Limits{
		Rules:    []RuleSet{{Allow: []string{"read:ä,1"}, Deny: []string{"x"}}},
		Ceilings: []Ceiling{{Policies: []string{"a", "b"}, OfCreator: true}},
		Creator:  "e", Generations: 3, Addresses: true,
	}
	const want = "1,1,3,1,1,e1,9,read:ä,11,1,x1,2,1,a1,b"
	if got := l.Pack(); got != want || !reflect.DeepEqual(got.Unpack(), l) {
		t.Errorf("got %q, which unpacks to %+v; want %q and %+v", got, got.Unpack(), want, l)
	}
	if got := (Limits{}).Pack(); got != "" {
		t.Errorf("no limits are packed as %q, want an empty text", got)
	}
}

func FuzzPackedLimits(f *testing.F) {
	for _, seed := range []string{"", "0,0,1,0,0,", "1,1,3,1,1,e1,6,read:a1,1,x1,2,1,a1,b", "999999999,999999999,0,0,0,", "0,0,01,0,0,"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		again := PackedLimits(text).Unpack().Pack()
		if !again.Valid() {
			t.Errorf("%q is packed again as %q, which is not valid", text, again)
		}
		l := Limits{Rules: []RuleSet{{Deny: []string{text}}}}
		if got := l.Pack(); !reflect.DeepEqual(got.Unpack(), l) || utf8.ValidString(string(got)) != utf8.ValidString(text) {
			t.Errorf("the rule %q is packed as %q", text, got)
		}
	})
}
