package secrets

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// editor is the data of edit.html.
type editor struct {
	At    location // the folder of a new secret
	IsNew bool
	Name  string // of a new secret, below At
	// Typed is set if the user has typed the path, which may be a token. The form then carries it,
	// and no address has it until the secret is saved.
	Typed bool
	draft
	Shown bool // the values are not masked

	// Base identifies the stored state that the user started from: the number of the current
	// version, or on a mount of version 1 a digest of the values. It is "" if the user cannot read
	// that state.
	Base string
	// Unread is set if the editor has not started with the stored values.
	Unread       bool
	CompareURL   string // shows the changes that have caused a conflict
	AddedRow     bool
	NameErr, Err error
}

// AsksToOverwrite reports whether the user must accept that the name may be taken.
func (e *editor) AsksToOverwrite() bool { return errors.Is(e.NameErr, catalog.ErrUnverified) }

// HasFocus reports whether the row with an index has just been added.
func (e *editor) HasFocus(index int) bool { return e.AddedRow && index == len(e.Rows)-1 }

func (e *editor) render(c *page.Context) error {
	title := "Edit " + e.At.title()
	if e.IsNew {
		title = "Create secret"
	}
	linked := e.At
	if e.Typed = c.Form("path") != ""; e.Typed {
		linked.Name = ""
	}
	return c.Render(page.View{
		Template: "edit", Title: title, Crumbs: linked.crumbsWithSelf(), Assets: assets,
		Status: page.Status(cmp.Or(e.NameErr, e.Err)), Data: e,
	})
}

func showNew(c *page.Context, at location) error {
	e := &editor{At: at, IsNew: true, draft: newDraft(nil)}
	if !at.IsFolder() {
		e.At, e.Name = at.parent(), at.title()
	}
	return e.render(c)
}

// showEditor starts with the values of the selected version. Saving them makes a new version, so
// the editor also rolls back.
func showEditor(c *page.Context, at location) error {
	number, err := versionParameter(c, "version")
	if err != nil {
		return err
	}
	start, base, err := readBase(c, at)
	if err == nil && number > 0 && number != start.Number {
		start, err = readVersion(c, at, number)
	}
	if err != nil && page.Status(err) != http.StatusForbidden {
		return err
	}
	return (&editor{At: at, draft: newDraft(start.Values), Base: base, Unread: start.Values == nil}).render(c)
}

// readBase returns the current version, as far as the user may read it, and its editor.Base.
func readBase(c *page.Context, at location) (current version, base string, err error) {
	current, err = readVersion(c, at, 0)
	switch {
	case err == nil && at.Versioned():
		return current, strconv.Itoa(current.Number), nil
	case err == nil:
		return current, fmt.Sprintf("%x", sha256.Sum256([]byte(jsonDraft(current.Values).JSON))), nil
	case !isMissingOrDenied(err):
		return current, "", err
	}
	if at.Versioned() {
		if m, err := readMetadata(c, at); err == nil {
			return current, strconv.Itoa(m.Current), nil
		}
	}
	if page.Status(err) == http.StatusNotFound {
		return current, absent, nil
	}
	return current, "", nil
}

// absent is the editor.Base of a secret that does not exist.
const absent = "0"

// readForm fills the editor from its form, and carries out the buttons that only change the form.
// It returns the values to save, or nil if the editor must be shown again.
func (e *editor) readForm(c *page.Context) values {
	e.Base, e.Unread, e.Shown = c.Form("base"), c.Form("unread") != "", c.Form("shown") != ""
	if e.draft, e.Err = postedDraft(c.Request.PostForm); e.Err != nil {
		return nil
	}
	button := c.Form("do")
	if button == "add" {
		e.Rows, e.AddedRow = append(e.Rows, row{}), true
		return nil
	}
	v, err := e.values()
	switch {
	case err != nil:
		e.Err = err
	case button == "json":
		e.draft = jsonDraft(v)
	case button == "rows":
		if e.draft = newDraft(v); e.AsJSON {
			e.Err = page.Errorf(http.StatusBadRequest,
				"Rows cannot show more than %d keys, an empty key, or a key with control characters.", maxRows)
		}
	case len(v) == 0 && !e.AsJSON:
		e.Err = page.Errorf(http.StatusBadRequest, "Enter at least one key. Nothing was saved.")
	default:
		return v
	}
	return nil
}

