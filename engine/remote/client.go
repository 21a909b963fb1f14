package remote

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"time"

	"github.com/tokengrove/grove/internal/pemfile"
)

// Bounds holds the limits and the trust settings of an HTTP client.
type Bounds struct {
	// Timeout limits one request from its admission at the gate. Without it, the deadline of the context applies,
	// or else Background.
	Timeout time.Duration
	MaxBody int64 // maximum response size in bytes, after decompression
	// Silence ends a request when its server has answered no request at all for that long. A server that works
	// through a queue does not fail, however long the queue is.
	Silence  Timeout
	Redirect func(to *http.Request, via []*http.Request) error
	// AlsoSystem trusts the system roots in addition to the given CAs.
	AlsoSystem bool
	// Certificates are offered to a server that asks for one.
	Certificates []tls.Certificate
}

// NewClient is Outside.NewClient with the rights of the node, for work that belongs to no mount.
func NewClient(ca string, b Bounds) (*http.Client, error) { return Node().NewClient(ca, b) }

// NewClient returns an HTTP client that enforces b, and whose requests pass the gate of their server. ca holds
// the trusted CAs in PEM; empty means the system roots.
func (o *Outside) NewClient(ca string, b Bounds) (*http.Client, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: b.Certificates}
	if ca != "" {
		conf.RootCAs = x509.NewCertPool()
		if b.AlsoSystem {
			if all, err := x509.SystemCertPool(); err == nil {
				conf.RootCAs = all
			}
		}
		if !conf.RootCAs.AppendCertsFromPEM(pemfile.Normalize(ca)) {
			return nil, errors.New("no certificate in PEM format was found")
		}
	}
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.DialContext = o.Dialer(DialOptions{Timeout: Connect.Duration(), KeepAlive: 30 * time.Second})
	if !o.AllowsAmbient() {
		t.Proxy = nil
	}
	t.TLSClientConfig, t.TLSHandshakeTimeout = conf, Connect.Duration()
	t.HTTP2 = o.checkedHTTP2()
	t.MaxIdleConns, t.MaxIdleConnsPerHost, t.MaxResponseHeaderBytes = maxIdleConnections, maxIdleConnections, 64<<10
	return &http.Client{Transport: gatedTransport{t, o, Timeout(b.Timeout), b.MaxBody, b.Silence}, CheckRedirect: b.Redirect}, nil
}

// checkedHTTP2 replaces a connection that is lost without a sign. All calls to a server share it.
func (o *Outside) checkedHTTP2() *http.HTTP2Config {
	c := &http.HTTP2Config{SendPingTimeout: Connect.Duration(), PingTimeout: Connect.Duration()}
	if !o.AllowsAmbient() {
		c.MaxReceiveBufferPerStream = 64 << 10 // by default, 4 MiB arrive while a call waits for its AnswerMemory
	}
	return c
}

// maxIdleConnections is the number of connections that a client keeps after a burst.
const maxIdleConnections = 32

// NewDirectClient returns an HTTP client that uses no proxy and follows no redirects, so that dial.Control
// sees the address of the server in the URL. dial.Timeout limits each request, like Bounds.Timeout. ca is as for
// NewClient, but an invalid one trusts no server.
func (o *Outside) NewDirectClient(ca string, dial DialOptions) *http.Client {
	conf := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		conf.RootCAs = x509.NewCertPool()
		conf.RootCAs.AppendCertsFromPEM(pemfile.Normalize(ca))
	}
	t := &http.Transport{
		DialContext: o.Dialer(dial), TLSClientConfig: conf, TLSHandshakeTimeout: dial.Timeout,
		ForceAttemptHTTP2: true, HTTP2: o.checkedHTTP2(),
		MaxIdleConnsPerHost: 4, MaxIdleConns: 64, IdleConnTimeout: 30 * time.Second,
		MaxResponseHeaderBytes: 64 << 10,
	}
	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport:     gatedTransport{t, o, Timeout(dial.Timeout), maxResponseSize, 0},
	}
}
