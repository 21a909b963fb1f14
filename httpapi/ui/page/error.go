package page

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
)

// Error is a failure that the user may read.
type Error struct {
	Status  int
	Message string
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Errorf returns an *Error.
func Errorf(status int, format string, args ...any) error {
	return &Error{status, fmt.Sprintf(format, args...)}
}

// Status returns the HTTP status of an error: 0 for nil, and 500 unless it is an *Error.
func Status(err error) int {
	if err == nil {
		return 0
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Status
	}
	return http.StatusInternalServerError
}

// Ignore returns nil if err has the status, and err otherwise.
func Ignore(err error, status int) error {
	if Status(err) == status {
		return nil
	}
	return err
}

// IsRefusal reports whether err is a refusal that a page shows beside its form, and not a failure.
func IsRefusal(err error) bool { return err != nil && Status(err) < http.StatusInternalServerError }

// multiErrorHeading starts a message that lists several errors in Vault's format.
var multiErrorHeading = regexp.MustCompile(`^\d+ errors? occurred:\n\t\* `)

// responseError turns a refusal of the API into a readable error.
func responseError(call Call, rs *Response) error {
	var body struct{ Errors []string }
	json.Unmarshal(rs.Body, &body) // without messages, the status describes the error
	message := multiErrorHeading.ReplaceAllString(strings.Join(body.Errors, "; "), "")
	message = strings.TrimSpace(strings.ReplaceAll(message, "\n\t* ", ": "))
	switch {
	case message == "permission denied":
		message = call.permission().Explain()
	case message == "" && rs.Status == http.StatusNotFound:
		message = fmt.Sprintf("Nothing exists at %s.", call.Path)
	}
	return &Error{rs.Status, cmp.Or(message, http.StatusText(rs.Status))}
}

var errorTitles = map[int]string{
	http.StatusBadRequest:         "The request is not valid",
	http.StatusForbidden:          "Permission denied",
	http.StatusNotFound:           "Not found",
	http.StatusLocked:             "The namespace is locked",
	http.StatusTooManyRequests:    "Too many requests",
	http.StatusServiceUnavailable: "The cluster is not available",
}

// fail answers a request whose handler has returned an error.
func (c *Context) fail(err error) {
	if Status(err) == http.StatusForbidden && c.Session.Token != "" {
		err = cmp.Or(c.checkSession(), err)
	}
	if _, ok := errors.AsType[*sessionEnded](err); !ok {
		err = c.renderError(err) // building the navigation can also return a *sessionEnded
	}
	if ended, ok := errors.AsType[*sessionEnded](err); ok {
		err = c.redirectToSignIn(ended.reason)
	}
	if err != nil {
		c.site.log.Error("cannot render an error page", "route", c.Request.Pattern, "error", err)
		http.Error(c.writer, "internal error", http.StatusInternalServerError)
	}
}

func (c *Context) renderError(err error) error {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		c.site.log.Error("cannot serve a page", "route", c.Request.Pattern, "error", err)
		e = &Error{http.StatusInternalServerError, "An internal error occurred. The log of this node has the details."}
	}
	if c.wantsJSON() {
		return c.sendJSON(e.Status, map[string]string{"error": e.Message})
	}
	title := cmp.Or(errorTitles[e.Status], "The request failed")
	if strings.Contains(e.Message, rootOnlyRefusal) {
		title = "This needs the root namespace"
	}
	return c.render(c.site.shared, View{Template: "failure", Title: title, Status: e.Status, Data: e})
}
