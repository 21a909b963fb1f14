package settings

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// editor is the form for one object, and the data of edit.html.
type editor struct {
	Collection    *collection
	Name, Variant string
	Form          *form.Form
	Exists        bool
	stored        map[string]any

	ReadOnly             string // the reason why the object cannot be changed
	CanCreate, CanDelete bool
	Actions              []engine.Action

	NameErr, Err error
}

// AsksForName reports whether the form creates a named object.
func (e *editor) AsksForName() bool { return !e.Exists && !e.Collection.Single }

// AsksToOverwrite reports whether the user must accept that the name may be taken.
func (e *editor) AsksToOverwrite() bool { return errors.Is(e.NameErr, catalog.ErrUnverified) }

// Failed reports whether the form has an error.
func (e *editor) Failed() bool { return e.NameErr != nil || e.Err != nil || len(e.Form.Invalid()) > 0 }

// newEditor returns the form for a new object.
func newEditor(c *page.Context, col *collection) (*editor, error) {
	e := &editor{Collection: col, Variant: c.Query("type")}
	known := slices.ContainsFunc(col.Schema.Variants, func(v engine.Variant) bool { return v.Name == e.Variant })
	if col.Single || col.Schema.Selector != "" && !known {
		return nil, page.Errorf(http.StatusNotFound, "There is no such type of %s.", col.Schema.Noun)
	}
	e.Form = form.New(col.Schema, e.Variant, nil)
	return e, nil
}

// showNew asks for the type of a new object, and then shows its form. The parameter "copy" names an
// object that provides the values.
func showNew(c *page.Context, col *collection) error {
	if col.Schema.Selector != "" && c.Query("type") == "" {
		return col.render(c, page.View{Template: "types", Title: col.CreateVerb() + " " + col.Schema.Noun, Data: col})
	}
	e, err := newEditor(c, col)
	if err != nil {
		return err
	}
	if name := c.Query("copy"); name != "" {
		original, err := col.read(c, name)
		if err != nil {
			return err
		}
		e.Form.Prefill(original)
	} else if col.IsTable() {
		e.Name = e.Variant
	}
	return e.render(c)
}

func create(c *page.Context, col *collection) error {
	e, err := newEditor(c, col)
	if err != nil {
		return err
	}
	body := e.Form.Submit(c.Request.PostForm)
	if col.Schema.Selector != "" {
		body[col.Schema.Selector] = e.Variant
	}
	e.Name = strings.Trim(c.Form("name"), "/ ")
	// The API itself refuses the path of an existing mount or device.
	if e.NameErr = col.checkName(e.Name); e.NameErr == nil && !col.IsTable() {
		e.NameErr = catalog.CheckFree(c, col.path, e.Name)
	}
	return e.save(c, body, col.CreateVerb()+"d")
}

// openEditor returns the form for the object in the URL.
func openEditor(c *page.Context, col *collection) (*editor, error) {
	if col.holdsMounts() {
		return nil, page.Errorf(http.StatusNotFound, "The address names no mount.")
	}
	e := &editor{Collection: col, Name: c.Query("name")}
	stored, err := col.read(c, e.Name)
	if err != nil {
		return nil, err
	}
	e.Variant, _ = stored[col.Schema.Selector].(string)
	e.Form, e.Exists, e.stored = form.New(col.Schema, e.Variant, stored), stored != nil, stored
	if e.Exists {
		e.readPermissions(c)
	}
	return e, nil
}

func (e *editor) readPermissions(c *page.Context) {
	col := e.Collection
	var needs []page.Permission
	for _, a := range col.Schema.Actions {
		needs = append(needs, col.actionNeed(a, e.Name))
	}
	update := col.need(e.Name, "update")
	can := c.CanEach(append(needs, update, col.need(e.Name, "delete"))...)
	for i, a := range col.Schema.Actions {
		if can[i] {
			e.Actions = append(e.Actions, a)
		}
	}
	canUpdate, canDelete := can[len(needs)], can[len(needs)+1]
	e.CanCreate = !col.Single && catalog.CanCreate(c, col.path)
	e.CanDelete = canDelete && col.Schema.Deletion != ""
	switch {
	case col.Area == auditDevices:
		e.ReadOnly = "An audit device cannot be changed. Duplicate it with the new settings, then disable this one, " +
			"so that no request goes unrecorded."
	case !canUpdate:
		e.ReadOnly = "You can only view these settings. " + update.Explain()
	}
}

func showObject(c *page.Context, col *collection) error {
	e, err := openEditor(c, col)
	switch {
	case err != nil && col.Single: // the other tabs may be readable
		return col.render(c, page.View{
			Template: "list", Data: listView{Collection: col, Err: err}, Status: page.Status(err),
		})
	case err != nil:
		return err
	case e.ReadOnly != "":
		e.Form.SetReadOnly()
	}
	return e.render(c)
}

func update(c *page.Context, col *collection) error {
	e, err := openEditor(c, col)
	if err != nil {
		return err
	}
	body := e.Form.Submit(c.Request.PostForm)
	if len(body) == 0 && e.Exists {
		return c.RedirectWithFlash(col.ObjectURL(e.Name), catalog.NoChanges)
	}
	if col.Schema.Replaces && col.Schema.Selector != "" {
		body[col.Schema.Selector] = e.Variant
	}
	return e.save(c, body, "Saved")
}

// save writes the body if the form is valid. After an error it shows the form again.
func (e *editor) save(c *page.Context, body map[string]any, done string) error {
	if err := refusePastedToken(body); err != nil {
		return err
	}
	if e.Failed() {
		return e.render(c)
	}
	col := e.Collection
	rs, err := c.Call(page.Call{Method: http.MethodPost, Path: col.ObjectPath(e.Name), Body: body})
	if err != nil {
		e.attachError(err)
		return e.render(c)
	}
	next := col.ObjectURL(e.Name)
	if !e.Exists && !col.IsTable() && !c.Can(col.need(e.Name, "read")) {
		next = col.URL("/new")
	}
	if col.ownPage() != "" || col.Schema.Echoes {
		rs.Data = nil // the next page shows it
	}
	return col.showResult(c, rs, done+" "+col.describe(e.Name), next)
}

func (e *editor) attachError(err error) {
	switch {
	case page.Status(err) != http.StatusBadRequest:
		e.Err = err
	case e.Form.AttachError(err.Error()):
	case e.AsksForName() && slices.Contains(strings.Fields(err.Error()), "path"):
		e.NameErr = err
	default:
		e.Err = err
	}
}

func (e *editor) render(c *page.Context) error {
	col, v := e.Collection, page.View{Template: "edit", Data: e}
	if e.Failed() {
		v.Status = cmp.Or(page.Status(e.Err), page.Status(e.NameErr), http.StatusBadRequest)
	}
	if e.AsksForName() {
		v.Title = col.CreateVerb() + " " + col.Schema.Noun
	} else if !col.Single {
		v.Title = e.Name
	}
	return col.render(c, v)
}
