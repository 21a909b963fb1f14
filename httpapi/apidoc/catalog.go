package apidoc

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/request"
)

// Tables holds the declarations that the server decodes and authorizes requests by.
type Tables struct {
	Routes  []request.Route
	Schemas map[string]*engine.Schema // of those routes, by the names that the pages use
	Engines *request.Engines
}

// Catalog describes all routes. It is immutable.
type Catalog struct {
	Pages   []*Page
	Objects map[string]*Object
	// Problems lists what is not documented, or documented but not served. Routes without a page,
	// such as those of an embedding program's engines, are still described by their tables.
	Problems []string
}

// Page is a family of routes.
type Page struct {
	Name           string // of its files, without an extension
	Title, Summary string
	Intro          string // Markdown
	// Types are the types of mount that serve the operations, and Mount is the default path of the
	// first, such as "auth/ldap/". Both are empty for the routes that always exist.
	Types      []string
	Mount      string
	Operations []*Operation
	Objects    []*Object
}

// Build joins the tables with the pages.
func Build(t Tables) (*Catalog, error) { return build(t, pageFiles) }

// builder holds the state of Build.
type builder struct {
	*Catalog
	tables Tables
	common *commonSource
	// texts records the texts of shared parameters, and whether a route uses them.
	texts map[sharedText]bool
}

type sharedText struct{ page, parameter string }

func build(t Tables, files fs.FS) (*Catalog, error) {
	common, err := readSource[commonSource](files, "common")
	if err != nil {
		return nil, err
	}
	b := &builder{
		Catalog: &Catalog{Objects: map[string]*Object{}}, tables: t, common: common, texts: map[sharedText]bool{},
	}
	b.declareTexts("common", common.Parameters)
	builtin := declaredOperations(builtinPaths(t.Routes))
	engineTypes := map[string]map[string]*request.EngineType{"auth-*": t.Engines.Methods, "engine-*": t.Engines.Secrets}
	for _, name := range common.Pages {
		if prefix, ok := strings.CutSuffix(name, "*"); ok {
			if err := b.addEnginePages(prefix, engineTypes[name]); err != nil {
				return nil, err
			}
			continue
		}
		source, err := readSource[pageSource](files, name)
		if err != nil {
			return nil, err
		}
		if len(source.Types) == 0 {
			b.addPage(name, source, builtin)
		} else {
			b.addMountPage(name, source)
		}
	}
	if len(builtin) > 0 {
		b.addUndocumented(b.addPage("other", &pageSource{Title: "Other routes"}, nil), builtin)
	}
	b.addUndocumentedTypes()
	b.checkTypes()
	for text, used := range b.texts {
		if !used {
			b.problem(text.page, "no route has the parameter %s", text.parameter)
		}
	}
	slices.Sort(b.Problems)
	return b.Catalog, nil
}

func (b *builder) problem(where, format string, args ...any) {
	b.Problems = append(b.Problems, where+": "+fmt.Sprintf(format, args...))
}

func (b *builder) declareTexts(page string, parameters entries) {
	for _, e := range parameters {
		b.texts[sharedText{page, e.key}] = false
	}
}

// addPage adds the operations that a page describes, and removes them from declared.
func (b *builder) addPage(name string, source *pageSource, declared map[string]declaration) *Page {
	page := &Page{Name: name, Title: source.Title, Summary: source.Summary, Intro: source.Intro, Types: source.Types}
	b.Pages = append(b.Pages, page)
	b.declareTexts(name, source.Parameters)
	for _, o := range source.Objects {
		if other := b.Objects[o.Name]; other != nil {
			b.problem(name, "the page %s also has an object %q", other.Page, o.Name)
		}
		object := &Object{Name: o.Name, Page: name, Summary: o.Summary, Fields: b.fields(name+": "+o.Name, o.Fields)}
		b.Objects[o.Name], page.Objects = object, append(page.Objects, object)
	}
	for i := range source.Routes {
		rs := &source.Routes[i]
		d, ok := declared[rs.Route]
		if !ok {
			b.problem(name, "%s is not served, or is described twice", rs.Route)
			continue
		}
		delete(declared, rs.Route)
		page.Operations = append(page.Operations, b.operation(page, source, rs, d))
	}
	return page
}

// addEnginePages adds the pages that engines bring along. Types with the same engine share a page.
func (b *builder) addEnginePages(prefix string, types map[string]*request.EngineType) error {
	names := slices.Sorted(maps.Keys(types))
	for _, name := range names {
		mt := types[name].MountType
		if mt.Reference == "" || b.PageOf(name) != nil {
			continue
		}
		source, err := parseSource[pageSource](prefix+name, []byte(mt.Reference))
		if err != nil {
			return err
		}
		source.Types = slices.DeleteFunc(slices.Clone(names), func(n string) bool { return types[n].MountType != mt })
		b.addMountPage(prefix+name, source)
	}
	return nil
}

// addMountPage adds the page of a login method or secrets engine.
func (b *builder) addMountPage(name string, source *pageSource) {
	mount, engineType := "auth/"+source.Types[0]+"/", b.tables.Engines.Methods[source.Types[0]]
	if engineType == nil {
		mount, engineType = source.Types[0]+"/", b.tables.Engines.Secrets[source.Types[0]]
	}
	if engineType == nil {
		b.problem(name, "there is no type of mount %s", source.Types[0])
		return
	}
	declared := declaredOperations(engineType.Paths)
	page := b.addPage(name, source, declared)
	page.Mount, page.Summary = mount, cmp.Or(page.Summary, engineType.Description)
	b.addUndocumented(page, declared)
}

func (b *builder) addUndocumented(page *Page, declared map[string]declaration) {
	for _, route := range slices.Sorted(maps.Keys(declared)) {
		page.Operations = append(page.Operations,
			b.operation(page, &pageSource{}, &routeSource{Route: route}, declared[route]))
	}
}

func (b *builder) addUndocumentedTypes() {
	for _, types := range []map[string]*request.EngineType{b.tables.Engines.Methods, b.tables.Engines.Secrets} {
		for _, name := range slices.Sorted(maps.Keys(types)) {
			if b.PageOf(name) == nil {
				b.addMountPage(name, &pageSource{Title: name, Types: []string{name}})
			}
		}
	}
}

// PageOf returns the page of a type of mount, or nil.
func (c *Catalog) PageOf(mountType string) *Page {
	for _, p := range c.Pages {
		if slices.Contains(p.Types, mountType) {
			return p
		}
	}
	return nil
}

// Endpoint is an operation at the mount that serves it.
type Endpoint struct {
	*Operation
	Mount string // such as "auth/ci/"; "" for the routes that always exist
	// MountVariable, if set, names the variable that stands for the mount in OpenAPI.
	MountVariable string
}

// FullPath returns the path of the endpoint below /v1/.
func (e Endpoint) FullPath() string { return e.Mount + e.Path }

// At returns the operations of the page at a mount.
func (p *Page) At(mount string) []Endpoint {
	endpoints := make([]Endpoint, len(p.Operations))
	for i, op := range p.Operations {
		endpoints[i] = Endpoint{Operation: op, Mount: mount}
	}
	return endpoints
}

// Builtin returns the operations that need no mount.
func (c *Catalog) Builtin() (endpoints []Endpoint) {
	for _, p := range c.Pages {
		if p.Mount == "" {
			endpoints = append(endpoints, p.At("")...)
		}
	}
	return endpoints
}

// joinSentences joins the texts that are not empty.
func joinSentences(texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(s string) bool { return s == "" }), " ")
}
