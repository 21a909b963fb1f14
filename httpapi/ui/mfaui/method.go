package mfaui

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// method is a TOTP method, as lists and confirmations show it.
type method struct {
	ID, Name, Issuer string
	SelfEnrollment   bool `json:"enable_self_enrollment"`
}

// Label returns the name of the method, or its ID if it has none.
func (m method) Label() string { return cmp.Or(m.Name, m.ID) }

// readMethod returns the method that the query names.
func readMethod(c *page.Context) (m method, err error) {
	err = c.Read(page.Path(totpPath, c.Query("id")), nil, &m)
	return m, err
}

var methodSchema = &engine.Schema{Replaces: true, Groups: []engine.Group{
	{Fields: []engine.Field{
		{Name: "method_name", Kind: engine.Text, ReadAs: "name", Help: "Users can give it instead of the ID."},
		{Name: "issuer", Kind: engine.Text, Required: true, Help: "Authenticator apps show it beside the passcode."},
		{Name: "max_validation_attempts", Kind: engine.Integer, Default: "5",
			Help: "The first lockout lasts one period, and each further one twice as long."},
		{Name: "enable_self_enrollment", Kind: engine.Boolean,
			Help: "Users without any authenticator may set one up while they sign in."},
	}},
	{Title: "Passcodes", Fields: []engine.Field{
		{Name: "algorithm", Kind: engine.Text, Default: "SHA1", Choices: mfa.Algorithms()},
		{Name: "digits", Kind: engine.Integer, Default: "6", Help: "6 or 8."},
		{Name: "period", Kind: engine.Seconds, Default: "30s", Help: "The time until the next passcode."},
		{Name: "skew", Kind: engine.Integer, Default: "1",
			Help: "With 1, the previous and the next passcode are valid, too. Otherwise 0."},
		{Name: "key_size", Kind: engine.Integer, Default: "20", Help: "In bytes."},
		{Name: "qr_size", Kind: engine.Integer, Default: "200",
			Help: "In pixels, for clients of the API. With 0, they get no image."},
	}},
}}

var methodTitles = map[string]string{
	"method_name": "Name", "max_validation_attempts": "Wrong passcodes before a lockout",
	"enable_self_enrollment": "Self-enrollment", "qr_size": "Size of the QR code",
}

// methodForm is the dot of method.html.
type methodForm struct {
	ID   string // "" for a new method
	Form *form.Form
	Err  error
}

// editMethod shows the form of a method, or saves it.
func editMethod(c *page.Context) error {
	f, title := &methodForm{ID: c.Query("id")}, "New TOTP method"
	var stored map[string]any
	if f.ID != "" {
		if err := c.Read(page.Path(totpPath, f.ID), nil, &stored); err != nil {
			return err
		}
		name, _ := stored["name"].(string)
		title = "TOTP method " + cmp.Or(name, f.ID)
	}
	f.Form = form.New(methodSchema, "", stored)
	f.Form.SetTitles(methodTitles)
	if c.Posted() {
		if f.Err = f.save(c); !page.IsRefusal(f.Err) {
			return f.Err
		}
	} else if f.ID == "" {
		f.Form.Prefill(map[string]any{"issuer": cmp.Or(c.Node.ClusterName, "Grove")})
	}
	return renderForm(c, page.View{Template: "method", Title: title, Data: f}, f.Err)
}

func renderForm(c *page.Context, v page.View, refused error) error {
	v.Crumbs, v.Status = []page.Crumb{homeCrumb}, page.Status(refused)
	return c.Render(v)
}

func (f *methodForm) save(c *page.Context) error {
	body, err := catalog.Submit(c, f.Form)
	path := page.Path(totpPath, f.ID)
	switch {
	case err != nil:
	case f.ID == "":
		path, err = page.Path(totpPath), refuseTakenName(c, strings.TrimSpace(c.Form("method_name")))
	case len(body) == 0:
		return c.RedirectWithFlash(home, catalog.NoChanges)
	}
	if err == nil {
		err = c.Write(path, body, nil)
	}
	if err != nil {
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

func confirmMethodDeletion(c *page.Context, m method) error {
	return confirm(c, "Delete the method "+m.Label()+"?", confirmation{
		Consequences: "The secrets of all entities for this method are deleted with it. " +
			"A method that an enforcement uses cannot be deleted.",
		Button: "Delete method", Back: home + "/method?id=" + url.QueryEscape(m.ID),
	})
}

func deleteMethod(c *page.Context) error {
	if err := c.Delete(page.Path(totpPath, c.Query("id"))); err != nil {
		return err
	}
	return c.RedirectWithFlash(home, "The method is deleted.")
}
