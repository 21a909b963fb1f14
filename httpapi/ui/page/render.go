package page

import (
	"bytes"
	"cmp"
	"fmt"
	"html/template"
	"io/fs"
	"net/http"
	"path"
	"sync"
)

// View describes a page.
type View struct {
	// Template names templates/NAME.html, the content of the page. The file may define "actions"
	// and "lead", which appear beside and below the title.
	Template string
	Title    string
	Data     any // the dot of the template
	Status   int // default: 200
	Crumbs   []Crumb
	Assets   []string // style sheets and scripts of the family
	// Forward is a trusted address that the browser opens at once. Unlike a redirect, it may lead
	// from a form to another site without an exception in the Content-Security-Policy.
	Forward string
	// WithoutMenu gives a signed-in user the narrow layout of the sign-in page.
	WithoutMenu bool
	// Found states that each text of a QueryForm is the name of an existing object or a part of one,
	// and may therefore appear in an address.
	Found bool
	// TabQuery, with its question mark, is added to the addresses of the page's tabs.
	TabQuery string
}

// layout is the dot of layout.html.
type layout struct {
	View            View
	Node            Node
	User            string
	Namespace       string      // as in Session
	Navigation      *navigation // nil without a session
	Tabs            []tab
	Flash           flash
	Theme           string
	Styles, Scripts []string
	Posted          bool // the page answers a form, so it cannot be fetched again
	Metered         bool // as in Session
}

// ForwardURL exempts View.Forward from the filter of templates, which refuses the schemes of installed programs.
func (l *layout) ForwardURL() template.URL { return template.URL(l.View.Forward) }

// Render answers with a page of the handler's family.
func (c *Context) Render(v View) error {
	if c.typed != nil && v.Found {
		return c.redirectToQuery()
	}
	return c.render(c.templates, v)
}

func (c *Context) render(t *templates, v View) error {
	l, err := c.newLayout(t.family.Name, v)
	if err != nil {
		return err
	}
	page, err := t.lookup(v.Template)
	if err != nil {
		return err
	}
	var html bytes.Buffer
	if err := page.ExecuteTemplate(&html, "layout.html", l); err != nil {
		return err
	}
	field := fmt.Appendf(nil, `<input type="hidden" name="csrf" value="%s">`, c.newFormToken())
	c.send(cmp.Or(v.Status, http.StatusOK), "text/html; charset=utf-8",
		bytes.ReplaceAll(c.withUndoNote(c.nameEntities(html.Bytes())), []byte(formTokenMark), field))
	return nil
}

// formTokenMark is a placeholder that render replaces with the CSRF field. A template function
// cannot produce that field, because all requests share the templates. Escaped text cannot contain
// it.
const formTokenMark = "<form-token>"

func (c *Context) newLayout(family string, v View) (l *layout, err error) {
	l = &layout{View: v, Node: c.Node, User: c.Session.Name, Namespace: c.Session.Namespace, Metered: c.Session.Metered}
	l.Posted = c.typed != nil || c.Posted()
	if c.isLiveUpdate() {
		return l, nil // only the content is used
	}
	if c.Session.Token != "" && c.Node.Initialized && !v.WithoutMenu {
		if l.Navigation, err = c.navigation(); err != nil {
			return nil, err
		}
		if c.Request.URL.Path == l.Navigation.Current.URL && len(v.Crumbs) == 0 {
			l.Tabs = l.Navigation.tabs(v.TabQuery)
		}
		if l.Tabs != nil && v.Title == l.Navigation.Current.Label {
			l.View.Title = l.Navigation.Entry().Label
		}
	}
	l.Flash = c.Cookies.takeFlash()
	if theme, err := c.Request.Cookie("grove_theme"); err == nil {
		l.Theme = theme.Value
	}
	for _, name := range v.Assets {
		if path.Ext(name) == ".css" {
			l.Styles = append(l.Styles, path.Join(family, name))
		} else {
			l.Scripts = append(l.Scripts, path.Join(family, name))
		}
	}
	return l, nil
}

// templates holds the pages of a family. Each is parsed on its first use.
type templates struct {
	family Family
	assets *assets
	parsed sync.Map // name → *template.Template
}

func (t *templates) lookup(name string) (*template.Template, error) {
	if page, ok := t.parsed.Load(name); ok {
		return page.(*template.Template), nil
	}
	page, err := t.parse(name)
	if err == nil {
		t.parsed.Store(name, page)
	}
	return page, err
}

func (t *templates) parse(name string) (*template.Template, error) {
	set, err := template.New(t.family.Name+"/"+name).Funcs(sharedFuncs(t.assets)).Funcs(t.family.Funcs).
		ParseFS(files, "templates/layout.html", "templates/input.html", "templates/namespace_usage.html")
	if err != nil {
		return nil, err
	}
	if partials, _ := fs.Glob(t.family.Files, "templates/*.partial.html"); len(partials) > 0 {
		if _, err := set.ParseFS(t.family.Files, partials...); err != nil {
			return nil, err
		}
	}
	content, err := fs.ReadFile(t.family.Files, "templates/"+name+".html")
	if err != nil {
		return nil, err
	}
	return set.New("content").Parse(string(content))
}
