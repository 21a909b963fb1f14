// Package redis is the database.Plugin for Redis 6 and later, and for Valkey.
//
// Each creation statement is an ACL rule or a JSON array of them; other statements are ignored.
// Dropping a user closes its connections. The server keeps users in memory, so a restart loses
// those created since its ACLs were last saved.
//
// Each call opens its own connection, which avoids stale ones after a server restart or a password
// change. Only Drop reuses a recent connection, because a mass revocation would run out of local ports.
package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net"
	"regexp"
	"strconv"
	"strings"
	"time"

	client "github.com/gomodule/redigo/redis"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/internal/pemfile"
)

const (
	callTimeout    = 10 * time.Second
	maxConnections = 8
	maxIdleTime    = time.Second
	plainKeepAlive = 5 * time.Minute // the default of redigo
	defaultPort    = 6379
	defaultRules   = `["~*", "+@read"]`
)

type plugin struct{}

// New returns the plugin.
func New() database.Plugin { return plugin{} }

// Fields implements database.Plugin.
func (plugin) Fields() engine.Group {
	return engine.Group{Title: "Server", Fields: []engine.Field{
		{Name: "host", Kind: engine.Text, Required: true,
			Help: "Host name or IP address."},
		{Name: "port", Kind: engine.Integer, Default: "6379",
			Help: "TCP port of the server."},
		{Name: "tls", Kind: engine.Boolean,
			Help: "Connects with TLS."},
		{Name: "insecure_tls", Kind: engine.Boolean,
			Help: "Accepts any server certificate, which exposes passwords to attackers."},
		{Name: "ca_cert", Kind: engine.Text, Format: engine.Multiline,
			Help: "Authority of the server in PEM format."},
	}}
}

// Description implements engine.Described.
func (plugin) Description() string {
	return "Redis with ACL users."
}

// UsernameLength implements database.Plugin. The server itself has no limit.
func (plugin) UsernameLength() int { return 128 }

// Open implements database.Plugin.
func (plugin) Open(c *database.Connection) (database.Database, error) {
	host, port := c.Text("host"), c.Integer("port")
	port = cmp.Or(port, defaultPort)
	switch {
	case host == "" || strings.ContainsAny(host, "/@"):
		return nil, engine.Invalid("host is %q: want a host name or IP address; set the port in the port field", host)
	case port < 1 || port > 65535:
		return nil, engine.Invalid("port is %d: 1 to 65535 are allowed", port)
	case c.Username == "" || c.Password == "":
		return nil, engine.Invalid("username and password are required, for a user that may run ACL commands")
	}
	s := &server{
		addr: net.JoinHostPort(host, strconv.FormatInt(port, 10)), slots: make(chan struct{}, maxConnections),
		options: []client.DialOption{
			client.DialUsername(c.Username), client.DialPassword(c.Password), client.DialWriteTimeout(callTimeout),
		},
	}
	s.recent = &client.Pool{DialContext: s.dial, MaxIdle: maxConnections, IdleTimeout: maxIdleTime}
	dial, err := dialerOf(c, host)
	if err != nil {
		return nil, err
	}
	if !c.Outside.AllowsAmbient() {
		dial = withBoundedReplies(dial)
	}
	s.options = append(s.options, client.DialContextFunc(dial))
	return s, nil
}

func dialerOf(c *database.Connection, host string) (dialFunc, error) {
	if !c.Boolean("tls") {
		return c.Outside.Dialer(remote.DialOptions{KeepAlive: plainKeepAlive}), nil
	}
	conf := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host, InsecureSkipVerify: c.Boolean("insecure_tls")}
	if ca := c.Text("ca_cert"); ca != "" {
		conf.RootCAs = x509.NewCertPool()
		if !conf.RootCAs.AppendCertsFromPEM(pemfile.Normalize(ca)) {
			return nil, engine.Invalid("ca_cert has no certificate: want PEM format")
		}
	}
	return withTLS(c.Outside.Dialer(remote.DialOptions{}), conf), nil
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// withTLS adds a handshake to dial. The handshake of redigo would ignore the context.
func withTLS(dial dialFunc, conf *tls.Config) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		plain, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		secure := tls.Client(plain, conf)
		if err := secure.HandshakeContext(ctx); err != nil {
			plain.Close() // err is the error to report
			return nil, err
		}
		return secure, nil
	}
}

// server implements database.Database.
type server struct {
	addr    string
	options []client.DialOption
	slots   chan struct{}
	recent  *client.Pool // for Drop
}

