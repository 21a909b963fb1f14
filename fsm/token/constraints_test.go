package token

import (
	"strings"
	"testing"
)

func TestDeriveConstraints(t *testing.T) {
	key, renewed, other := NewBinding([]byte{1}, []byte{1}), NewBinding([]byte{1}, []byte{2}), NewBinding([]byte{2}, []byte{3})
	of := func(b Binding, audience, actors string) PackedConstraints {
		return Constraints{Binding: b, Audience: strings.Fields(audience), Actors: strings.Fields(actors)}.Pack()
	}
	creator := of(key, "b a", "y")
	for name, c := range map[string]struct{ asked, want PackedConstraints }{ // "": refused
		"nothing":             {"", creator},
		"renewed certificate": {of(renewed, "", ""), of(renewed, "a b", "y")},
		"narrower":            {of(Binding{}, "b b", "x"), of(key, "b", "y x")},
		"other key":           {asked: of(other, "", "")},
		"wider audience":      {asked: of(key, "a c", "")},
		"too many actors":     {asked: of(key, "", strings.Repeat("x ", MaxActors))},
		"long actor":          {asked: of(key, "", strings.Repeat("x", MaxConstraintText+1))},
		"no thumbprint":       {asked: of(Binding{Key: key.Key}, "", "")},
		"not packed":          {asked: "x"},
	} {
		if got, err := creator.Derive(c.asked); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, c.want)
		}
	}
}

func FuzzConstraints(f *testing.F) {
	creator := Constraints{Binding: NewBinding(nil, nil), Audience: []string{"a", "b"}, Actors: []string{"x"}}.Pack()
	f.Add(string(creator))
	f.Fuzz(func(t *testing.T, asked string) {
		got, err := creator.Derive(PackedConstraints(asked))
		if err == nil && (got.Binding().Key != creator.Binding().Key || len(got.Audience()) == 0 || got.Actors()[0] != "x") {
			t.Errorf("%q has escaped %q", got, creator)
		}
	})
}
