package postgresql

import (
	"crypto/tls"
	"crypto/x509"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/database/internal/authority"
	"github.com/tokengrove/grove/internal/pemfile"
)

// CheckSettings implements database.SettingsChecker. In a stored connection, allow and prefer mean verify-ca.
func (plugin) CheckSettings(c *database.Connection) error {
	own, _ := parseSettings(c.Text("connection_url")) // Open reports a wrong syntax
	hasAuthority := c.Text("tls_ca") != "" || own["sslrootcert"] != ""
	if mode := own["sslmode"]; hasAuthority && slices.Contains([]string{"disable", "allow", "prefer"}, mode) {
		return engine.Invalid("sslmode=%s would not check the server against tls_ca or sslrootcert: "+
			"use sslmode=verify-full or verify-ca in connection_url", mode)
	}
	return nil
}

// configureTLS adds the CAs and the client certificate to the TLS settings from the URL's sslmode. With an
// authority, no attempt is weaker than verify-ca.
func configureTLS(conn *pgconn.Config, c *database.Connection) error {
	ca, cert, key := c.Text("tls_ca"), c.Text("tls_certificate"), c.Text("private_key")
	own, _ := parseSettings(c.Text("connection_url")) // the driver has checked the syntax
	hasAuthority := ca != "" || own["sslrootcert"] != ""
	if !hasAuthority && cert == "" && key == "" {
		return nil
	}
	pool := x509.NewCertPool()
	if ca != "" && !pool.AppendCertsFromPEM(pemfile.Normalize(ca)) {
		return engine.Invalid("tls_ca has no certificate: want PEM format")
	}
	var clientCerts []tls.Certificate
	if cert != "" || key != "" {
		pair, err := tls.X509KeyPair(pemfile.Normalize(cert), pemfile.Normalize(key))
		if err != nil {
			return engine.Invalid("tls_certificate and private_key: %v", err)
		}
		clientCerts = []tls.Certificate{pair}
	}
	configs := tlsConfigs(conn)
	if len(configs) == 0 {
		return engine.Invalid("tls_ca, sslrootcert, tls_certificate and private_key need TLS: " +
			"sslmode=verify-full in connection_url, for example")
	}
	for _, t := range configs {
		if ca != "" {
			t.RootCAs = pool
		}
		if hasAuthority {
			authority.Require(t)
		}
		if clientCerts != nil {
			t.Certificates = clientCerts
		}
	}
	if hasAuthority {
		setAttempts(conn, slices.DeleteFunc(attempts(conn), isPlainTCP))
	}
	return nil
}

func isPlainTCP(attempt *pgconn.FallbackConfig) bool {
	network, _ := pgconn.NetworkAddress(attempt.Host, attempt.Port)
	return attempt.TLSConfig == nil && network != "unix"
}

// tlsConfigs returns the settings of each attempt that uses TLS.
func tlsConfigs(conn *pgconn.Config) (configs []*tls.Config) {
	for _, attempt := range attempts(conn) {
		if attempt.TLSConfig != nil {
			configs = append(configs, attempt.TLSConfig)
		}
	}
	return configs
}
