package quotaui

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// fields is the data of a read, with numbers as json.Number.
type fields map[string]any

func (f fields) text(name string) string {
	if f[name] == nil {
		return ""
	}
	return fmt.Sprint(f[name])
}

// layout describes the inputs of a form.
type layout struct {
	Fields []engine.Field
	Titles map[string]string
}

// editor is the data of edit.html.
type editor struct {
	Form                *form.Form
	Name                string // of a new quota
	NeedsName, ReadOnly bool
	DeleteURL           string
	Err                 error

	title string
}

// newEditor returns the form of a stored object, or of a new one if stored is nil.
func (l *layout) newEditor(title string, stored fields) *editor {
	f := form.New(&engine.Schema{Groups: []engine.Group{{Fields: l.Fields}}}, "", stored)
	f.SetTitles(l.Titles)
	if in := f.Input("group_by"); in != nil {
		in.Labels = groupings
	}
	return &editor{Form: f, NeedsName: stored == nil, title: title}
}

// openEditor returns the form of the object at path.
func (l *layout) openEditor(c *page.Context, path page.APIPath, title string) (*editor, error) {
	var stored fields
	if err := c.Read(path, nil, &stored); err != nil {
		return nil, err
	}
	return l.newEditor(title, stored), nil
}

// serve shows the form of an existing object, or saves it.
func (e *editor) serve(c *page.Context, path page.APIPath, success string) error {
	if c.Posted() {
		return e.save(c, path, success, nil)
	}
	if e.ReadOnly = !c.Can(page.Need(path.String(), "update")); e.ReadOnly {
		e.Form.SetReadOnly()
	}
	return e.render(c)
}

// save writes the changed fields to path, unless nameErr is set. After a refusal, it shows the form
// again.
func (e *editor) save(c *page.Context, path page.APIPath, success string, nameErr error) error {
	body, err := catalog.Submit(c, e.Form)
	if err = cmp.Or(nameErr, err); err != nil {
		return e.refuse(c, err)
	}
	if len(body) == 0 && !e.NeedsName {
		return c.RedirectWithFlash(listURL, catalog.NoChanges)
	}
	if _, replaces := body["path"]; replaces { // a write with this field resets those that it omits
		e.Form.RepeatAll(body)
	}
	if err := c.Write(path, body, nil); err != nil {
		return e.refuse(c, err)
	}
	return c.RedirectWithFlash(listURL, success)
}

func (e *editor) refuse(c *page.Context, err error) error {
	if e.Err = err; page.Status(err) != http.StatusBadRequest {
		return err
	}
	return e.render(c)
}

func (e *editor) render(c *page.Context) error {
	return c.Render(page.View{Template: "edit", Title: e.title, Crumbs: crumbs, Data: e, Status: page.Status(e.Err)})
}

func (t *quotaType) showNew(c *page.Context) error { return t.newEditor("New "+t.Noun, nil).render(c) }

func (t *quotaType) create(c *page.Context) error {
	e := t.newEditor("New "+t.Noun, nil)
	e.Name = strings.TrimSpace(c.Form("name"))
	err := catalog.CheckFree(c, t.path(), e.Name)
	if errors.Is(err, catalog.ErrTaken) {
		err = page.Errorf(http.StatusBadRequest, "A %s named %s exists already. Choose another name.", t.Noun, e.Name)
	}
	return e.save(c, t.path().Join(e.Name), fmt.Sprintf("Created the %s %s.", t.Noun, e.Name), err)
}

func (t *quotaType) edit(c *page.Context) error {
	name := c.Query("name")
	path := t.path().Join(name)
	e, err := t.openEditor(c, path, name)
	if err != nil {
		return err
	}
	if c.Can(page.Need(path.String(), "delete")) {
		e.DeleteURL = t.URL() + "/delete?name=" + url.QueryEscape(name)
	}
	return e.serve(c, path, fmt.Sprintf("Saved the %s %s.", t.Noun, name))
}

func (t *quotaType) confirmDeletion(c *page.Context) error {
	name := c.Query("name")
	if err := c.Read(t.path().Join(name), nil, nil); err != nil {
		return err
	}
	return c.Render(page.View{Template: "delete", Title: "Delete " + name, Crumbs: crumbs})
}

func (t *quotaType) delete(c *page.Context) error {
	name := c.Query("name")
	if err := c.Delete(t.path().Join(name)); err != nil {
		return err
	}
	return c.RedirectWithFlash(listURL, fmt.Sprintf("Deleted the %s %s.", t.Noun, name))
}
