package remote

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/tokengrove/grove/internal/pemfile"
	"github.com/tokengrove/grove/internal/phase"
)

// Bounds holds the limits and the trust settings of an HTTP client.
type Bounds struct {
	Timeout  time.Duration // timeout of one request, including redirects
	MaxBody  int64         // maximum response size in bytes, after decompression
	Redirect func(to *http.Request, via []*http.Request) error
	// AlsoSystem trusts the system roots in addition to the given CAs.
	AlsoSystem bool
	// Certificates are offered to a server that asks for one.
	Certificates []tls.Certificate
}

// NewClient is Outside.NewClient with the rights of the node, for work that belongs to no mount.
func NewClient(ca string, b Bounds) (*http.Client, error) { return Node().NewClient(ca, b) }

// NewClient returns an HTTP client that enforces b. ca holds the trusted CAs in PEM; empty means
// the system roots.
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
	t.DialContext = o.Dialer(DialOptions{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}) // as in the original
	if !o.AllowsAmbient() {
		t.Proxy = nil
	}
	t.TLSClientConfig, t.TLSHandshakeTimeout, t.MaxIdleConnsPerHost, t.MaxResponseHeaderBytes = conf, b.Timeout,
		MaxConcurrent, 64<<10
	return &http.Client{Transport: limitedTransport{t, b.MaxBody}, Timeout: b.Timeout, CheckRedirect: b.Redirect}, nil
}

// NewDirectClient returns an HTTP client that uses no proxy and follows no redirects, so that dial.Control
// sees the address of the server in the URL. dial.Timeout also limits a TLS handshake. The caller limits the
// whole request and its response. ca is as for NewClient, but an invalid one trusts no server.
func (o *Outside) NewDirectClient(ca string, dial DialOptions) *http.Client {
	conf := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		conf.RootCAs = x509.NewCertPool()
		conf.RootCAs.AppendCertsFromPEM(pemfile.Normalize(ca))
	}
	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext: o.Dialer(dial), TLSClientConfig: conf, TLSHandshakeTimeout: dial.Timeout,
			ForceAttemptHTTP2:   true,
			MaxIdleConnsPerHost: 4, MaxIdleConns: 64, IdleConnTimeout: 30 * time.Second,
			MaxResponseHeaderBytes: 64 << 10,
		},
	}
}

// limitedTransport fails oversized responses with an http.MaxBytesError, and discards responses
// that arrive after the request's deadline. A server that notices the closing connection may abort
// its work and still respond. http.Transport would return that response instead of the timeout.
type limitedTransport struct {
	*http.Transport
	maxBody int64
}

// RoundTrip implements http.RoundTripper.
func (b limitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	defer phase.Begin(r.Context(), phase.Outside).End()
	rs, err := b.Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if err := r.Context().Err(); err != nil {
		rs.Body.Close()
		return nil, err
	}
	rs.Body = http.MaxBytesReader(nil, timedBody{rs.Body, phase.Of(r.Context())}, b.maxBody)
	return rs, nil
}

// timedBody marks the waits for the body of a response.
type timedBody struct {
	io.ReadCloser
	timeline *phase.Timeline // may be nil
}

// Read implements io.Reader.
func (b timedBody) Read(p []byte) (int, error) {
	defer b.timeline.Begin(phase.Outside).End()
	return b.ReadCloser.Read(p)
}

// MaxConcurrent is the maximum number of requests in flight to one server.
const MaxConcurrent = 32

// Semaphore limits the requests in flight to one server, so that an unresponsive server cannot
// occupy all request slots of the node.
type Semaphore chan struct{}

// NewSemaphore returns a semaphore with MaxConcurrent slots.
func NewSemaphore() Semaphore { return make(Semaphore, MaxConcurrent) }

// Acquire takes a slot, or fails immediately if none is free. name describes the server in the
// error. After a success the caller must call Release.
func (s Semaphore) Acquire(name string) error {
	select {
	case s <- struct{}{}:
		return nil
	default:
		return unreachable("%s is slow, and %d requests are already waiting: try again later", name, cap(s))
	}
}

// Release frees a slot.
func (s Semaphore) Release() { <-s }
