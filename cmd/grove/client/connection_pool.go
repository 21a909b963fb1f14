package client

import (
	"crypto/tls"
	"net/http"
)

// NewWithTLS is New with settings for TLS, and with headers for every request.
func NewWithTLS(addr, token string, t *tls.Config, header http.Header) *Client {
	return &Client{Addr: addr, Token: token, http: newHTTPClient(t), header: header}
}

// NewWithTransport is New for requests that do not use the network.
func NewWithTransport(addr, token string, t http.RoundTripper) *Client {
	return &Client{Addr: addr, Token: token, http: &http.Client{Transport: t}}
}

// KeepConnections keeps n connections open for parallel requests. No request may be under way.
func (c *Client) KeepConnections(n int) {
	if t, ok := c.http.Transport.(*http.Transport); ok && t.MaxIdleConnsPerHost != n {
		t = t.Clone()
		t.MaxIdleConnsPerHost, c.http.Transport = n, t
	}
}
