package applicationui

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// maxCheckboxes is the longest list of choices that a form offers. Beyond it, the user types the values.
const maxCheckboxes = 30

// editor is the dot of edit.html.
type editor struct {
	Kind                *kind
	Name                string
	Form                *form.Form
	IsNew, IsClient     bool
	ReadOnly, CanDelete bool
	Err                 error
}

// choices has the label of each value, by field.
type choices map[string]map[string]string

// readChoices leaves out the folders that the user may not list.
func (k *kind) readChoices(c *page.Context) (choices, error) {
	all := choices{}
	for field, folder := range k.choices {
		if !c.Can(page.Need(folder+"/", "list")) {
			continue
		}
		var listed struct {
			Keys []string
			Info map[string]struct{ Name string } `json:"key_info"`
		}
		if err := c.ReadList(page.Path(folder), nil, &listed); err != nil {
			return nil, err
		}
		all[field] = map[string]string{}
		for _, key := range listed.Keys {
			if folder != policyFolder || key != "root" {
				all[field][key] = cmp.Or(listed.Info[key].Name, key)
			}
		}
	}
	return all, nil
}

func (k *kind) newEditor(name string, stored fields) *editor {
	f := form.New(&engine.Schema{Groups: k.groups}, "", stored)
	f.SetTitles(k.titles)
	return &editor{Kind: k, Name: name, Form: f, IsNew: stored == nil, IsClient: k == clients}
}

func (k *kind) create(c *page.Context) error {
	e := k.newEditor(strings.TrimSpace(c.Form("name")), nil)
	if c.Posted() {
		if e.Err = e.save(c); !page.IsRefusal(e.Err) {
			return e.Err
		}
	}
	return e.render(c, "New "+k.Noun)
}

func (k *kind) edit(c *page.Context) error {
	name := c.Query("name")
	path := k.path(name)
	var stored fields
	if err := c.Read(path, nil, &stored); err != nil {
		return err
	}
	if issuer, ok := stored["issuer"].(string); ok { // a write takes only the start of what a read returns
		stored["issuer"] = strings.TrimSuffix(issuer, "/v1/"+path.String())
	}
	e := k.newEditor(name, stored)
	if c.Posted() {
		if e.Err = e.save(c); !page.IsRefusal(e.Err) {
			return e.Err
		}
	}
	can := c.CanEach(page.Need(path.String(), "update"), page.Need(path.String(), "delete"))
	isFixed := k == assignments && name == k.builtIn
	e.CanDelete = can[1] && name != k.builtIn
	if e.ReadOnly = !can[0] || isFixed; e.ReadOnly {
		e.Form.SetReadOnly()
	}
	return e.render(c, name)
}

// save writes the changed fields.
func (e *editor) save(c *page.Context) error {
	k := e.Kind
	body, err := catalog.Submit(c, e.Form)
	if err != nil {
		return err
	}
	if !e.IsNew && len(body) == 0 {
		return c.RedirectWithFlash(k.URL, catalog.NoChanges)
	}
	path := k.path(e.Name)
	if e.IsNew {
		if err := catalog.CheckFree(c, page.Path(k.folder), e.Name); err != nil {
			return err
		}
	}
	rs, err := c.Change(page.Call{Method: http.MethodPost, Path: path, Body: body})
	if err != nil {
		return err
	}
	if e.IsNew && e.IsClient && c.Can(page.Need(path.String(), "read")) {
		return renderCredentials(c, e.Name, append(rs.Warnings, rs.Advice()...))
	}
	return c.RedirectWithFlash(k.URL, fmt.Sprintf("Saved the %s %s.", k.Noun, e.Name))
}

func (e *editor) render(c *page.Context, title string) error {
	offered, err := e.Kind.readChoices(c)
	if err != nil {
		return err
	}
	for field, labels := range offered {
		if len(labels) <= maxCheckboxes {
			e.Form.Input(field).Labels = labels
		}
	}
	return c.Render(page.View{
		Template: "edit", Title: title, Crumbs: e.Kind.crumbs(), Data: e, Status: page.Status(e.Err),
		Assets: []string{"applications.css"},
	})
}

func (k *kind) confirmDeletion(c *page.Context) error {
	name := c.Query("name")
	if err := c.Read(k.path(name), nil, nil); err != nil {
		return err
	}
	return c.Render(page.View{Template: "delete", Title: "Delete " + name, Crumbs: k.crumbs(), Data: k})
}

func (k *kind) delete(c *page.Context) error {
	name := c.Query("name")
	if err := c.Delete(k.path(name)); err != nil {
		return err
	}
	return c.RedirectWithFlash(k.URL, fmt.Sprintf("Deleted the %s %s.", k.Noun, name))
}
