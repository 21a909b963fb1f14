package mfaui

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// method is a TOTP method. Its numbers are texts, so that a refused form keeps what was typed.
type method struct {
	ID, Name, Issuer, Algorithm string
	Digits, Period, Skew        json.Number
	KeySize                     json.Number `json:"key_size"`
	QRSize                      json.Number `json:"qr_size"`
	MaxAttempts                 json.Number `json:"max_validation_attempts"`
	SelfEnrollment              bool        `json:"enable_self_enrollment"`
}

// Label returns the name of the method, or its ID if it has none.
func (m method) Label() string { return cmp.Or(m.Name, m.ID) }

// readMethod returns the method that the query names.
func readMethod(c *page.Context) (m method, err error) {
	err = c.Read(page.Path(totpPath, c.Query("id")), nil, &m)
	return m, err
}

// methodForm is the dot of method.html.
type methodForm struct {
	Method     method
	Algorithms []string
	Err        error
}

func renderMethodForm(c *page.Context, m method, refused error) error {
	title := "New TOTP method"
	if m.ID != "" {
		title = "TOTP method " + m.Label()
	}
	return c.Render(page.View{
		Template: "method", Title: title, Crumbs: []page.Crumb{homeCrumb}, Status: page.Status(refused), Data: methodForm{m, mfa.Algorithms(), refused},
	})
}

func showMethodForm(c *page.Context) error {
	if c.Query("id") == "" {
		issuer := cmp.Or(c.Node.ClusterName, "Grove")
		return renderMethodForm(c, method{Issuer: issuer, Algorithm: "SHA1", Digits: "6", Period: "30", Skew: "1", KeySize: "20", QRSize: "200", MaxAttempts: "5"}, nil)
	}
	m, err := readMethod(c)
	if err != nil {
		return err
	}
	return renderMethodForm(c, m, nil)
}

func saveMethod(c *page.Context) error {
	number := func(name string) json.Number { return json.Number(c.Form(name)) }
	m := method{
		ID: c.Query("id"), Name: c.Form("method_name"), Issuer: c.Form("issuer"), Algorithm: c.Form("algorithm"),
		Digits: number("digits"), Period: number("period"), Skew: number("skew"), KeySize: number("key_size"), QRSize: number("qr_size"),
		MaxAttempts: number("max_validation_attempts"), SelfEnrollment: c.Form("enable_self_enrollment") != "",
	}
	body := map[string]any{"enable_self_enrollment": m.SelfEnrollment}
	for _, name := range []string{"method_name", "issuer", "algorithm", "digits", "period", "skew", "key_size", "qr_size", "max_validation_attempts"} {
		body[name] = c.Form(name)
	}
	path, err := page.Path(totpPath, m.ID), error(nil)
	if m.ID == "" {
		path, err = page.Path(totpPath), refuseTakenName(c, m.Name)
	}
	if err == nil {
		err = c.Write(path, body, nil)
	}
	switch {
	case isRefusal(err):
		return renderMethodForm(c, m, err)
	case err != nil:
		return err
	}
	return c.RedirectWithFlash(home, "The method is saved.")
}

// refuseTakenName keeps the form of a new method from overwriting the method with that name.
func refuseTakenName(c *page.Context, name string) error {
	methods, _ := list[method](c, page.Path(totpPath), nil) // a user who cannot list them may still write one
	if name != "" && slices.ContainsFunc(methods, func(m method) bool { return m.Name == name }) {
		return page.Errorf(http.StatusConflict, "A method with this name exists already.")
	}
	return nil
}

func confirmMethodDeletion(c *page.Context) error {
	m, err := readMethod(c)
	if err != nil {
		return err
	}
	return confirm(c, "Delete the method "+m.Label()+"?", confirmation{
		Consequences: "The secrets of all entities for this method are deleted with it. A method that an enforcement uses cannot be deleted.",
		Button:       "Delete method", Back: home + "/method?id=" + url.QueryEscape(m.ID),
	})
}

func deleteMethod(c *page.Context) error {
	if err := c.Delete(page.Path(totpPath, c.Query("id"))); err != nil {
		return err
	}
	return c.RedirectWithFlash(home, "The method is deleted.")
}
