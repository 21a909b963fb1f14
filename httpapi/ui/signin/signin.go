// Package signin serves the pages that start and end a session.
//
// Contract: it offers tokens, and the login methods with listing_visibility "unauth". No page or
// address contains a token or password.
package signin

import (
	"embed"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates
var files embed.FS

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{Name: "signin", Files: files, Routes: []page.Route{
		{Pattern: "GET " + page.SignIn, Handle: showForm, Public: true},
		{Pattern: "POST " + page.SignIn, Handle: signIn, Public: true},
	}}
}

func showForm(c *page.Context) error {
	return c.Render(page.View{Template: "form", Title: "Sign in"})
}

func signIn(c *page.Context) error {
	if err := c.StartSession(strings.TrimSpace(c.Form("token")), false); err != nil {
		return err
	}
	return c.Redirect(c.Query("next"))
}
