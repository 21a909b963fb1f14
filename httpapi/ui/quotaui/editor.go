package quotaui

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// fields is the data of a read, with numbers as json.Number.
type fields map[string]any

// text returns a field as a form shows it: a list has one entry in each line.
func (f fields) text(name string) string {
	switch v := f[name].(type) {
	case nil:
		return ""
	case []any:
		lines := make([]string, len(v))
		for i := range v {
			lines[i] = fmt.Sprint(v[i])
		}
		return strings.Join(lines, "\n")
	default:
		return fmt.Sprint(v)
	}
}

// input edits the API parameter with its name.
type input struct {
	Name, Label, Hint string
	Type              string // "checkbox", "lines", or "" for a text or a choice
	Choices           []choice
	// Empty is the value that the API has for an empty input.
	Empty string
}

type choice struct{ Value, Label string }

// editor is the data of a form.
type editor struct {
	Inputs    []input
	Values    url.Values
	NeedsName bool
	DeleteURL string
	ReadOnly  bool
	Err       error
}

func (e editor) render(c *page.Context, title string) error {
	return c.Render(page.View{Template: "edit", Title: title, Crumbs: crumbs, Data: e, Status: page.Status(e.Err)})
}

// load shows the object at path in the form.
func (e editor) load(c *page.Context, path page.APIPath, title string) error {
	var stored fields
	if err := c.Read(path, nil, &stored); err != nil {
		return err
	}
	e.Values, e.ReadOnly = url.Values{}, !c.Can(page.Need(path.String(), "update"))
	for _, in := range e.Inputs {
		if text := stored.text(in.Name); text != in.Empty {
			e.Values.Set(in.Name, text)
		}
	}
	return e.render(c, title)
}

// save writes the posted form to path. It shows the form again if the API refuses its values.
func (e editor) save(c *page.Context, path page.APIPath, title, success string) error {
	body := fields{}
	for _, in := range e.Inputs {
		text := cmp.Or(strings.TrimSpace(c.Form(in.Name)), in.Empty)
		if body[in.Name] = text; in.Type == "lines" {
			body[in.Name] = strings.Split(text, "\n")
		}
	}
	rs, err := c.Call(page.Call{Method: http.MethodPost, Path: path, Body: body})
	if err != nil {
		return e.refuse(c, title, err)
	}
	return c.RedirectWithFlash(listURL, success, rs.Warnings...)
}

func (e editor) refuse(c *page.Context, title string, err error) error {
	if page.Status(err) != http.StatusBadRequest {
		return err
	}
	e.Values, e.Err = c.Request.PostForm, err
	return e.render(c, title)
}

func (t *quotaType) showNew(c *page.Context) error {
	return editor{Inputs: t.Inputs, NeedsName: true}.render(c, "New "+t.Noun)
}

func (t *quotaType) create(c *page.Context) error {
	e, name := editor{Inputs: t.Inputs, NeedsName: true}, strings.TrimSpace(c.Form("name"))
	err := catalog.CheckFree(c, t.path(), name)
	if errors.Is(err, catalog.ErrTaken) {
		err = page.Errorf(http.StatusBadRequest, "A %s named %s exists already. Choose another name.", t.Noun, name)
	}
	if err != nil {
		return e.refuse(c, "New "+t.Noun, err)
	}
	return e.save(c, t.path().Join(name), "New "+t.Noun, fmt.Sprintf("Created the %s %s.", t.Noun, name))
}

// editorOf returns the form of an existing quota.
func (t *quotaType) editorOf(c *page.Context, name string) editor {
	e := editor{Inputs: t.Inputs}
	if c.Can(page.Need(t.path().Join(name).String(), "delete")) {
		e.DeleteURL = t.URL() + "/delete?name=" + url.QueryEscape(name)
	}
	return e
}

func (t *quotaType) show(c *page.Context) error {
	name := c.Query("name")
	return t.editorOf(c, name).load(c, t.path().Join(name), name)
}

func (t *quotaType) update(c *page.Context) error {
	name := c.Query("name")
	return t.editorOf(c, name).save(c, t.path().Join(name), name, fmt.Sprintf("Saved the %s %s.", t.Noun, name))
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
