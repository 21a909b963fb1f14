package engine

import (
	"strings"

	"github.com/tokengrove/grove/engine/selector"
)

// Identity supplies the values of templates for the token of a request, as it does for policies.
type Identity interface {
	// Text returns the value of a selector for which IsText holds, or "" if there is none.
	Text(*selector.Selector) string
}

// Expansion is a template with its values. It keeps them apart from the template's own text, because
// the holder of a token may have chosen them.
type Expansion []TemplatePart

// TemplatePart is a piece of a template's own text, or the value of one selector.
type TemplatePart struct {
	Text    string
	IsValue bool
}

// HasTemplate reports whether text contains a selector in "{{" and "}}".
func HasTemplate(text string) bool { return strings.Contains(text, "{{") }

// CheckTemplate returns a 400 error if text has unbalanced braces, or a selector that is unknown or
// stands for a list or a map.
func CheckTemplate(text string) error {
	_, err := expandTemplate(text, func(*selector.Selector) string { return "" })
	return err
}

// Expand fills in the selectors of a text such as "{{identity.entity.name}}.example.com". It returns
// false if the template is invalid or a value is missing or empty, as for a token without an entity.
func (c *Client) Expand(text string) (Expansion, bool) {
	complete := true
	e, err := expandTemplate(text, func(s *selector.Selector) (value string) {
		if c.Identity != nil {
			value = c.Identity.Text(s)
		}
		complete = complete && value != ""
		return value
	})
	if err != nil || !complete {
		return nil, false
	}
	return e, true
}

func expandTemplate(text string, valueOf func(*selector.Selector) string) (e Expansion, err error) {
	for rest := text; rest != ""; {
		before, after, opened := strings.Cut(rest, "{{")
		name, after, closed := strings.Cut(after, "}}")
		if opened != closed || strings.Contains(before, "}}") {
			return nil, Invalid("template %q has unbalanced braces", text)
		}
		if before != "" {
			e = append(e, TemplatePart{Text: before})
		}
		if opened {
			s, ok := selector.Parse(name)
			if !ok || !s.IsText() {
				return nil, Invalid("template %q: %q is no selector of a text, such as identity.entity.name", text, name)
			}
			e = append(e, TemplatePart{Text: valueOf(&s), IsValue: true})
		}
		rest = after
	}
	return e, nil
}

// String joins the parts.
func (e Expansion) String() string {
	var b strings.Builder
	for _, p := range e {
		b.WriteString(p.Text)
	}
	return b.String()
}

// Split cuts the expansion at each separator in the template's own text, and never inside a value.
func (e Expansion) Split(separator string) []Expansion {
	pieces := []Expansion{nil}
	for _, p := range e {
		texts := []string{p.Text}
		if !p.IsValue {
			texts = strings.Split(p.Text, separator)
		}
		for i, text := range texts {
			if i > 0 {
				pieces = append(pieces, nil)
			}
			last := &pieces[len(pieces)-1]
			*last = append(*last, TemplatePart{Text: text, IsValue: p.IsValue})
		}
	}
	return pieces
}

// Glob is like the function Glob with the expansion as the pattern. A "*" in a value matches only
// itself.
func (e Expansion) Glob(s string) bool {
	pieces := e.Split("*")
	s, ok := strings.CutPrefix(s, pieces[0].String())
	if !ok || len(pieces) == 1 {
		return ok && s == ""
	}
	for _, piece := range pieces[1 : len(pieces)-1] {
		if _, s, ok = strings.Cut(s, piece.String()); !ok {
			return false
		}
	}
	return strings.HasSuffix(s, pieces[len(pieces)-1].String())
}
