package engine

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/selector"
)

// entityName is an identity that has only a name.
type entityName string

func (n entityName) Text(s *selector.Selector) string {
	if s.Object == selector.Entity && s.Field == selector.Name {
		return string(n)
	}
	return ""
}

func TestValueOfATemplateStaysText(t *testing.T) {
	c := Client{Identity: entityName("a*,b")}
	e, _ := c.Expand("*.{{identity.entity.name}}.com,other")
	pieces := e.Split(",")
	if got := []string{pieces[0].String(), pieces[len(pieces)-1].String()}; len(pieces) != 2 || !slices.Equal(got, []string{"*.a*,b.com", "other"}) {
		t.Fatalf("got the pieces %v, want two", pieces)
	}
	for name, want := range map[string]bool{"www.a*,b.com": true, "www.ax,b.com": false, "a*,b.com": false} {
		if got := pieces[0].Glob(name); got != want {
			t.Errorf("%q matches: %v, want %v", name, got, want)
		}
	}
}

func TestTemplateWithoutAValueExpandsToNothing(t *testing.T) {
	c := Client{Identity: entityName("amy")}
	for text, valid := range map[string]bool{
		"{{identity.entity.id}}": true, "{{identity.entity.metadata}}": false, "{{name}}": false,
		"{{identity.entity.name": false, "identity.entity.name}}": false,
	} {
		if e, ok := c.Expand(text); ok || (CheckTemplate(text) == nil) != valid {
			t.Errorf("%q: got %q and the error %v, want no expansion and valid %v", text, e, CheckTemplate(text), valid)
		}
	}
}

// FuzzExpansion checks that a template's own text matches as in Glob.
func FuzzExpansion(f *testing.F) {
	f.Add("a*b*", "abb")
	f.Add("*{{identity.entity.name}}*a", "amya")
	f.Add("", "")
	f.Fuzz(func(t *testing.T, template, s string) {
		e, ok := new(Client{Identity: entityName("amy")}).Expand(template)
		if ok && (e.Glob(s) != Glob(e.String(), s) || !strings.Contains(template, "{{") && e.String() != template) {
			t.Errorf("%q expands to %q, which matches %q: %v", template, e, s, e.Glob(s))
		}
	})
}