func create(c *page.Context, folder location) error {
	e := &editor{At: folder, IsNew: true, Name: c.Form("name")}
	v := e.readForm(c)
	if v == nil {
		return e.render(c)
	}
	at := folder.Child(e.Name)
	if e.Name != strings.TrimSpace(e.Name) {
		e.NameErr = page.Errorf(http.StatusBadRequest,
			"The name starts or ends with a space. Remove it: the space would be a part of the name.")
	} else if e.NameErr = at.requireSecret(); e.NameErr == nil && !at.Versioned() {
		e.NameErr = catalog.CheckFree(c, at.parent().route("data"), at.title())
	}
	if e.NameErr != nil {
		return e.render(c)
	}
	switch err := write(c, at, v, absent); {
	case err == nil:
		return redirectToSaved(c, at)
	case isConflict(err):
		e.NameErr = catalog.ErrTaken
	default:
		e.Err = err
	}
	return e.render(c)
}

// update saves the values, unless the secret has changed since the editor was opened.
func update(c *page.Context, at location) error {
	if err := at.requireSecret(); err != nil {
		return err
	}
	if c.Form("do") == "start" {
		return showEditor(c, at)
	}
	e := &editor{At: at}
	v := e.readForm(c)
	if v == nil {
		return e.render(c)
	}
	if !at.Versioned() && e.Base != "" {
		// Version 1 has no conditional write, so this check misses a write that comes right after it.
		if e.checkBase(c); e.Err != nil {
			return e.render(c)
		}
	}
	if e.Err = write(c, at, v, e.Base); e.Err == nil {
		return redirectToSaved(c, at)
	}
	if isConflict(e.Err) {
		e.checkBase(c)
	}
	return e.render(c)
}

// checkBase sets Err if the stored secret is not the one that the user started from. The stored one
// then becomes the base, so that the user can decide to replace it.
func (e *editor) checkBase(c *page.Context) {
	_, base, err := readBase(c, e.At)
	switch {
	case err != nil:
		e.Err = err
	case base != e.Base:
		if e.At.Versioned() && e.Base != absent && base != absent {
			e.CompareURL = e.At.URL("compare") + "&" + url.Values{"from": {e.Base}, "to": {base}}.Encode()
		}
		e.Base = base
		e.Err = page.Errorf(http.StatusConflict, "The secret was changed or deleted while you edited it. "+
			"Nothing was saved. Saving again replaces the stored values with yours.")
	}
}

// write stores values. On a mount of version 2, base is the version that must be current.
func write(c *page.Context, at location, v values, base string) error {
	if !at.Versioned() {
		return c.Write(at.route("data"), v, nil)
	}
	options := map[string]int{}
	if base != "" {
		cas, err := strconv.Atoi(base)
		if err != nil { // the base is a digest
			return page.Errorf(http.StatusConflict,
				"The mount was upgraded while you edited the secret, so check-and-set fails.")
		}
		options["cas"] = cas
	}
	return c.Write(at.route("data"), map[string]any{"data": v, "options": options}, nil)
}

func isConflict(err error) bool {
	return page.Status(err) == http.StatusConflict ||
		page.Status(err) == http.StatusBadRequest &&
			strings.Contains(err.Error(), "check-and-set parameter did not match")
}

func redirectToSaved(c *page.Context, at location) error {
	return c.RedirectWithFlash(at.URL(""), "Saved "+at.String()+".")
}
