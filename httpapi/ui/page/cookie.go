package page

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"time"
)

const (
	sessionCookie = "grove_session"
	formCookie    = "grove_form"
	flashCookie   = "grove_flash"

	// maxCookieValue leaves room for the name within the 4,096 bytes that browsers store.
	maxCookieValue = 4000
	maxFlashLength = 400 // characters; they fit even if JSON escapes them all
)

// Cookies are the cookies of a browser. Scripts cannot read them, and the API never receives them.
type Cookies struct {
	request *http.Request
	writer  http.ResponseWriter
}

// Set stores a value. With a lifetime of 0, the cookie lasts until the browser closes.
func (c Cookies) Set(name string, value any, lifetime time.Duration) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	text := base64.RawURLEncoding.EncodeToString(data)
	if len(text) > maxCookieValue {
		return Errorf(http.StatusBadRequest, "The token or address is too long for a browser's cookie.")
	}
	c.write(name, text, int(lifetime.Seconds()))
	return nil
}

// Delete removes a cookie.
func (c Cookies) Delete(name string) { c.write(name, "", -1) }

// write uses SameSite=Lax, because links from other sites and the return from an OpenID
// provider need the cookies.
func (c Cookies) write(name, value string, maxAge int) {
	http.SetCookie(c.writer, &http.Cookie{
		Name: name, Value: value, Path: Home, MaxAge: maxAge, HttpOnly: true, Secure: usesTLS(c.request),
		SameSite: http.SameSiteLaxMode,
	})
}

// Get reads a value that Set has stored, and reports whether there is one.
func (c Cookies) Get(name string, value any) bool {
	cookie, err := c.request.Cookie(name)
	if err != nil {
		return false
	}
	data, err := base64.RawURLEncoding.DecodeString(cookie.Value)
	return err == nil && json.Unmarshal(data, value) == nil
}

// usesTLS reports whether the browser uses HTTPS, possibly to a proxy. The headers need no trust: a
// client that forges them only restricts its own cookies.
func usesTLS(r *http.Request) bool {
	return r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" || r.Header.Get("Origin") == "https://"+r.Host
}

// Origin returns the scheme and host that the browser has requested.
func (c *Context) Origin() string {
	if usesTLS(c.Request) {
		return "https://" + c.Request.Host
	}
	return "http://" + c.Request.Host
}

// flash is a message for the next page. It travels in a cookie, so a link cannot forge it.
type flash struct {
	Kind, Message string
	Undo          undoOffer
}

func (c Cookies) setFlash(kind, message string, undo undoOffer) {
	c.Set(flashCookie, flash{kind, truncate(message, maxFlashLength), undo}, time.Minute)
}

func (c Cookies) takeFlash() (f flash) {
	if c.Get(flashCookie, &f) {
		c.Delete(flashCookie)
	}
	return f
}
