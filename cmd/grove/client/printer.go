package client

import (
	"errors"
	"net/http"
)

// ErrPrinted ends a command successfully after -output-curl-string or -output-policy has printed its request.
var ErrPrinted = errors.New("the request was printed")

// printer is a transport that describes a request instead of sending it.
type printer interface {
	http.RoundTripper
	// preparatory returns the transport for the requests that must be sent nevertheless.
	preparatory() http.RoundTripper
}

// PrintsOnly reports whether the client prints its requests instead of sending them.
func (c *Client) PrintsOnly() bool {
	_, ok := c.http.Transport.(printer)
	return ok
}
