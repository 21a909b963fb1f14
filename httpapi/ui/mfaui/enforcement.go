package mfaui

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// enforcement is a login enforcement, as the API returns and accepts it.
type enforcement struct {
	Name      string   `json:"name,omitempty"`
	Methods   []string `json:"mfa_method_ids"`
	Accessors []string `json:"auth_method_accessors"`
	Types     []string `json:"auth_method_types"`
	Groups    []string `json:"identity_group_ids"`
	Entities  []string `json:"identity_entity_ids"`
}

// choice is a checkbox.
type choice struct {
	Value, Label string
	Checked      bool
}

// withChecked marks the chosen values, and adds those that the user cannot list, so that saving the
// form does not drop them.
func withChecked(choices []choice, chosen []string) []choice {
	for _, value := range chosen {
		if i := slices.IndexFunc(choices, func(c choice) bool { return c.Value == value }); i >= 0 {
			choices[i].Checked = true
		} else {
			choices = append(choices, choice{value, value, true})
		}
	}
	slices.SortFunc(choices, func(a, b choice) int { return strings.Compare(a.Label, b.Label) })
	return choices
}

// enforcementForm is the dot of enforcement.html.
type enforcementForm struct {
	Enforcement            enforcement
	Exists                 bool
	Methods, Mounts, Types []choice
	Err                    error
}

func renderEnforcementForm(c *page.Context, e enforcement, refused error) error {
	f := enforcementForm{Enforcement: e, Exists: c.Query("name") != "", Err: refused}
	methods, err := list[method](c, page.Path(totpPath), nil)
	if err != nil {
		return err
	}
	for _, m := range methods {
		f.Methods = append(f.Methods, choice{Value: m.ID, Label: m.Label()})
	}
	var mounts map[string]struct{ Type, Accessor string }
	if err := c.Read(page.Path("sys/auth"), nil, &mounts); err != nil && !isRefusal(err) {
		return err
	}
	for path, mt := range mounts {
		if mt.Type == "token" {
			continue
		}
		f.Mounts = append(f.Mounts, choice{Value: mt.Accessor, Label: path})
		if kind := (choice{Value: mt.Type, Label: mt.Type}); !slices.Contains(f.Types, kind) {
			f.Types = append(f.Types, kind)
		}
	}
	f.Methods, f.Mounts, f.Types = withChecked(f.Methods, e.Methods), withChecked(f.Mounts, e.Accessors), withChecked(f.Types, e.Types)
	title := "New enforcement"
	if f.Exists {
		title = "Enforcement " + e.Name
	}
	return c.Render(page.View{Template: "enforcement", Title: title, Crumbs: []page.Crumb{homeCrumb}, Status: page.Status(refused), Data: f})
}

func showEnforcementForm(c *page.Context) error {
	var e enforcement
	if name := c.Query("name"); name != "" {
		if err := c.Read(page.Path(enforcementPath, name), nil, &e); err != nil {
			return err
		}
	}
	return renderEnforcementForm(c, e, nil)
}

func saveEnforcement(c *page.Context) (err error) {
	// An empty list must be sent as such: an omitted one would stay as it is.
	values := func(name string) []string {
		return strings.Fields(strings.ReplaceAll(strings.Join(c.Request.PostForm[name], " "), ",", " "))
	}
	e := enforcement{
		Methods: values("mfa_method_ids"), Accessors: values("auth_method_accessors"), Types: values("auth_method_types"),
		Groups: values("identity_group_ids"), Entities: values("identity_entity_ids"),
	}
	name := c.Query("name")
	if name == "" {
		name = strings.TrimSpace(c.Form("name"))
		if c.Read(page.Path(enforcementPath, name), nil, nil) == nil {
			err = page.Errorf(http.StatusConflict, "An enforcement with this name exists already.")
		}
	}
	if err == nil {
		err = c.Write(page.Path(enforcementPath, name), e, nil)
	}
	switch e.Name = name; {
	case isRefusal(err):
		return renderEnforcementForm(c, e, err)
	case err != nil:
		return err
	}
	return c.RedirectWithFlash(home, "The enforcement is saved, and applies to all logins from now on.")
}

func confirmEnforcementDeletion(c *page.Context) error {
	name := c.Query("name")
	return confirm(c, "Delete the enforcement "+name+"?", confirmation{
		Consequences: "Its logins no longer need a passcode, unless another enforcement selects them. Methods and secrets stay.",
		Button:       "Delete enforcement", Back: home + "/enforcement?name=" + url.QueryEscape(name),
	})
}

func deleteEnforcement(c *page.Context) error {
	if err := c.Delete(page.Path(enforcementPath, c.Query("name"))); err != nil {
		return err
	}
	return c.RedirectWithFlash(home, "The enforcement is deleted.")
}
