package server

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/internal/hostname"
)

// joinTimeout limits one request to a retry_join address.
const joinTimeout = 5 * time.Second

// joinTransport selects the TLS settings for contacting a member: those of the join request, if
// any, or else those of the address's retry_join block.
type joinTransport struct {
	blocks     []*blockTransport
	named      map[string]*blockTransport // by host:port of the URL
	discovered *discovery
	names      hostname.Cache // a slow lookup outlasts joinTimeout, and serves the next request
}

// RoundTrip implements http.RoundTripper.
func (t *joinTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if c := httpapi.JoinTLS(r.Context()); c != nil { // single use, so no keep-alive
		return (&http.Transport{
			DialContext: t.names.DialContext, TLSClientConfig: c, TLSHandshakeTimeout: joinTimeout, DisableKeepAlives: true,
		}).RoundTrip(r)
	}
	if tr, ok := t.named[r.URL.Host]; ok {
		return tr.RoundTrip(r)
	}
	if tr := t.discovered.transportFor(r.URL.Host); tr != nil {
		return tr.RoundTrip(r)
	}
	other := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: t.names.DialContext, DisableKeepAlives: true, ForceAttemptHTTP2: true,
	}
	return other.RoundTrip(r)
}

// reload reads the authorities and client certificates of the retry_join blocks again. A block whose
// files fail keeps its settings. New addresses need a restart.
func (t *joinTransport) reload(blocks []joinBlock) (err error) {
	for _, j := range blocks {
		for _, b := range t.blocks {
			if b.address == j.APIAddr && b.autoJoin == j.AutoJoin.Text {
				err = errors.Join(err, b.load(&j))
			}
		}
	}
	return err
}

// blockTransport has the current TLS settings of one retry_join block.
type blockTransport struct {
	address, autoJoin string        // identify the block
	user              *url.Userinfo // of the address, or nil
	names             *hostname.Cache
	current           atomic.Pointer[http.Transport]
}

// RoundTrip implements http.RoundTripper.
func (b *blockTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if b.user != nil {
		password, _ := b.user.Password()
		r = r.Clone(r.Context())
		r.SetBasicAuth(b.user.Username(), password)
	}
	return b.current.Load().RoundTrip(r)
}

// load makes further requests use the TLS settings of j.
func (b *blockTransport) load(j *joinBlock) error {
	c, err := j.tls()
	if err != nil {
		return fmt.Errorf("retry_join %s: %w", cmp.Or(originOf(j.APIAddr), "with auto_join"), err)
	}
	// A load balancer chooses a node for each connection, so a kept one could lead to an empty node for ever.
	b.current.Store(&http.Transport{
		DialContext: b.names.DialContext, TLSClientConfig: c, TLSHandshakeTimeout: joinTimeout,
		DisableKeepAlives: true, ForceAttemptHTTP2: true,
	})
	return nil
}

// join returns where and how the node looks for a cluster. It adds the auto_join blocks to d.
func (s *storageBlock) join(d *discovery) (cluster.Join, error) {
	t := &joinTransport{named: map[string]*blockTransport{}, discovered: d}
	join := cluster.Join{HTTP: &http.Client{Timeout: joinTimeout, Transport: t}, NonVoter: s.NonVoter}
	for _, j := range s.Joins {
		u, err := url.Parse(j.APIAddr)
		if err != nil {
			return join, fmt.Errorf("leader_api_addr: %w", err)
		}
		transport := &blockTransport{address: j.APIAddr, autoJoin: j.AutoJoin.Text, user: u.User, names: &t.names}
		if err := transport.load(&j); err != nil {
			return join, err
		}
		t.blocks = append(t.blocks, transport)
		if j.APIAddr == "" {
			d.blocks, join.Discover = append(d.blocks, &autoJoin{options: j.AutoJoin, transport: transport}),
				d.addresses
			continue
		}
		u.User = nil // errors and findings repeat the address, so only the transport knows a password
		t.named[u.Host], join.Addresses = transport, append(join.Addresses, strings.TrimRight(u.String(), "/"))
	}
	return join, nil
}

func (j *joinBlock) tls() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: j.ServerName}
	var err error
	switch {
	case j.CAFile != "":
		if c.RootCAs, err = textfile.ReadCertPool(j.CAFile); err != nil {
			return nil, fmt.Errorf("leader_ca_cert_file: %w", err)
		}
	case j.CAText != "":
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM([]byte(j.CAText)) {
			return nil, errors.New("leader_ca_cert: no certificate found")
		}
	}
	return c, j.addClientCertificate(c)
}

func (j *joinBlock) addClientCertificate(c *tls.Config) error {
	switch {
	case j.CertFile != "" || j.KeyFile != "":
		cert, err := textfile.ReadKeyPair(j.CertFile, j.KeyFile)
		if err != nil {
			return fmt.Errorf("leader_client_cert_file: %w", err)
		}
		c.Certificates = []tls.Certificate{cert}
	case j.CertText != "" || j.KeyText != "":
		cert, err := tls.X509KeyPair([]byte(j.CertText), []byte(j.KeyText))
		if err != nil {
			return fmt.Errorf("leader_client_cert: %w", err)
		}
		c.Certificates = []tls.Certificate{cert}
	}
	return nil
}
