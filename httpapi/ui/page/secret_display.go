package page

import (
	"html/template"
	"strings"
)

// Secret holds values that the API returns only once, such as a new token.
type Secret struct {
	Title    string
	Values   []SecretValue
	Facts    []Fact // what else the user should know about them
	Warnings []string
	// Repeatable is set if the API returns the same values again, as for a static password.
	Repeatable bool
	// Next is the address of a page to continue with. It replaces this page in the browser's history.
	Next string
}

// SecretValue is a value with a button that copies it.
type SecretValue struct {
	Label, Value string
	Image        template.HTML // shows the value to a camera; may be empty
}

// Lines splits a value in PEM. In any other value, a line break is shown as a control character.
func (v SecretValue) Lines() []string {
	if strings.HasPrefix(v.Value, "-----BEGIN ") {
		return strings.Split(v.Value, "\n")
	}
	return []string{v.Value}
}

// Fact is a labelled text.
type Fact struct{ Label, Text string }

// RenderSecret answers a form with values that must not be shown again. The browser may not store
// the page, and its script keeps Back and Reload from showing the values or repeating the form.
func (c *Context) RenderSecret(s Secret) error {
	s.Next = LocalURL(s.Next)
	return c.render(c.site.shared, View{
		Template: "secret", Title: s.Title, Data: s, Assets: []string{"secret.css", "secret.js"},
	})
}
