package jwt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
)

// Limits for requests to providers and JWKS servers.
const (
	maxResponseSize = 2 << 20 // bytes
	maxRedirects    = 3
)

// newClient returns a client that trusts the CAs in caPEM, or the system roots if caPEM is empty.
func newClient(outside *remote.Outside, caPEM string) (*http.Client, error) {
	return outside.NewClient(caPEM, remote.Bounds{MaxBody: maxResponseSize, Redirect: checkRedirect})
}

// checkRedirect allows a few redirects of a GET, but none from HTTPS to plain HTTP. A POST is never
// redirected, because it may carry the client secret.
func checkRedirect(r *http.Request, via []*http.Request) error {
	last := via[len(via)-1]
	switch {
	case last.Method != http.MethodGet:
		return http.ErrUseLastResponse
	case len(via) > maxRedirects:
		return fmt.Errorf("more than %d redirects", maxRedirects)
	case last.URL.Scheme == "https" && r.URL.Scheme != "https":
		return errors.New("a redirect from HTTPS to plain HTTP")
	}
	return nil
}

// fetch returns the body of the document at a URL.
func fetch(ctx context.Context, c *http.Client, from string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, from, nil)
	if err != nil {
		return nil, err
	}
	rs, err := c.Do(r)
	if err != nil {
		return nil, err
	}
	defer rs.Body.Close()
	if rs.StatusCode != http.StatusOK {
		return nil, statusError(rs.StatusCode)
	}
	return io.ReadAll(rs.Body)
}

// statusError is an HTTP status other than 200.
type statusError int

// Error implements error.
func (e statusError) Error() string { return fmt.Sprintf("answers with status %d", int(e)) }

// unreachable converts the failure of an external server to a retryable 503. Unauthenticated
// clients see the message, so it names the kind of failure but no address.
func unreachable(message string, err error) error {
	var transport *url.Error
	var status statusError
	var coded *fsm.Error
	var call *remote.CallError
	switch {
	case errors.As(err, &call):
		return engine.Unreachable("%s: the server %s", message, call.Reason)
	case errors.As(err, &coded):
		return err
	case errors.As(err, &status):
		return engine.Unreachable("%s: the server %v", message, status)
	case errors.As(err, &transport), errors.Is(err, context.DeadlineExceeded):
		return engine.Unreachable("%s: the server %s", message, remote.Reason(err))
	}
	return engine.Unreachable("%s: the server sent an invalid response", message)
}

// operatorMessage describes err for an operator. It reduces the URL to its host and limits the
// length.
func operatorMessage(err error) string {
	var u *url.Error
	if !errors.As(err, &u) {
		return truncate(err.Error())
	}
	text := u.Err.Error()
	if at, e := url.Parse(u.URL); e == nil {
		text = at.Host + " does not answer: " + text
	}
	return truncate(text)
}

// checkURL rejects URLs that cannot be fetched. plain reports whether the URL uses HTTP without
// TLS.
func checkURL(name, text string) (plain bool, err error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.User != nil || u.Scheme != "https" && u.Scheme != "http" {
		return false, engine.Invalid("%s is not a URL of the form https://host/path", name)
	}
	return u.Scheme == "http", nil
}
