package server

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net/http"
)

// devLatchHeader marks the requests with which a development cluster sets itself up.
const devLatchHeader = "X-Grove-Dev-Setup"

// devLatch holds the requests of clients until a development cluster is set up. Scripts wait for the
// first answer, and then expect the root token and the mount secret/ to work.
type devLatch struct {
	pass      string
	opened    chan struct{}
	transport *http.Transport
}

// newDevLatch returns a closed latch. roots verifies the listeners of -dev-tls, and may be nil.
func newDevLatch(roots *x509.CertPool) *devLatch {
	trust := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, ServerName: "localhost"}
	return &devLatch{rand.Text(), make(chan struct{}), &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}}
}

func (g *devLatch) open() { close(g.opened) }

func (g *devLatch) wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(devLatchHeader) != g.pass {
			select {
			case <-g.opened:
			case <-r.Context().Done():
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// RoundTrip sends a request that passes the closed latch.
func (g *devLatch) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(devLatchHeader, g.pass)
	return g.transport.RoundTrip(r)
}
