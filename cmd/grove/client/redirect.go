package client

import (
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// RoundTrip lets another client use this one's transport, headers and rules for redirects. It serves
// rare, urgent requests, and so avoids idle connections, which may have gone silent.
func (c *Client) RoundTrip(rq *http.Request) (*http.Response, error) {
	c.http.CloseIdleConnections()
	return c.send(c.http, rq.Clone(rq.Context()))
}

// send sends a request and follows at most one redirect, with the same method and body. net/http
// would turn a redirected write into a GET, which succeeds without writing.
func (c *Client) send(h *http.Client, rq *http.Request) (*http.Response, error) {
	maps.Copy(rq.Header, c.header)
	for first := true; ; first = false {
		rs, err := h.Do(rq)
		if err != nil {
			return nil, process.Exit(2, fmt.Errorf("cannot reach the server: %w", err))
		}
		if rs.StatusCode < 300 || rs.StatusCode >= 400 {
			c.offers.add(rs.Header)
			return rs, nil
		}
		rs.Body.Close()
		if !first {
			return nil, process.Exit(2, fmt.Errorf("%s %s: redirected again, with %s", rq.Method, rq.URL, rs.Status))
		}
		if rq, err = c.redirectedRequest(rq, rs); err != nil {
			return nil, process.Exit(2, err)
		}
	}
}

// redirectedRequest returns a copy of rq for the location in rs, if the redirect is allowed.
func (c *Client) redirectedRequest(rq *http.Request, rs *http.Response) (*http.Request, error) {
	to, err := rs.Location()
	known := slices.Contains([]int{
		http.StatusMovedPermanently, http.StatusFound, http.StatusTemporaryRedirect, http.StatusPermanentRedirect,
	}, rs.StatusCode)
	switch {
	case err != nil || !known || c.noRedirects:
		return nil, fmt.Errorf("%s %s: request not executed: did not follow the redirect %s",
			rq.Method, rq.URL, rs.Status)
	case rq.URL.Scheme == "https" && to.Scheme != "https":
		return nil, fmt.Errorf("%s %s: redirected to %s, without TLS", rq.Method, rq.URL, to)
	}
	again := rq.Clone(rq.Context())
	again.URL, again.Host = to, to.Host
	if rq.GetBody != nil {
		again.Body, err = rq.GetBody()
	}
	return again, err
}
