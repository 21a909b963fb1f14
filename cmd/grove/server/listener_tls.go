package server

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// tlsVersions are the allowed values of tls_min_version and tls_max_version.
var tlsVersions = map[string]uint16{"": 0, "tls12": tls.VersionTLS12, "tls13": tls.VersionTLS13}

// check validates the options without opening files.
func (t *tlsBlock) check() error {
	if t.Disable {
		return nil
	}
	if t.CertFile == "" || t.KeyFile == "" {
		return errors.New("tls_cert_file and tls_key_file are needed, or tls_disable = true")
	}
	least, ok := tlsVersions[t.MinVersion]
	if !ok {
		return fmt.Errorf("tls_min_version %q: tls12 and tls13 are allowed", t.MinVersion)
	}
	most, ok := tlsVersions[t.MaxVersion]
	if !ok {
		return fmt.Errorf("tls_max_version %q: tls12 and tls13 are allowed", t.MaxVersion)
	}
	if most != 0 && most < least {
		return fmt.Errorf("tls_max_version %q is below tls_min_version %q", t.MaxVersion, t.MinVersion)
	}
	if t.RequireClient && t.NoClient {
		return errors.New("tls_require_and_verify_client_cert and tls_disable_client_certs are mutually exclusive")
	}
	_, err := cipherSuites(t.CipherSuites)
	return err
}

func cipherSuites(names []string) ([]uint16, error) {
	known := map[string]uint16{}
	for _, s := range tls.CipherSuites() {
		known[s.Name] = s.ID
	}
	var ids []uint16
	for _, name := range names {
		id, ok := known[name]
		if !ok {
			return nil, fmt.Errorf("tls_cipher_suites: %q is unknown or insecure", name)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

var keyExchanges = []tls.CurveID{
	tls.X25519MLKEM768, tls.SecP256r1MLKEM768, tls.SecP384r1MLKEM1024,
	tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521,
}

// setKeyExchanges is setTexts for the names of keyExchanges. After an error, dst is unchanged.
func setKeyExchanges(dst *[]tls.CurveID, v any) error {
	var names []string
	if err := setTexts(&names, v); err != nil {
		return err
	}
	var ids []tls.CurveID
	for _, name := range names {
		i := slices.IndexFunc(keyExchanges, func(id tls.CurveID) bool { return id.String() == name })
		if i < 0 {
			return fmt.Errorf("want some of %v, got %q", keyExchanges, name)
		}
		ids = append(ids, keyExchanges[i])
	}
	*dst = ids
	return nil
}

// listenerTLS is a listener's TLS configuration, which can be reloaded while in use.
type listenerTLS struct {
	options tlsBlock
	opened  fileDigests // taken before the first load
	current atomic.Pointer[tls.Config]
	failure atomic.Pointer[error] // of the last reload; nil after a success
	// review returns the warnings about the node's certificates. It may be nil.
	review func(now time.Time) []string
}

// load reads the certificate, key and client CAs. After an error the previous configuration stays
// in effect. A reload rejects an expired certificate.
func (l *listenerTLS) load() error {
	o := &l.options
	cert, err := textfile.ReadKeyPair(o.CertFile, o.KeyFile)
	if err != nil {
		return fmt.Errorf("certificate %s with key %s: %w", o.CertFile, o.KeyFile, err)
	}
	if end := cert.Leaf.NotAfter; l.current.Load() != nil && time.Now().After(end) {
		return fmt.Errorf("certificate %s expired at %s", o.CertFile, end.Format(time.RFC3339))
	}
	suites, err := cipherSuites(o.CipherSuites)
	if err != nil {
		return err
	}
	c := &tls.Config{
		MinVersion: max(tlsVersions[o.MinVersion], tls.VersionTLS12), MaxVersion: tlsVersions[o.MaxVersion],
		CipherSuites: suites, CurvePreferences: o.KeyExchanges,
		Certificates: []tls.Certificate{cert}, NextProtos: []string{"h2", "http/1.1"},
		ClientAuth: tls.RequestClientCert, // for bound tokens and the login method "cert", which verifies it
	}
	var cas *x509.CertPool
	if o.ClientCAFile != "" {
		if cas, err = textfile.ReadCertPool(o.ClientCAFile); err != nil {
			return fmt.Errorf("tls_client_ca_file: %w", err)
		}
	}
	switch {
	case o.RequireClient:
		c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, cas
	case o.NoClient:
		c.ClientAuth = tls.NoClientCert
	}
	// crypto/tls checks resumed sessions against ClientCAs too, so a removed CA is locked out.
	l.current.Store(c)
	return nil
}

// config returns a configuration that gives each new connection the most recently loaded files.
func (l *listenerTLS) config() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: l.current.Load().NextProtos,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return l.current.Load(), nil },
	}
}

// open reads the files; it returns nil for a listener without TLS.
func (t *tlsBlock) open() (*listenerTLS, error) {
	if t.Disable {
		return nil, nil
	}
	l := &listenerTLS{options: *t, opened: t.digests()}
	return l, l.load()
}
