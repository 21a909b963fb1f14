// Package page holds the shared parts of the web interface: routing, sessions, calls of the
// API, the layout, assets and live updates.
//
// Contract: a handler runs only after the request has shown a live token, has passed the checks
// against cross-site request forgery, and has got its turn. It reaches data only through its
// Context, which calls the API as the user. An error that it returns becomes an error page, or
// leads to sign-in if the user's token has ended. A text that a user has typed reaches a URL only if
// it names an existing object or is known to have no token; see QueryForm.
package page

import (
	"embed"
	"html/template"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

//go:embed templates assets
var files embed.FS

// Addresses that the shared parts refer to.
const (
	Home   = "/ui/"
	SignIn = "/ui/sign-in"
	// HolderHome is the page "Home", at which every user starts.
	HolderHome = "/ui/home"
	// StandbyHome is the page "Archive", at which the operator of a standby starts.
	StandbyHome = "/ui/archive"
)

// Family is a group of pages with their files.
type Family struct {
	Name string // the folder in the URLs of its assets
	// Files has templates/NAME.html for each page, templates/*.partial.html with definitions for
	// all pages of the family, and assets/*.
	Files  fs.FS
	Funcs  template.FuncMap // in addition to the shared functions
	Links  []Link
	Routes []Route
}

// Handler serves a request for a page.
type Handler = func(c *Context) error

// Route binds the handlers of a page to its address.
type Route struct {
	Path      string  // a pattern of http.ServeMux, without a method
	Get, Post Handler // one of them may be nil

	Public        bool // needs no session
	WithoutQuorum bool // also runs while the node is cut off from its cluster, and on a standby
	OnStandby     bool // also runs on a standby
	EndsSession   bool // also runs if the token is dead, within the limits of a public route
	CrossSite     bool // accepts forms from other sites, so it must verify them itself
	Upload        bool // its form has a file
}

// With returns a handler that loads the object of a page, and passes it to handle.
func With[T any](load func(*Context) (T, error), handle func(*Context, T) error) Handler {
	return func(c *Context) error {
		object, err := load(c)
		if err != nil {
			return err
		}
		return handle(c, object)
	}
}

// needsLiveToken reports whether the token is checked before anything else.
func (r Route) needsLiveToken() bool { return !r.Public && !r.EndsSession }

func (r Route) runsOnStandby() bool { return r.OnStandby || r.WithoutQuorum }

// runsOn reports whether the route runs in the present state of a node.
func (r Route) runsOn(n Node, signedIn bool) bool {
	switch {
	case n.Serving():
		return true
	case n.Standby():
		return r.runsOnStandby()
	}
	return r.WithoutQuorum && n.Initialized && (signedIn || r.Public) // nobody can sign in now
}

// site is the handler of all pages.
type site struct {
	api    API
	log    hclog.Logger
	mux    *http.ServeMux
	assets *assets
	links  []Link
	shared *templates // of this package
	// onStandby has the addresses of the pages that a standby serves.
	onStandby map[string]bool
}

// NewSite returns the handler of the families' pages, which get their data from api.
func NewSite(api API, log hclog.Logger, families []Family) http.Handler {
	// Many nodes never serve a page, so the first request prepares the site.
	load := sync.OnceValue(func() *site { return newSite(api, log, families) })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		setSecurityHeaders(w.Header())
		load().mux.ServeHTTP(w, r)
	})
}

func newSite(api API, log hclog.Logger, families []Family) *site {
	own := Family{Name: "page", Files: files, Routes: []Route{
		{Path: "/ui/live", Get: streamChanges},
		{Path: "/ui/session", Get: showSession},
		{Path: findURL, Get: showMatches, Post: showMatches},
	}}
	s := &site{
		api: api, log: log, mux: http.NewServeMux(), assets: loadAssets(append([]Family{own}, families...)),
		onStandby: map[string]bool{},
	}
	s.mux.Handle("/{$}", http.RedirectHandler(Home, http.StatusTemporaryRedirect))
	s.mux.Handle("GET /ui/assets/{version}/{name...}", s.assets)
	s.shared = s.register(own)
	s.mux.Handle(Home, s.handler(s.shared, Route{}, notFound))
	for _, f := range families {
		s.register(f)
	}
	return s
}

func (s *site) register(f Family) *templates {
	t := &templates{family: f, assets: s.assets}
	s.links = append(s.links, f.Links...)
	for _, route := range f.Routes {
		if route.Get != nil {
			s.mux.Handle("GET "+route.Path, s.handler(t, route, route.Get))
			s.onStandby[strings.TrimSuffix(route.Path, "{$}")] = route.runsOnStandby()
		}
		if route.Post != nil {
			s.mux.Handle("POST "+route.Path, s.handler(t, route, route.Post))
		}
	}
	return t
}

func (s *site) handler(t *templates, route Route, handle Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := &Context{Request: r, Cookies: Cookies{r, w}, writer: w, site: s, templates: t, start: time.Now()}
		defer s.api.CountBody(r)()
		defer c.releaseSlot()
		if err := c.serve(route, handle); err != nil {
			c.fail(err)
		}
	}
}

func notFound(*Context) error {
	return Errorf(http.StatusNotFound, "There is no page at this address.")
}
