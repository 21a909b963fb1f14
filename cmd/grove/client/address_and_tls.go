package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/internal/pemfile"
)

// DefaultAddress is the default server address, the same as Vault's.
const DefaultAddress = "https://127.0.0.1:8200"

// ConnectionFlags are the flags for the server's address and for TLS.
type ConnectionFlags struct {
	Address, agent        string
	caCert, caPath        string
	cert, key, serverName string
	skipVerify            bool
}

// Register adds the flags to a command.
func (f *ConnectionFlags) Register(c *cobra.Command) {
	fl := c.Flags()
	fl.StringVar(&f.Address, "address", "",
		"server address; also GROVE_ADDR or VAULT_ADDR (default "+DefaultAddress+")")
	fl.StringVar(&f.caCert, "ca-cert", "", "PEM file of the CA; also GROVE_CACERT or VAULT_CACERT")
	fl.StringVar(&f.caPath, "ca-path", "",
		"directory of PEM files with CA certificates; also GROVE_CAPATH or VAULT_CAPATH")
	fl.StringVar(&f.cert, "client-cert", "",
		"PEM file of the client's certificate; also GROVE_CLIENT_CERT or VAULT_CLIENT_CERT")
	fl.StringVar(&f.key, "client-key", "", "PEM file of the client's key; also GROVE_CLIENT_KEY or VAULT_CLIENT_KEY")
	fl.StringVar(&f.serverName, "tls-server-name", "",
		"name to expect in the server's certificate; also VAULT_TLS_SERVER_NAME")
	fl.BoolVar(&f.skipVerify, "tls-skip-verify", false,
		"do not verify the server's certificate; also VAULT_SKIP_VERIFY")
}

// setAddress sets the client's server address and proxy. Flags override environment variables;
// within each group, an agent address overrides a server address.
func (f *ConnectionFlags) setAddress(env *process.Env, c *Client) error {
	c.Addr = cmp.Or(f.agent, f.Address, env.Setting("", "AGENT_ADDR"), env.Setting("", "ADDR"), DefaultAddress)
	c.serverAddress = cmp.Or(env.Setting(f.Address, "ADDR"), c.Addr)
	transport := c.http.Transport.(*http.Transport)
	if socket, ok := strings.CutPrefix(c.Addr, "unix://"); ok {
		c.Addr = "http://localhost"
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		}
		return nil
	}
	u, err := url.Parse(c.Addr)
	if err != nil || u.Host == "" || !slices.Contains([]string{"http", "https"}, u.Scheme) {
		return fmt.Errorf("address %q: want http://host:port, https://host:port or unix://file", c.Addr)
	}
	if proxy := env.Setting(env.Setting("", "PROXY_ADDR"), "HTTP_PROXY"); proxy != "" {
		if u, err = url.Parse(proxy); err != nil {
			return fmt.Errorf("proxy: %w", err)
		}
		transport.Proxy = http.ProxyURL(u)
	}
	return nil
}

// TLSConfig builds the TLS configuration from the flags and the environment.
func (f *ConnectionFlags) TLSConfig(env *process.Env) (*tls.Config, error) {
	t := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: env.Setting(f.serverName, "TLS_SERVER_NAME")}
	var err error
	if t.InsecureSkipVerify, err = env.BoolSetting(f.skipVerify, "SKIP_VERIFY"); err != nil {
		return nil, err
	}
	if t.RootCAs, err = f.rootCAs(env); err != nil {
		return nil, fmt.Errorf("CA certificate: %w", err)
	}
	if t.Certificates, err = f.certificates(env); err != nil {
		return nil, fmt.Errorf("client certificate: %w", err)
	}
	return t, nil
}

// rootCAs returns the CAs to trust, or nil for the system's.
func (f *ConnectionFlags) rootCAs(env *process.Env) (*x509.CertPool, error) {
	dir, text := env.Setting(f.caPath, "CAPATH"), env.Setting("", "CACERT_BYTES")
	if file := env.Setting(f.caCert, "CACERT"); file != "" {
		return textfile.ReadCertPool(file)
	}
	pool := x509.NewCertPool()
	switch {
	case text != "" && f.caPath == "":
		if !pool.AppendCertsFromPEM(pemfile.Normalize(text)) {
			return nil, errors.New("no certificate in CACERT_BYTES")
		}
		return pool, nil
	case dir == "":
		return nil, nil
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			continue
		}
		file := filepath.Join(dir, e.Name())
		pem, err := textfile.ReadPEM(file)
		if err != nil {
			return nil, err
		}
		if !pool.AppendCertsFromPEM([]byte(pem)) {
			return nil, fmt.Errorf("no certificate in %s", file)
		}
	}
	return pool, err
}

// certificates returns the client certificate, if one is configured.
func (f *ConnectionFlags) certificates(env *process.Env) ([]tls.Certificate, error) {
	cert, key := env.Setting(f.cert, "CLIENT_CERT"), env.Setting(f.key, "CLIENT_KEY")
	load := textfile.ReadKeyPair
	if cert == "" && key == "" {
		cert, key = env.Setting("", "CLIENT_CERT_BYTES"), env.Setting("", "CLIENT_KEY_BYTES")
		load = func(cert, key string) (tls.Certificate, error) { return tls.X509KeyPair([]byte(cert), []byte(key)) }
	}
	if cert == "" && key == "" {
		return nil, nil
	}
	pair, err := load(cert, key)
	return []tls.Certificate{pair}, err
}
