package page

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/tokengrove/grove/httpapi/field"
)

// Context is one request for a page.
type Context struct {
	Request *http.Request
	Session Session // zero on a public route
	Node    Node
	Cookies Cookies
	// Namespace is where calls go: a path with a final slash, or "" for the root namespace. It is that of the
	// session, unless a public route sets it.
	Namespace string

	writer    http.ResponseWriter
	site      *site
	templates *templates
	start     time.Time
	waited    time.Duration // in long calls
	access    *Access       // nil until Access has read it
	slots     *heldSlots    // nil before acquireSlot
	typed     url.Values    // nil unless the request is a query form
	warnings  []string      // of the page's changes, for RedirectWithFlash
	undo      undoOffer     // of its last destructive request, likewise
}

// serve runs the checks of a route and then its handler.
func (c *Context) serve(route Route, handle Handler) error {
	if !route.Public {
		c.Cookies.Get(sessionCookie, &c.Session)
		c.Namespace = c.Session.Namespace
	}
	if err := c.readNode(); err != nil {
		return err
	}
	if field.CheckQuery(c.Request.URL.RawQuery) != nil {
		return Errorf(http.StatusBadRequest, "The query of the address is malformed or too long. Nothing was done.")
	}
	signedIn := c.Session.Token != ""
	switch {
	case !route.runsOn(c.Node, signedIn):
		return c.renderUnavailable()
	case !route.Public && !signedIn:
		return &sessionEnded{}
	}
	if route.needsLiveToken() {
		if err := c.requireLiveToken(); err != nil {
			return err
		}
	}
	if c.Posted() {
		if err := c.readForm(route); err != nil {
			return err
		}
		if err := c.refuseDryRun(); err != nil {
			return err
		}
	}
	if err := c.acquireSlot(route.needsLiveToken()); err != nil {
		return err
	}
	return handle(c)
}

// refuseDryRun refuses a form that asks for a dry run. A page shows its preview by itself, and would take the form
// for the confirmation.
func (c *Context) refuseDryRun() error {
	values, err := field.DryRunValuesInQuery(c.Request.URL.RawQuery + "&" + c.Request.PostForm.Encode())
	if err != nil || field.RefuseDryRun(values) != nil {
		return Errorf(http.StatusBadRequest, "A form takes no dry_run, so nothing was done. Send the dry run to the API.")
	}
	return nil
}

// Query returns a parameter of the URL, or a field of a QueryForm.
func (c *Context) Query(name string) string {
	if c.typed != nil {
		return c.typed.Get(name)
	}
	return c.Request.URL.Query().Get(name)
}

// Form returns a field of the posted form.
func (c *Context) Form(name string) string { return c.Request.PostForm.Get(name) }

// Posted reports whether the request submits a form.
func (c *Context) Posted() bool { return c.Request.Method == http.MethodPost }

// AllowTime extends the deadlines of the browser's connection for a slow call.
func (c *Context) AllowTime(d time.Duration) {
	control, until := http.NewResponseController(c.writer), time.Now().Add(d)
	_, _ = control.SetReadDeadline(until), control.SetWriteDeadline(until) // a failure leaves the usual ones
}

// JSON answers a script.
func (c *Context) JSON(v any) error { return c.sendJSON(http.StatusOK, v) }

func (c *Context) sendJSON(status int, v any) error {
	body, err := json.Marshal(v)
	if err == nil {
		c.send(status, "application/json", body)
	}
	return err
}

func (c *Context) send(status int, contentType string, body []byte) {
	h := c.writer.Header()
	if acceptsGzip(c.Request) {
		body = compress(body)
		h.Set("Content-Encoding", "gzip")
	}
	h.Set("Content-Type", contentType)
	// Scripts pace their updates by this time. A wait for a silent node is no work, and must not slow them down.
	cost := time.Since(c.start) - c.waited
	h.Set("Server-Timing", fmt.Sprintf("page;dur=%.1f", cost.Seconds()*1000))
	c.releaseSlot()
	c.writer.WriteHeader(status)
	c.writer.Write(body) // fails only if the browser has disconnected
}

func (c *Context) wantsJSON() bool { return c.Request.Header.Get("Accept") == "application/json" }

// isLiveUpdate reports whether an open page has sent the request in the background.
func (c *Context) isLiveUpdate() bool { return c.Request.Header.Get("X-Grove-Live") != "" }
