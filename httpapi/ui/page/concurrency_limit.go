package page

import (
	"cmp"
	"net/http"
	"sync"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
)

// Limiter applies the API's limits to the work that a page does besides its calls. The handler of
// package httpapi implements it.
type Limiter interface {
	// CheckToken returns an error unless id is a live token that its client may use now.
	CheckToken(r *http.Request, id string) error
	// CountBody charges the body of r to the node's memory for bodies, until release is called.
	CountBody(r *http.Request) (release func())
	// PageSlots returns the limiter for pages with or without a valid token.
	PageSlots(signedIn bool) *limit.Concurrency
	// AcquirePageShare waits until the holder of the token id may take one of those slots.
	AcquirePageShare(r *http.Request, id string) (release func(), err error)
}

// API is the handler of the API with its limits.
type API interface {
	http.Handler
	Limiter
	// OffersUndo reports whether a destructive request could be undone afterwards.
	OffersUndo() bool
	// NeedsRoot reports whether only the root namespace serves a path. A policy of another one may still match
	// the path, and pages must not offer it there.
	NeedsRoot(path string) bool
}

// requireLiveToken ends a session whose token is dead or locked, before the page reads or evaluates anything
// that the client has sent.
func (c *Context) requireLiveToken() error {
	err := c.site.api.CheckToken(c.Request, c.Session.Token)
	if apierror.IsRefusal(err) && apierror.From(err).Status != http.StatusLocked { // a session outlasts a namespace's lock
		// The API audits this refusal, and its answer tells the reason.
		return cmp.Or[error](c.checkSession(), &sessionEnded{})
	}
	return limitError(err)
}

// heldSlots are the slots of a page. The copies of its Context share them, and may call the API at once.
type heldSlots struct {
	mu       sync.Mutex
	releases []func()
}

// acquireSlot waits for the page's turn. The slot covers neither reading the form nor writing the
// response, so a slow client occupies none.
func (c *Context) acquireSlot(signedIn bool) error {
	c.slots = new(heldSlots)
	if signedIn {
		release, err := c.site.api.AcquirePageShare(c.Request, c.Session.Token)
		if err != nil {
			return limitError(err)
		}
		c.slots.releases = append(c.slots.releases, release)
	}
	slots := c.site.api.PageSlots(signedIn)
	if err := slots.Acquire(c.Request.Context(), c.Request.RemoteAddr); err != nil {
		return limitError(err)
	}
	c.slots.releases = append(c.slots.releases, slots.Release)
	return nil
}

// releaseSlot frees the slots that the page holds.
func (c *Context) releaseSlot() {
	if c.slots == nil {
		return
	}
	c.slots.mu.Lock()
	defer c.slots.mu.Unlock()
	for _, release := range c.slots.releases {
		release()
	}
	c.slots.releases = nil
}

// limitError turns an error of a Limiter into an *Error.
func limitError(err error) error {
	if err == nil {
		return nil
	}
	e := apierror.From(err)
	return &Error{e.Status, e.Error()}
}
