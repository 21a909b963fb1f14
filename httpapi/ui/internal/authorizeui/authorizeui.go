// Package authorizeui is the authorization endpoint of the OIDC provider: the pages on which a person signs in
// to an application, or consents to a client's access to a resource.
//
// Contract: the browser goes to a redirect URI only after the API has verified that URI. A consent needs a
// posted form, which no other site can send or frame. The address holds the whole request, so any node serves
// any step, and a stranger's visit stores nothing.
package authorizeui

import (
	"embed"
	"net/http"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

const (
	// endpointPattern is the address that discovery publishes. It is that of Vault.
	endpointPattern = "/ui/vault/identity/oidc/provider/{provider}/authorize"
	// decisionPrefix and the name of the provider form the address of the step that needs a session.
	decisionPrefix = "/ui/authorize/"
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{Name: "authorize", Files: files, Routes: []page.Route{
		{Path: endpointPattern, Get: withRequest(receive), Post: receiveForm, Public: true, CrossSite: true},
		{Path: decisionPrefix + "{provider}", Get: withRequest(authorize), Post: withRequest(decide)},
	}}
}

// receiveForm continues a posted request at an address, because a form from another site arrives without cookies.
func receiveForm(c *page.Context) error {
	r, err := newRequest(c, c.Request.PostForm)
	if err != nil {
		return renderInvalid(c, err.Error())
	}
	return c.Redirect(c.Request.URL.EscapedPath() + "?" + r.parameters.Encode())
}

// receive checks the client before anybody has to sign in for it.
func receive(c *page.Context, r *request) error {
	checked, err := r.checkClient(c)
	if err != nil {
		return err
	}
	if !checked.isVerified() {
		return renderInvalid(c, checked.Description)
	}
	signedIn, err := c.HasLiveSession()
	switch {
	case err != nil:
		return err
	case signedIn:
		return c.Redirect(r.decisionURL())
	case r.isSilent():
		return forward(c, r, checked.withError("login_required", "the person is not signed in"))
	}
	return c.RedirectWithFlash(r.signInURL(), "Sign in to continue to "+checked.Client+".")
}

// authorize completes a sign-in, or asks for the consent.
func authorize(c *page.Context, r *request) error { return submit(c, r, nil) }

// decide receives the form of the consent page.
func decide(c *page.Context, r *request) error {
	switch c.Form("decision") {
	case "allow":
		return submit(c, r, page.Parameters("approved_scope", c.Form("scope"), "approved_until", c.Form("until")))
	case "deny":
		checked, err := r.checkClient(c)
		if err != nil {
			return err
		}
		return forward(c, r, checked.withError(accessDenied, "the person has denied the request"))
	}
	return page.Errorf(http.StatusBadRequest, "Choose Allow or Deny.")
}

// submit sends the request to the API as the user, and acts on the answer.
func submit(c *page.Context, r *request, approval url.Values) error {
	a, err := r.authorize(c, approval)
	switch {
	case page.Status(err) == http.StatusForbidden: // such as the login of a namespace, or one without the policy default
		checked, checkErr := r.checkClient(c)
		if checkErr != nil {
			return checkErr
		}
		reason := strings.TrimSuffix(err.Error(), ".")
		return renderDenial(c, r, checked.withError(accessDenied, "this login cannot authorize"), reason)
	case err != nil:
		return err
	case a.Consent != nil:
		return renderConsent(c, r, a.Consent)
	case a.Error == "max_age_violation":
		return c.RedirectWithFlash(r.signInURL(), "The application asks you to sign in again.")
	case a.Error == accessDenied:
		return renderDenial(c, r, a, a.Description)
	}
	return forward(c, r, a)
}

// withRequest passes the request in the address to a step. Providers exist only in the root namespace, so the
// namespace that the user has picked does not count.
func withRequest(step func(*page.Context, *request) error) page.Handler {
	return func(c *page.Context) error {
		c.Namespace = ""
		r, err := newRequest(c, c.Request.URL.Query())
		if err != nil {
			return renderInvalid(c, err.Error())
		}
		return step(c, r)
	}
}
