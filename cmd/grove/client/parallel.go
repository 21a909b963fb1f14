package client

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
)

// NewTrusting is New for a server whose certificate comes from one of the authorities. nil stands
// for those of the system.
func NewTrusting(addr, token string, authorities *x509.CertPool) *Client {
	return &Client{Addr: addr, Token: token, http: newHTTPClient(&tls.Config{MinVersion: tls.VersionTLS12, RootCAs: authorities})}
}

// KeepConnections keeps n connections open for parallel requests. No request may be under way.
func (c *Client) KeepConnections(n int) {
	if t, ok := c.http.Transport.(*http.Transport); ok && t.MaxIdleConnsPerHost != n {
		t = t.Clone()
		t.MaxIdleConnsPerHost, c.http.Transport = n, t
	}
}
