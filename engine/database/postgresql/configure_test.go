package postgresql

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/test/testservices"
)

// handshake connects to a server that has a certificate of ca.
func handshake(t *testing.T, conf *tls.Config, ca *testservices.Authority) error {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{*ca.Issue("db", forServers)}})
	must(t, err)
	defer l.Close()
	go func() {
		if c, err := l.Accept(); err == nil {
			defer c.Close()
			_ = c.(*tls.Conn).Handshake() // the client reports the result
		}
	}()
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
	must(t, err)
	defer c.Close()
	return tls.Client(c, conf).HandshakeContext(t.Context())
}

func forServers(c *x509.Certificate) {
	c.DNSNames, c.ExtKeyUsage = []string{"db.example"}, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
}

func TestAuthorityIsAlwaysVerified(t *testing.T) {
	own, foreign := testservices.NewAuthority(t, "own", time.Now()), testservices.NewAuthority(t, "foreign", time.Now())
	file := filepath.Join(t.TempDir(), "ca.crt")
	must(t, os.WriteFile(file, []byte(own.PEM()), 0o600))
	for _, c := range []struct {
		url, ca        string
		refusedOnWrite bool
	}{
		{url: "other.example/", ca: own.PEM()},
		{url: "a.example,b.example/", ca: own.PEM()},
		{url: "other.example/?sslrootcert=" + file},
		{url: "a.example,b.example/?sslmode=require", ca: own.PEM()},
		{url: "other.example/?sslmode=verify-ca", ca: own.PEM()},
		{url: "db.example/?sslmode=verify-full", ca: own.PEM()},
		{url: "db.example/?sslmode=prefer", ca: own.PEM(), refusedOnWrite: true},
		{url: "db.example/?sslmode=allow", ca: own.PEM(), refusedOnWrite: true},
		{url: "db.example/?sslmode=prefer&sslrootcert=" + file, refusedOnWrite: true},
		{url: "db.example/?sslmode=allow&sslrootcert=" + file, refusedOnWrite: true},
	} {
		connection := &database.Connection{Values: engine.Values{"connection_url": "postgresql://u@" + c.url, "tls_ca": c.ca}}
		if err := (plugin{}).CheckSettings(connection); (err != nil) != c.refusedOnWrite {
			t.Errorf("writing %s: got %v, want a refusal: %v", c.url, err, c.refusedOnWrite)
		}
		conf, err := configure(connection)
		must(t, err)
		for _, attempt := range attempts(&conf.ConnConfig.Config) {
			if attempt.TLSConfig == nil {
				t.Errorf("%s has an attempt without TLS", c.url)
				continue
			}
			if err := handshake(t, attempt.TLSConfig, own); err != nil {
				t.Errorf("%s with the right CA: %v", c.url, err)
			}
			if handshake(t, attempt.TLSConfig, foreign) == nil {
				t.Errorf("%s accepts a foreign CA", c.url)
			}
		}
	}
}

func TestNewConnectionsReadReplacedFiles(t *testing.T) {
	old, next := testservices.NewAuthority(t, "old", time.Now()), testservices.NewAuthority(t, "next", time.Now())
	file := filepath.Join(t.TempDir(), "ca.crt")
	must(t, os.WriteFile(file, []byte(old.PEM()), 0o600))
	conf, err := configure(&database.Connection{
		Values: engine.Values{"connection_url": "postgresql://u@db.example/?sslmode=verify-full&sslrootcert=" + file},
	})
	must(t, err)
	for content, trusted := range map[string]*testservices.Authority{next.PEM(): next, "half a file": old} {
		must(t, os.WriteFile(file, []byte(content), 0o600))
		conn := conf.ConnConfig.Copy()
		if conf.BeforeConnect != nil {
			must(t, conf.BeforeConnect(t.Context(), conn))
		}
		if err := handshake(t, conn.TLSConfig, trusted); err != nil {
			t.Errorf("the CA %s is not trusted: %v", trusted.Cert.Subject, err)
		}
	}
}

func TestConnectTimeoutIsHonoured(t *testing.T) {
	for url, want := range map[string]time.Duration{
		"postgresql://db.test/app?connect_timeout=30": 30 * time.Second,
		"postgresql://db.test/app":                    remote.Connect.Duration(),
		"postgresql://a.test,b.test/app":              remote.NextServer.Duration(),
	} {
		conf, err := readSettings(&database.Connection{Values: engine.Values{"connection_url": url}})
		if err != nil {
			t.Fatal(err)
		}
		if got := conf.ConnConfig.ConnectTimeout; got != want {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
}
