package oauthapi

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// oauthError is an API error with an error code of OAuth2.
type oauthError struct {
	code  string
	cause *apierror.Error
}

func (e *oauthError) Error() string { return e.cause.Error() }
func (e *oauthError) Unwrap() error { return e.cause }

func newError(status int, code, text string) error {
	return &oauthError{code, apierror.New(status, text)}
}

// badRequest returns an error with the status 400 and an error code of OAuth2.
func badRequest(code, format string, args ...any) error {
	return newError(http.StatusBadRequest, code, fmt.Sprintf(format, args...))
}

func invalidClient(text string) error {
	return newError(http.StatusUnauthorized, "invalid_client", text)
}

var errNoCredentials = invalidClient("send the role ID and secret ID of an AppRole as client credentials")

var errTwoMethods = apierror.BadRequest("use only one of Basic authentication, client_secret and a bearer token")

// notInDescription matches the frame of apierror.Multi, and the characters that RFC 6749 forbids in
// error_description.
var notInDescription = lazyregexp.New(`^\d errors? occurred:|\t\*|[^ -~]|["\\]`)

func describeError(err error) string {
	return strings.TrimSpace(notInDescription.ReplaceAllString(apierror.From(err).Error(), ""))
}

// isFinalRefusal reports whether err is a refusal that waiting does not end.
func isFinalRefusal(err error) bool {
	return apierror.IsRefusal(err) && apierror.From(err).Status != http.StatusTooManyRequests
}

// WritesError reports whether WriteError must send an error of a request to rt, which may be nil.
func WritesError(rt *request.Route, err error) bool {
	_, hasCode := errors.AsType[*oauthError](err)
	return hasCode || rt.Enters(request.ByOAuthClient) || ServesApplications(rt)
}

// WriteError sends an error in the format of RFC 6749, 5.2, and returns its status.
func WriteError(w http.ResponseWriter, rq *request.Context, err error) int {
	status, code := classify(rq, err)
	switch h := w.Header(); {
	case code == "invalid_client" && rq.Input.Token != "" && !rq.Input.EphemeralLogin: // the client's scheme
		h.Set("WWW-Authenticate", `Bearer realm="grove", error="invalid_token"`)
	case code == "invalid_client":
		h.Set("WWW-Authenticate", `Basic realm="grove"`)
	case status == http.StatusUnauthorized:
		h.Set("WWW-Authenticate", `Bearer realm="grove", error="`+code+`"`)
	case status == http.StatusMethodNotAllowed && strings.HasSuffix(rq.Path, userInfoSuffix):
		h.Set("Allow", "GET, POST")
	case status == http.StatusMethodNotAllowed:
		h.Set("Allow", http.MethodPost)
	case code == "temporarily_unavailable" && h.Get("Retry-After") == "":
		h.Set("Retry-After", apierror.DefaultRetryAfter)
	}
	apierror.From(err).SetRetryAfter(w.Header())
	body := map[string]string{"error": code, "error_description": describeError(err)}
	if e, ok := errors.AsType[*authorizationError](err); ok {
		maps.Copy(body, e.parameters)
	}
	rq.Responder().Write(w, &wire.Response{Status: status, PlainBody: body})
	return status
}

func classify(rq *request.Context, err error) (status int, code string) {
	var coded *oauthError
	switch e := apierror.From(err); {
	case errors.As(err, &coded):
		return e.Status, coded.code
	case e.Status == http.StatusForbidden && rq.Input.EphemeralLogin:
		return e.Status, "unauthorized_client"
	case e == apierror.ErrPermissionDenied:
		return http.StatusUnauthorized, "insufficient_scope" // RFC 7662, 2.3
	case e.Status == http.StatusForbidden:
		return http.StatusUnauthorized, "invalid_token"
	case e.Status == http.StatusServiceUnavailable, e.Status == http.StatusTooManyRequests:
		return e.Status, "temporarily_unavailable"
	case e.Status >= http.StatusInternalServerError:
		return e.Status, "server_error"
	default:
		return e.Status, "invalid_request"
	}
}
