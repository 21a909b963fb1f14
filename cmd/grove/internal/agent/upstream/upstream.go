// Package upstream is the agent's one way to the server. Logins, templates and listeners share it,
// so each of their connections presents the current client certificate.
package upstream

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"
)

// Config describes the connections.
type Config struct {
	Address      string
	Proxy        string        // "": that of HTTPS_PROXY and its relatives
	Timeout      time.Duration // of a request; 0: none
	NoKeepAlives bool
	Header       http.Header // for every request
	Namespace    string      // of the clients; forwarded requests keep their own
	// Guest, if not nil, lacks the certificate with which the agent logs in. It gets the forwarded requests
	// that would otherwise log in as the agent.
	Guest   *Server
	LoadTLS func() (*tls.Config, error)
	Log     hclog.Logger
}

const (
	connectTimeout = 5 * time.Second
	reloadInterval = time.Second
	// idleConnections lets a burst of renewals and checks reuse its connections.
	idleConnections = 256
)

// Server sends requests to the server. It is safe for concurrent use.
type Server struct {
	URL *url.URL

	cfg       Config
	client    *api.Client
	prototype *http.Transport
	denied    chan struct{}

	mu        sync.Mutex
	transport *http.Transport
	tls       *tls.Config
	loaded    time.Time
	changes   int
}

// New checks the address and the TLS files, and sends nothing.
func New(c Config) (*Server, error) {
	dialer := &net.Dialer{Timeout: connectTimeout}
	s := &Server{cfg: c, denied: make(chan struct{}, 1), prototype: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext, TLSHandshakeTimeout: connectTimeout,
		DisableKeepAlives: c.NoKeepAlives, MaxIdleConnsPerHost: idleConnections, IdleConnTimeout: 90 * time.Second,
	}}
	if c.Proxy != "" {
		proxy, err := url.Parse(c.Proxy)
		if err != nil {
			return nil, fmt.Errorf("proxy: %w", err)
		}
		s.prototype.Proxy = http.ProxyURL(proxy)
	}
	if socket, ok := strings.CutPrefix(c.Address, "unix://"); ok {
		c.Address, s.prototype.Proxy = "http://localhost", nil
		s.prototype.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, "unix", socket)
		}
	}
	var err error
	if s.URL, err = url.Parse(c.Address); err != nil || s.URL.Host == "" ||
		!slices.Contains([]string{"http", "https"}, s.URL.Scheme) {
		return nil, fmt.Errorf("address %q: want http://host:port, https://host:port or unix://file", c.Address)
	}
	if err := s.loadTLS(); err != nil {
		return nil, err
	}
	s.client, err = api.NewClient(&api.Config{Address: c.Address, Timeout: c.Timeout, HttpClient: &http.Client{
		Transport:     &freshTransport{server: s},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}})
	return s, err
}

// Through returns a Server that only hands out copies of a client, which has its own connections.
func Through(client *api.Client) *Server { return &Server{client: client} }

// Client returns a client with a token, which may be "". It does not retry.
func (s *Server) Client(token string) *api.Client { return s.WrappingClient(token, 0) }

// WrappingClient is like Client, and asks for wrapped responses unless ttl is 0.
func (s *Server) WrappingClient(token string, ttl time.Duration) *api.Client {
	client := s.client.WithNamespace(s.cfg.Namespace) // a copy; Clone would read the environment again
	client.SetToken(token)
	client.SetWrappingLookupFunc(func(string, string) string {
		if ttl == 0 {
			return ""
		}
		return ttl.String()
	})
	return client
}

// Denied receives a value after a response with the status 403.
func (s *Server) Denied() <-chan struct{} { return s.denied }

// TLSChanges counts how often the TLS files have changed.
func (s *Server) TLSChanges() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changes
}

// RoundTrip implements http.RoundTripper for the requests of a listener's clients.
func (s *Server) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.cfg.Guest != nil && mayAuthenticateByCertificate(r) {
		return s.cfg.Guest.send(r)
	}
	return s.send(r)
}

// mayAuthenticateByCertificate is false for the requests that need the certificate only for a bound token.
func mayAuthenticateByCertificate(r *http.Request) bool {
	route := strings.ToLower(path.Clean(r.URL.Path))
	hasToken := r.Header.Get(api.AuthHeaderName) != "" || r.Header.Get("Authorization") != ""
	return !hasToken || strings.Contains(route, "/auth/") && strings.Contains(route+"/", "/login/")
}

func (s *Server) send(r *http.Request) (*http.Response, error) {
	if len(s.cfg.Header) > 0 {
		r = r.Clone(r.Context())
		maps.Copy(r.Header, s.cfg.Header)
	}
	response, err := s.currentTransport().RoundTrip(r)
	if err == nil && response.StatusCode == http.StatusForbidden {
		select {
		case s.denied <- struct{}{}:
		default:
		}
	}
	return response, err
}

// Close closes the idle connections.
func (s *Server) Close() {
	if s.cfg.Guest != nil {
		s.cfg.Guest.Close()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.transport.CloseIdleConnections()
}

func (s *Server) currentTransport() *http.Transport {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.loaded) >= reloadInterval {
		if err := s.loadTLS(); err != nil {
			s.cfg.Log.Warn("cannot reread the TLS files; keeping their previous content", "error", err)
		}
	}
	return s.transport
}

// loadTLS replaces the transport if the files have changed, because an open connection keeps the
// certificate of its handshake.
func (s *Server) loadTLS() error {
	s.loaded = time.Now()
	next, err := s.cfg.LoadTLS()
	if err != nil {
		return err
	}
	if s.tls != nil {
		sameLeaf := func(a, b tls.Certificate) bool { return a.Leaf.Equal(b.Leaf) }
		if next.RootCAs.Equal(s.tls.RootCAs) && slices.EqualFunc(next.Certificates, s.tls.Certificates, sameLeaf) {
			return nil
		}
		s.transport.CloseIdleConnections()
		s.changes++
	}
	if len(next.Certificates) > 0 { // presents it even if the server names other authorities
		next.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &next.Certificates[0], nil
		}
	}
	s.tls, s.transport = next, s.prototype.Clone()
	s.transport.TLSClientConfig = next
	return nil
}
