package postgresql

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"math"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/internal/pemfile"
)

// These values replace the placeholders while the URL is parsed, so that the real credentials need
// no URL escaping.
const usernameMarker, passwordMarker = "grove-username", "grove-password"

// configure builds the pool configuration. Each new connection reads the files of the URL again, because
// certificates are renewed while the pool is open.
func configure(c *database.Connection) (*pgxpool.Config, error) {
	conf, err := readSettings(c)
	if err != nil || !c.Outside.AllowsAmbient() {
		return conf, err
	}
	conf.BeforeConnect = func(_ context.Context, conn *pgx.ConnConfig) error {
		if present, err := readSettings(c); err == nil { // a file may be in the middle of its replacement
			*conn = *present.ConnConfig
		}
		return nil
	}
	return conf, nil
}

// readSettings builds a pool configuration with the present content of the files that the URL names.
func readSettings(c *database.Connection) (*pgxpool.Config, error) {
	url := c.Text("connection_url")
	if url == "" {
		return nil, engine.Invalid(
			"connection_url is missing, such as postgresql://{{username}}:{{password}}@localhost:5432/postgres")
	}
	url = strings.NewReplacer("{{username}}", usernameMarker, "{{password}}", passwordMarker).Replace(url)
	var conf *pgxpool.Config
	var err error
	if c.Outside.AllowsAmbient() {
		conf, err = parseConfig(url)
	} else {
		conf, err = parseConfined(url)
	}
	if err != nil {
		return nil, err
	}
	conn := conf.ConnConfig
	conn.ConnectTimeout = connectTimeout(conn).Duration()
	conn.DialFunc = c.Outside.Dialer(remote.DialOptions{CountAnswers: true})
	conn.LookupFunc = c.Outside.LookupHost
	if conn.User == usernameMarker {
		conn.User = c.Username
	}
	if conn.Password == passwordMarker {
		conn.Password = c.Password
	}
	if conn.RuntimeParams["application_name"] == "" {
		conn.RuntimeParams["application_name"] = "grove"
	}
	configureLimits(conf, c)
	return conf, configureTLS(conf, c)
}

// connectTimeout returns the time for each host of the URL.
func connectTimeout(conn *pgx.ConnConfig) remote.Timeout {
	if conn.ConnectTimeout > 0 {
		return remote.Configured(conn.ConnectTimeout)
	}
	for _, next := range conn.Fallbacks {
		if next.Host != conn.Host || next.Port != conn.Port {
			return remote.NextServer
		}
	}
	return remote.Connect
}

// parseConfig also reads the variables PG*, files below the home folder, and the files that the URL names.
func parseConfig(url string) (*pgxpool.Config, error) {
	conf, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, engine.Invalid("connection_url: %v", err) // pgx redacts the password
	}
	return conf, nil
}

// configureLimits sets the size of the pool and the lifetime of its connections.
func configureLimits(conf *pgxpool.Config, c *database.Connection) {
	switch n := c.Integer("max_open_connections"); {
	case n < 0 || n > math.MaxInt32:
		conf.MaxConns = math.MaxInt32 // no limit but that of the gate
	case n == 0:
		conf.MaxConns = defaultConnections
	default:
		conf.MaxConns = int32(n)
	}
	conf.MinConns, conf.MinIdleConns = 0, 0
	conf.MaxConnIdleTime, conf.PingTimeout = maxIdleTime, remote.NextServer.Duration()
	if life := c.Seconds("max_connection_lifetime"); life > 0 {
		conf.MaxConnLifetime = life
	}
}

// configureTLS adds the CAs and the client certificate to the TLS settings from the URL's sslmode.
func configureTLS(conf *pgxpool.Config, c *database.Connection) error {
	ca, cert, key := c.Text("tls_ca"), c.Text("tls_certificate"), c.Text("private_key")
	if ca == "" && cert == "" && key == "" {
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
	configs := tlsConfigs(conf)
	requiresTLS := len(configs) == 1+len(conf.ConnConfig.Fallbacks)
	for _, t := range configs {
		if ca != "" {
			t.RootCAs = pool
		}
		// As in libpq, sslmode=require with a CA means verify-ca. With prefer, a refusal would lead to plain text.
		if ca != "" && requiresTLS && t.InsecureSkipVerify {
			t.VerifyPeerCertificate, t.VerifyConnection = nil, verifyAuthority(pool)
		}
		if clientCerts != nil {
			t.Certificates = clientCerts
		}
	}
	if len(configs) == 0 {
		return engine.Invalid("tls_ca, tls_certificate and private_key need TLS: " +
			"sslmode=verify-full in connection_url, for example")
	}
	return nil
}

// verifyAuthority returns a check that one of roots has certified the server, under any name.
func verifyAuthority(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		chain := state.PeerCertificates // never empty for a client
		options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, cert := range chain[1:] {
			options.Intermediates.AddCert(cert)
		}
		if _, err := chain[0].Verify(options); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
		}
		return nil
	}
}

// tlsConfigs returns the TLS settings of the primary host and of each fallback that uses TLS.
func tlsConfigs(conf *pgxpool.Config) []*tls.Config {
	configs := []*tls.Config{conf.ConnConfig.TLSConfig}
	for _, f := range conf.ConnConfig.Fallbacks {
		configs = append(configs, f.TLSConfig)
	}
	return slices.DeleteFunc(configs, func(t *tls.Config) bool { return t == nil })
}
