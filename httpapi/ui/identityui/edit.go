package identityui

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

var objectSchema = &engine.Schema{Groups: []engine.Group{{Fields: []engine.Field{
	{Name: "name", Kind: engine.Text, Required: true,
		Help: "Locks, notices and policies that use a name no longer apply after it has changed."},
	{
		Name: "policies", Kind: engine.Strings,
		Help: "One name on each line. A change applies at once to existing tokens.",
	},
	{Name: "metadata", Kind: engine.Pairs,
		Help: "One key=value on each line, or a JSON object. Templated policies can use the values."},
}}}}

// editor is the content of the form of an entity or a group.
type editor struct {
	Kind kind
	ID   string // "" for a new object
	Type string // of a new group
	Form *form.Form
	Err  error
}

func (k kind) create(c *page.Context) error {
	e := &editor{Kind: k, Form: form.New(objectSchema, "", nil)}
	return e.serve(c, page.View{Title: "Create " + k.Noun, Crumbs: k.crumbs(nil)})
}

func (k kind) edit(c *page.Context, o *object) error {
	metadata := map[string]any{}
	for key, value := range o.Metadata {
		metadata[key] = value
	}
	stored := map[string]any{"name": o.Name, "policies": o.Policies, "metadata": metadata}
	e := &editor{Kind: k, ID: o.ID, Form: form.New(objectSchema, "", stored)}
	return e.serve(c, page.View{Title: "Edit " + o.Label(), Crumbs: k.crumbs(o)})
}

func (e *editor) serve(c *page.Context, v page.View) error {
	if c.Posted() {
		e.Type = c.Form("type")
		if e.Err = e.save(c); e.Err == nil {
			return nil
		}
	}
	v.Template, v.Data, v.Status, v.Assets = "edit", e, page.Status(e.Err), assets
	return c.Render(v)
}

// save writes the changed fields and redirects to the object.
func (e *editor) save(c *page.Context) error {
	body, err := catalog.Submit(c, e.Form)
	if err != nil {
		return err
	}
	path, name := e.Kind.path(e.ID), strings.TrimSpace(c.Form("name"))
	if e.ID == "" {
		if err := e.Kind.checkNameIsFree(c, name); err != nil {
			return err
		}
		if path = page.Path(e.Kind.createPath()); e.Kind == groups {
			body["type"] = e.Type
		}
	} else if len(body) == 0 {
		return c.RedirectWithFlash(e.Kind.URL+"/"+e.ID, catalog.NoChanges)
	}
	rs, err := c.Change(page.Call{Method: http.MethodPost, Path: path, Body: body})
	if err != nil {
		return err
	}
	saved := object{ID: e.ID}
	if err := rs.Decode(&saved); err != nil {
		return err
	}
	return c.RedirectWithFlash(e.Kind.URL+"/"+saved.ID, "Saved "+name+".")
}

// checkNameIsFree keeps a creation from changing an existing object, as the API would.
func (k kind) checkNameIsFree(c *page.Context, name string) error {
	o, err := k.lookUp(c, map[string]string{"name": name})
	if err == nil && o.ID != "" {
		return page.Errorf(http.StatusConflict,
			"This name is taken. Choose another one, or edit the existing %s.", k.Noun)
	}
	return err
}

func (k kind) delete(c *page.Context, o *object) error {
	if !c.Posted() {
		data := map[string]any{"Kind": k, "Object": o}
		return c.Render(page.View{Template: "delete", Title: "Delete " + o.Label() + "?", Crumbs: k.crumbs(o), Data: data})
	}
	if err := c.Delete(k.path(o.ID)); err != nil {
		return err
	}
	return c.RedirectWithFlash(k.URL, "Deleted "+o.Label()+".")
}
