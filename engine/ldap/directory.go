package ldap

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/internal/pemfile"
)

// directory is a configuration with its secrets unsealed.
type directory struct {
	*config
	bindPass string
	tls      *tls.Config
	outside  *remote.Outside
}

var tlsVersions = map[string]uint16{
	"tls10": tls.VersionTLS10, "tls11": tls.VersionTLS11, "tls12": tls.VersionTLS12, "tls13": tls.VersionTLS13,
}

// open unseals the secrets and builds the TLS configuration.
func (c *config) open(rq *engine.Request) (*directory, error) {
	d := &directory{config: c, outside: rq.Outside, tls: &tls.Config{InsecureSkipVerify: c.Server.Insecure}}
	if len(c.Users.BindPass) > 0 {
		bindPass, err := rq.Open(bindPassLabel, c.Users.BindPass)
		if err != nil {
			return nil, err
		}
		d.bindPass = string(bindPass)
	}
	for name, v := range map[string]struct {
		text string
		to   *uint16
	}{
		"tls_min_version": {c.Server.MinTLS, &d.tls.MinVersion},
		"tls_max_version": {c.Server.MaxTLS, &d.tls.MaxVersion},
	} {
		var ok bool
		if *v.to, ok = tlsVersions[v.text]; !ok {
			return nil, engine.Invalid("invalid '%s': tls10, tls11, tls12 and tls13 are allowed", name)
		}
	}
	if d.tls.MaxVersion < d.tls.MinVersion {
		return nil, engine.Invalid("'tls_max_version' must be greater than or equal to 'tls_min_version'")
	}
	if c.Server.CA != "" {
		d.tls.RootCAs = x509.NewCertPool()
		if !d.tls.RootCAs.AppendCertsFromPEM(pemfile.Normalize(c.Server.CA)) {
			return nil, engine.Invalid("certificate: no certificate in PEM format was found")
		}
	}
	return d, d.loadClientCert(rq)
}

// loadClientCert adds the client certificate, if there is one, to the TLS configuration.
func (d *directory) loadClientCert(rq *engine.Request) error {
	if d.Server.ClientCert == "" {
		return nil
	}
	key, err := rq.Open(clientKeyLabel, d.Server.ClientKey)
	if err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(pemfile.Normalize(d.Server.ClientCert), pemfile.Normalize(string(key)))
	if err != nil {
		return engine.Invalid("failed to parse client X509 key pair: %v", err)
	}
	d.tls.Certificates = []tls.Certificate{pair}
	return nil
}

// hasAccount reports whether a search account (binddn and bindpass) is configured.
func (d *directory) hasAccount() bool { return d.Users.BindDN != "" && d.bindPass != "" }
