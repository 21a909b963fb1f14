package mfaui

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// enforcement is a login enforcement, as the API lists it.
type enforcement struct {
	Name      string   `json:"name"`
	Methods   []string `json:"mfa_method_ids"`
	Accessors []string `json:"auth_method_accessors"`
	Types     []string `json:"auth_method_types"`
	Groups    []string `json:"identity_group_ids"`
	Entities  []string `json:"identity_entity_ids"`
}

var enforcementSchema = &engine.Schema{Groups: []engine.Group{
	{Fields: []engine.Field{
		{Name: "mfa_method_ids", Kind: engine.Strings, Resets: true, Help: "A passcode of any of them is accepted."},
	}},
	{Title: "Logins", Fields: []engine.Field{
		{Name: "auth_method_accessors", Kind: engine.Strings},
		{Name: "auth_method_types", Kind: engine.Strings},
		{Name: "identity_group_ids", Kind: engine.Strings, Help: "Their IDs."},
		{Name: "identity_entity_ids", Kind: engine.Strings, Help: "Their IDs."},
	}},
}}

var enforcementTitles = map[string]string{
	"mfa_method_ids": "Methods", "auth_method_accessors": "Login methods",
	"auth_method_types": "All login methods of a type", "identity_group_ids": "Groups, with their subgroups",
	"identity_entity_ids": "Entities",
}

// enforcementForm is the dot of enforcement.html.
type enforcementForm struct {
	Name   string
	Exists bool
	Form   *form.Form
	Err    error
}

// editEnforcement shows the form of an enforcement, or saves it.
func editEnforcement(c *page.Context) error {
	f, title := &enforcementForm{Name: c.Query("name")}, "New enforcement"
	var stored map[string]any
	if f.Exists = f.Name != ""; f.Exists {
		if err := c.Read(page.Path(enforcementPath, f.Name), nil, &stored); err != nil {
			return err
		}
		title = "Enforcement " + f.Name
	}
	f.Form = form.New(enforcementSchema, "", stored)
	f.Form.SetTitles(enforcementTitles)
	if c.Posted() {
		if f.Err = f.save(c); !page.IsRefusal(f.Err) {
			return f.Err
		}
	}
	if err := f.offerChoices(c); err != nil {
		return err
	}
	return renderForm(c, page.View{Template: "enforcement", Title: title, Data: f}, f.Err)
}

// offerChoices adds a checkbox for each method, login method and type that the user can list.
func (f *enforcementForm) offerChoices(c *page.Context) error {
	methods, err := list[method](c, page.Path(totpPath), nil)
	if err != nil {
		return err
	}
	var mounts map[string]struct{ Type, Accessor string }
	if err := c.Read(page.Path("sys/auth"), nil, &mounts); err != nil && !page.IsRefusal(err) {
		return err
	}
	names, paths, types := map[string]string{}, map[string]string{}, map[string]string{}
	for _, m := range methods {
		names[m.ID] = m.Label()
	}
	for path, mt := range mounts {
		if mt.Type != "token" {
			paths[mt.Accessor], types[mt.Type] = path, mt.Type
		}
	}
	f.Form.Input("mfa_method_ids").Labels = names
	f.Form.Input("auth_method_accessors").Labels = paths
	f.Form.Input("auth_method_types").Labels = types
	return nil
}

func (f *enforcementForm) save(c *page.Context) error {
	body, err := catalog.Submit(c, f.Form)
	if !f.Exists {
		f.Name = strings.TrimSpace(c.Form("name"))
	}
	path := page.Path(enforcementPath, f.Name)
	switch {
	case err != nil:
		return err
	case !f.Exists && c.Read(path, nil, nil) == nil:
		return page.Errorf(http.StatusConflict, "An enforcement with this name exists already.")
	case f.Exists && len(body) == 0:
		return c.RedirectWithFlash(home, catalog.NoChanges)
	}
	if err := c.Write(path, body, nil); err != nil {
		return err
	}
	return c.RedirectWithFlash(home, "The enforcement is saved, and applies to all logins from now on.")
}

func confirmEnforcementDeletion(c *page.Context) error {
	name := c.Query("name")
	return confirm(c, "Delete the enforcement "+name+"?", confirmation{
		Consequences: "Its logins no longer need a passcode, unless another enforcement selects them. " +
			"Methods and secrets stay.",
		Button: "Delete enforcement", Back: home + "/enforcement?name=" + url.QueryEscape(name),
	})
}

func deleteEnforcement(c *page.Context) error {
	if err := c.Delete(page.Path(enforcementPath, c.Query("name"))); err != nil {
		return err
	}
	return c.RedirectWithFlash(home, "The enforcement is deleted.")
}