// Close implements database.Database.
func (s *server) Close() error { return s.recent.Close() }

// Ping implements database.Database.
func (s *server) Ping(ctx context.Context) error {
	return s.withConn(ctx, func(acl) error { return nil })
}

// Create implements database.Database. Redis users do not expire: they can log in until their lease
// is revoked.
func (s *server) Create(ctx context.Context, u database.User, statements []string) error {
	rules, err := parseRules(statements)
	if err != nil {
		return err
	}
	return s.withConn(ctx, func(acl acl) error {
		_, err := acl(append([]any{"SETUSER", u.Name, "on", ">" + u.Password}, rules...)...)
		return err
	})
}

// parseRules returns the ACL rules in a role's creation statements.
func parseRules(statements []string) (rules []any, err error) {
	if strings.TrimSpace(strings.Join(statements, "")) == "" {
		statements = []string{defaultRules}
	}
	for _, s := range statements {
		s = strings.TrimSpace(s)
		if plain, err := base64.StdEncoding.DecodeString(s); err == nil && json.Valid(plain) {
			s = strings.TrimSpace(string(plain))
		}
		if !strings.HasPrefix(s, "[") {
			if s != "" {
				rules = append(rules, s)
			}
			continue
		}
		var some []string
		if err := json.Unmarshal([]byte(s), &some); err != nil {
			return nil, engine.Invalid("creation_statements: want a JSON array of ACL rules in a string, such as %s",
				defaultRules)
		}
		for _, r := range some {
			rules = append(rules, r)
		}
	}
	return rules, nil
}

// Renew implements database.Database. It does nothing, because users do not expire.
func (s *server) Renew(context.Context, string, time.Time, []string) error { return nil }

// Drop implements database.Database.
func (s *server) Drop(ctx context.Context, name string, _ []string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	drop := func(acl acl) error {
		_, err := acl("DELUSER", name)
		return err
	}
	reuses := s.recent.IdleCount() > 0
	err := s.withConnFrom(ctx, s.recent.GetContext, drop)
	if err != nil && reuses { // the server may have closed the connection
		return s.withConn(ctx, drop)
	}
	return err
}

// SetPassword implements database.Database.
func (s *server) SetPassword(ctx context.Context, name, password string, _ []string) error {
	return s.withConn(ctx, func(acl acl) error {
		found, err := acl("GETUSER", name) // SETUSER would create a missing user
		if err == nil && found == nil {
			err = engine.Invalid("the database has no user %q", name)
		}
		if err == nil {
			_, err = acl("SETUSER", name, "resetpass", ">"+password)
		}
		return err
	})
}

// acl sends an ACL subcommand.
type acl func(args ...any) (any, error)

func (s *server) dial(ctx context.Context) (client.Conn, error) {
	return client.DialContext(ctx, "tcp", s.addr, s.options...)
}

// withConn calls work with a new connection.
func (s *server) withConn(ctx context.Context, work func(acl) error) error {
	return s.withConnFrom(ctx, s.dial, work)
}

// withConnFrom calls work with a connection from connect. The whole call is limited to callTimeout.
func (s *server) withConnFrom(
	ctx context.Context, connect func(context.Context) (client.Conn, error), work func(acl) error,
) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	case <-ctx.Done():
		return engine.Unreachable("the database did not answer in time")
	}
	c, err := connect(ctx)
	if err != nil {
		return engineError(ctx, err)
	}
	defer c.Close()
	return work(func(args ...any) (any, error) {
		answer, err := client.DoContext(c, ctx, "ACL", args...)
		if err != nil {
			return nil, engineError(ctx, err)
		}
		return answer, nil
	})
}

// engineError converts a driver error to engine.Invalid or engine.Unreachable.
func engineError(ctx context.Context, err error) error {
	var answer client.Error
	switch {
	case ctx.Err() != nil:
		return engine.Unreachable("the database did not answer in time")
	case !errors.As(err, &answer):
		return engine.Unreachable("the database %s", remote.Reason(err))
	case transientError.MatchString(string(answer)):
		return engine.Unreachable("the database is temporarily unavailable: %s", string(answer))
	}
	// The server quotes only invalid rules, and the password rule is always valid.
	return engine.Invalid("the database refuses: %s", string(answer))
}

// transientError matches errors caused by the server's state rather than by the request.
var transientError = regexp.MustCompile(
	`^(LOADING|BUSY|MASTERDOWN|READONLY|OOM|TRYAGAIN|CLUSTERDOWN|NOREPLICAS|MISCONF|ERR max number of clients)`)
