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
	maxFlashLength = 400
)

// SetCookie stores a value in a cookie that scripts cannot read and the API does not receive. With
// a lifetime of 0, the cookie lasts until the browser closes.
func (c *Context) SetCookie(name string, value any, lifetime time.Duration) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	text := base64.RawURLEncoding.EncodeToString(data)
	if len(text) > maxCookieValue {
		return Errorf(http.StatusBadRequest, "The token or address is too long for a browser's cookie.")
	}
	c.writeCookie(name, text, int(lifetime.Seconds()))
	return nil
}

// DeleteCookie removes a cookie.
func (c *Context) DeleteCookie(name string) { c.writeCookie(name, "", -1) }

// writeCookie uses SameSite=Lax, because links from other sites and the return from an OpenID
// provider need the cookies.
func (c *Context) writeCookie(name, value string, maxAge int) {
	http.SetCookie(c.writer, &http.Cookie{
		Name: name, Value: value, Path: Home, MaxAge: maxAge, HttpOnly: true, Secure: c.usesTLS(), SameSite: http.SameSiteLaxMode,
	})
}

// Cookie reads a value that SetCookie has stored, and reports whether there is one.
func (c *Context) Cookie(name string, value any) bool {
	cookie, err := c.Request.Cookie(name)
	if err != nil {
		return false
	}
	data, err := base64.RawURLEncoding.DecodeString(cookie.Value)
	return err == nil && json.Unmarshal(data, value) == nil
}

// usesTLS reports whether the browser uses HTTPS, possibly to a proxy. The headers need no trust: a
// client that forges them only restricts its own cookies.
func (c *Context) usesTLS() bool {
	r := c.Request
	return r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" || r.Header.Get("Origin") == "https://"+r.Host
}

// Origin returns the scheme and host that the browser has requested.
func (c *Context) Origin() string {
	if c.usesTLS() {
		return "https://" + c.Request.Host
	}
	return "http://" + c.Request.Host
}

// flash is a message for the next page. It travels in a cookie, so a link cannot forge it.
type flash struct{ Kind, Message string }

func (c *Context) setFlash(kind, message string) {
	c.SetCookie(flashCookie, flash{kind, truncate(message, maxFlashLength)}, time.Minute) // always fits
}

func (c *Context) takeFlash() (f flash) {
	if c.Cookie(flashCookie, &f) {
		c.DeleteCookie(flashCookie)
	}
	return f
}
