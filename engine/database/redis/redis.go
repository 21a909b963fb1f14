// Package redis is the database.Plugin for Redis 6 and later, and for Valkey.
//
// Each creation statement is an ACL rule or a JSON array of them. No other statements exist.
// Dropping a user closes its connections. The server keeps users in memory, so a restart loses
// those created since its ACLs were last saved. Each revocation and rotation saves them.
//
// Redis does not replicate users. After a failover, a revocation therefore looks for the user at the
// other servers that INFO names; see DropFrom. SetPassword changes the replicas too.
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

// OnlyCreates implements database.CreationOnly.
func (plugin) OnlyCreates() {}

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
		addr:    net.JoinHostPort(host, strconv.FormatInt(port, 10)),
		options: []client.DialOption{client.DialUsername(c.Username), client.DialPassword(c.Password)},
	}
	s.fresh = &client.Pool{DialContext: s.dial, MaxActive: maxConnections, Wait: true}
	s.recent = &client.Pool{
		DialContext: s.dial, MaxActive: maxConnections, Wait: true, MaxIdle: maxConnections, IdleTimeout: maxIdleTime,
	}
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
		return c.Outside.Dialer(remote.DialOptions{KeepAlive: plainKeepAlive, CountAnswers: true}), nil
	}
	conf := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host, InsecureSkipVerify: c.Boolean("insecure_tls")}
	if ca := c.Text("ca_cert"); ca != "" {
		conf.RootCAs = x509.NewCertPool()
		if !conf.RootCAs.AppendCertsFromPEM(pemfile.Normalize(ca)) {
			return nil, engine.Invalid("ca_cert has no certificate: want PEM format")
		}
	}
	return withTLS(c.Outside.Dialer(remote.DialOptions{CountAnswers: true}), conf), nil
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
	fresh   *client.Pool // keeps no connection
	recent  *client.Pool // for Drop
	saver   saver
}

// Close implements database.Database.
func (s *server) Close() error { return s.recent.Close() }

// Ping implements database.Database.
func (s *server) Ping(ctx context.Context) error {
	return s.withConn(ctx, func(conn) error { return nil })
}

// Create implements database.Database. Redis users do not expire: they can log in until their lease
// is revoked.
func (s *server) Create(ctx context.Context, u database.User, statements []string) error {
	rules, err := parseRules(statements)
	if err != nil {
		return err
	}
	return s.withConn(ctx, func(c conn) error {
		_, err := c.acl(append([]any{"SETUSER", u.Name, "on", ">" + u.Password}, rules...)...)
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

// SetPassword implements database.Database. It also changes the user at the replicas, or a failover would
// bring the old password back. A replica that fails is left out: the primary already has the new password.
func (s *server) SetPassword(ctx context.Context, name, password string, _ []string) error {
	var replicas []string
	err := s.withConn(ctx, func(c conn) error {
		state, err := c.setPassword(name, password)
		replicas = state.replicas()
		return err
	})
	if err != nil {
		return err
	}
	ctx, cancel := remote.AllReplicas.Start(ctx)
	defer cancel()
	for _, addr := range replicas {
		_ = s.withPeer(ctx, addr, func(c conn) error {
			_, err := c.setPassword(name, password)
			return err
		})
	}
	return nil
}

// conn is a connection with the context of one call.
type conn struct {
	client.Conn
	ctx context.Context
}

// do sends a command.
func (c conn) do(command string, args ...any) (any, error) {
	answer, err := client.DoContext(c.Conn, c.ctx, command, args...)
	if err != nil {
		return nil, engineError(c.ctx, err)
	}
	return answer, nil
}

// acl sends an ACL subcommand.
func (c conn) acl(args ...any) (any, error) { return c.do("ACL", args...) }

// setPassword changes an existing user at one server, and saves it so that a restart keeps the password.
func (c conn) setPassword(name, password string) (state info, err error) {
	found, err := c.acl("GETUSER", name) // SETUSER would create a missing user
	if err != nil {
		return state, err
	}
	if found == nil {
		return state, engine.Invalid("the database has no user %q", name)
	}
	if state, err = c.info("server", "replication"); err != nil {
		return state, err
	}
	if _, err = c.acl("SETUSER", name, "resetpass", ">"+password); err != nil {
		return state, err
	}
	_ = c.saveUsers(state) // the password has changed all the same; MissingRights reports a refusal
	return state, nil
}

func (s *server) dial(ctx context.Context) (client.Conn, error) {
	ctx, cancel := remote.Connect.Start(ctx)
	defer cancel()
	return client.DialContext(ctx, "tcp", s.addr, s.options...)
}

// withConn calls work with a new connection.
func (s *server) withConn(ctx context.Context, work func(conn) error) error {
	return withConnFrom(ctx, s.fresh, work)
}

func withConnFrom(ctx context.Context, pool *client.Pool, work func(conn) error) error {
	c, err := pool.GetContext(ctx)
	if err != nil {
		return engineError(ctx, err)
	}
	defer c.Close()
	return work(conn{c, ctx})
}

// withPeer calls work with a new connection to a replica or the primary of the server. With TLS, the peer needs a
// certificate for the connection's host, as it does after a failover.
func (s *server) withPeer(ctx context.Context, addr string, work func(conn) error) error {
	ctx, cancel := remote.Replica.Start(ctx)
	defer cancel()
	c, err := client.DialContext(ctx, "tcp", addr, s.options...)
	if err != nil {
		return engineError(ctx, err)
	}
	defer c.Close()
	return work(conn{c, ctx})
}

// engineError converts a driver error to engine.Invalid or engine.Unreachable.
func engineError(ctx context.Context, err error) error {
	var answer client.Error
	switch {
	case ctx.Err() != nil:
		return remote.Failure("the database", context.DeadlineExceeded)
	case !errors.As(err, &answer):
		return remote.Failure("the database", err)
	case transientError.MatchString(string(answer)):
		return engine.Unreachable("the database is temporarily unavailable: %s", string(answer))
	}
	// The server quotes only invalid rules, and the password rule is always valid.
	return engine.Invalid("the database refuses: %s", string(answer))
}

// transientError matches errors caused by the server's state rather than by the request.
var transientError = regexp.MustCompile(
	`^(LOADING|BUSY|MASTERDOWN|READONLY|OOM|TRYAGAIN|CLUSTERDOWN|NOREPLICAS|MISCONF|ERR max number of clients)`)
