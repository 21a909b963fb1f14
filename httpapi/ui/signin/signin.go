// Package signin serves the pages that start and end a session.
//
// Contract: it offers tokens, and the login methods with listing_visibility "unauth". No page or
// address contains a token or password.
package signin

import (
	"cmp"
	"embed"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

//go:embed templates
var files embed.FS

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{Name: "signin", Files: files, Routes: []page.Route{
		{Path: page.SignIn, Get: withForm(showForm), Post: withForm(signIn), Public: true, OnStandby: true},
		{Path: page.SignIn + "/namespace", Post: withForm(chooseNamespace), Public: true},
		{Path: page.SignIn + "/sign-out", Post: signOutAtForm, Public: true},
		{Path: passcodePath, Post: withForm(checkPasscodes), Public: true},
		{Path: callbackPrefix + "{mount...}", Get: withCallbackForm(finishOIDC), Public: true},
		{Path: vaultCallbackPrefix + "{mount...}", Get: finishAtVaultCallback, Public: true},
		{Path: callbackPrefix + "{mount...}", Post: withCallbackForm(receiveOIDCForm), Public: true, CrossSite: true},
		{Path: "/ui/sign-out", Post: signOut, WithoutQuorum: true, EndsSession: true},
	}}
}

// form is the state of the sign-in form.
type form struct {
	Methods   []method
	Method    method            // the selected one
	Next      string            // the page after sign-in, or "" if its address is lost
	Values    map[string]string // of the fields that are not secret
	Standby   bool              // as in page.Node
	Namespace string            // as in page.Context
	Err       error
	// AskNamespace unfolds the field of the namespace, because the chosen one was refused.
	AskNamespace bool
	// HoldsTokens offers Sign out, because earlier logins can outlive the one that a session shows.
	HoldsTokens bool
}

// withForm runs a step of a sign-in. If the step is refused, the form shows the reason.
func withForm(step func(*page.Context, *form) error) func(*page.Context) error {
	return func(c *page.Context) (err error) {
		home := page.HolderHome
		if c.Node.Standby() {
			home = page.StandbyHome
		}
		f := &form{Next: page.LocalURL(cmp.Or(c.Query("next"), home)), Values: map[string]string{}, Standby: c.Node.Standby()}
		if c.Namespace, err = page.ParseNamespace(c.Query("namespace")); err == nil {
			f.Methods, err = publicMethods(c)
		}
		if page.IsRefusal(err) && c.Query("namespace") != "" { // the form lets the user correct it
			f.Methods, f.Method, f.Err, f.AskNamespace = []method{tokenMethod}, tokenMethod, err, true
			return showForm(c, f)
		} else if err != nil {
			return err
		}
		f.Namespace = c.Namespace
		if f.Method, f.Err = selectMethod(c, f.Methods); f.Err == nil {
			f.Err = step(c, f)
		}
		if _, refused := errors.AsType[*page.Error](f.Err); !refused {
			return f.Err
		}
		return showForm(c, f)
	}
}

func showForm(c *page.Context, f *form) error {
	f.HoldsTokens = c.HoldsTokens() && !f.Standby
	return c.Render(page.View{
		Template: "form", Title: "Sign in to " + cmp.Or(c.Node.ClusterName, "Grove"),
		Status: page.Status(f.Err), Data: f,
	})
}

// chooseNamespace leads to the form of a namespace. The typed text reaches the address only if it names one.
func chooseNamespace(c *page.Context, f *form) (err error) {
	f.AskNamespace = true // only a refusal shows the form
	if c.Namespace, err = page.ParseNamespace(c.Form("namespace")); err != nil {
		return err
	}
	if _, err := publicMethods(c); err != nil {
		return err
	}
	return c.Redirect(page.URL(page.SignIn, "namespace", c.Namespace, "next", f.Next))
}

func signIn(c *page.Context, f *form) error {
	body := map[string]string{}
	for _, field := range f.Method.Fields() {
		value := c.Form(field.Name)
		if value == "" && !field.Optional {
			return page.Errorf(http.StatusBadRequest, "%s is required.", field.Label)
		}
		if body[field.Name] = value; !field.Secret {
			f.Values[field.Name] = value
		}
	}
	switch {
	case f.Method == tokenMethod:
		return startSession(c, f, strings.TrimSpace(body["token"]))
	case f.Method.supportsOIDC() && body["jwt"] == "":
		return beginOIDC(c, f)
	}
	path := f.Method.path("login")
	if name, ok := body["username"]; ok {
		path = path.JoinNested(name)
	}
	return login(c, f, page.Call{Method: http.MethodPost, Path: path, Body: body})
}

// login starts a session with the token that a call issues.
func login(c *page.Context, f *form, call page.Call) error {
	rs, err := c.Call(call)
	if page.Status(err) == http.StatusForbidden {
		return page.Errorf(http.StatusForbidden, "The login was denied. The credentials are wrong, "+
			"locked after failed attempts, or bound to other addresses.")
	}
	if err != nil {
		return err
	}
	return acceptLogin(c, f, rs)
}

// acceptLogin starts a session with the token in a response, or asks for the passcodes that it needs.
func acceptLogin(c *page.Context, f *form, rs *page.Response) error {
	var auth wire.Auth
	if err := json.Unmarshal(rs.Auth, &auth); err != nil {
		return err
	}
	if auth.MFARequirement != nil {
		return askForPasscodes(c, f, auth.MFARequirement, nil)
	}
	return startSession(c, f, string(auth.ClientToken))
}

func startSession(c *page.Context, f *form, token string) error {
	if err := c.StartSession(token, f.Method != tokenMethod); err != nil {
		return err
	}
	if err := c.Cookies.Set(methodCookie, f.Method.Mount, methodCookieLifetime); err != nil {
		return err
	}
	if f.Next == "" {
		return c.RedirectWithFlash(page.HolderHome,
			"You are signed in. The address that led you here was too long to keep. Open it again.")
	}
	return c.Redirect(f.Next)
}

func signOut(c *page.Context) error {
	form := page.SignIn
	if c.Session.Home != "" {
		form = page.URL(form, "namespace", c.Session.Home)
	}
	issued, err := c.SignOut()
	switch {
	case err != nil:
		return c.RedirectWithFlash(form, "You are signed out, but some access may remain.", err.Error())
	case c.Session.Issued:
		return c.RedirectWithFlash(form, "You are signed out, and the token of this session is revoked.")
	case issued:
		return c.RedirectWithFlash(form, "You are signed out, and the earlier logins of this session are revoked. "+
			"The token that you entered ends only if it descends from one of them.")
	}
	return c.RedirectWithFlash(form, "You are signed out. Your token was not revoked.")
}

// signOutAtForm is Sign out on the sign-in form, which knows no session.
func signOutAtForm(c *page.Context) error {
	if _, err := c.SignOut(); err != nil {
		return c.RedirectWithFlash(page.SignIn, "You are signed out, but some access may remain.", err.Error())
	}
	return c.RedirectWithFlash(page.SignIn, "You are signed out, and the logins that this browser has made are revoked.")
}
