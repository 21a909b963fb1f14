package page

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
type SecretValue struct{ Label, Value string }

// Fact is a labelled text.
type Fact struct{ Label, Text string }

// RenderSecret answers a form with values that must not be shown again. The browser may not store
// the page, and its script keeps Back and Reload from showing the values or repeating the form.
func (c *Context) RenderSecret(s Secret) error {
	s.Next = LocalURL(s.Next)
	return c.render(c.site.shared, View{Template: "secret", Title: s.Title, Data: s, Assets: []string{"secret.css", "secret.js"}})
}
