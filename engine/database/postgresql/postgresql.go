// Package postgresql is the database.Plugin for PostgreSQL. Its users are roles that can log in
// until their leases end.
//
// A role's statements run in one transaction, with the placeholders {{name}}, {{username}},
// {{password}} and {{expiration}}. An advisory lock orders the changes to one user; see transact.
// The server ends every statement, wait for a lock and idle transaction after a timeout.
// Nothing is changed in a session that starts read-only.
//
// Drop commits the lock-out, ends the sessions, and only then cleans up. A user that owns objects
// stays without a login: its views and functions would run with the rights of any new owner. DROP
// OWNED covers only the connection's database, so privileges in another one fail the clean-up, and
// the error names that database.
package postgresql

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/database/internal/cleanup"
	"github.com/tokengrove/grove/engine/database/internal/writable"
)

// New returns the plugin.
func New() database.Plugin { return plugin{} }

type plugin struct{}

// Fields implements database.Plugin. max_idle_connections and disable_escaping have no effect: idle
// connections time out, and no value needs escaping. They are stored because clients expect to read
// back the values that they wrote.
func (plugin) Fields() engine.Group {
	return engine.Group{Title: "Server", Fields: []engine.Field{
		{Name: "connection_url", Kind: engine.Text, Format: engine.Masked, Required: true,
			Help: "For example postgresql://{{username}}:{{password}}@db.example:5432/app"},
		{Name: "password_authentication", Kind: engine.Text, Default: "password",
			Choices: []string{"password", "scram-sha-256"},
			Help:    "With scram-sha-256, statements contain a hash instead of the password."},
		{Name: "max_open_connections", Kind: engine.Integer,
			Help: "Maximum number of connections of each node, and twice that of the leader; 4 by default, -1 for no limit."},
		{Name: "max_connection_lifetime", Kind: engine.SignedSeconds,
			Help: "Time after which a connection is replaced."},
		{Name: "tls_ca", Kind: engine.Text, Format: engine.Multiline,
			Help: "Authority of the server in PEM format. Without an sslmode, it means verify-ca."},
		{Name: "tls_certificate", Kind: engine.Text, Format: engine.Multiline,
			Help: "Client certificate in PEM format."},
		{Name: "private_key", Kind: engine.Text, Format: engine.Multiline, Secret: true, Removable: true,
			Help: "Key of the client certificate in PEM format."},
		{Name: "max_idle_connections", Kind: engine.Integer,
			Help: "Stored for Vault's clients; has no effect."},
		{Name: "disable_escaping", Kind: engine.Boolean,
			Help: "Stored for Vault's clients; has no effect."},
	}}
}

// Description implements engine.Described.
func (plugin) Description() string {
	return "PostgreSQL."
}

// UsernameLength implements database.Plugin. The server truncates longer role names.
func (plugin) UsernameLength() int { return 63 }

const (
	defaultConnections = database.DefaultConnections
	// maxIdleTime is how long an unused connection stays open.
	maxIdleTime = time.Minute
)

// Open implements database.Plugin.
func (plugin) Open(c *database.Connection) (database.Database, error) {
	scram := false
	switch method := c.Text("password_authentication"); method {
	case "", "password":
	case "scram-sha-256":
		scram = true
	default:
		return nil, engine.Invalid("password_authentication %q is not supported: "+
			"password and scram-sha-256 are allowed", method)
	}
	conf, err := configure(c)
	if err != nil {
		return nil, err
	}
	// The context applies only to connections opened in advance, and MinConns is 0.
	pool, err := pgxpool.NewWithConfig(context.Background(), conf)
	if err != nil {
		return nil, engine.Invalid("connection_url: %v", err)
	}
	return &server{pool: pool, scram: scram, search: writable.NewSearch(), cleanups: cleanup.NewSlots(int(conf.MaxConns))}, nil
}

// server implements database.Database.
type server struct {
	pool     *pgxpool.Pool
	scram    bool // send only password hashes to the server
	search   *writable.Search
	cleanups *cleanup.Slots
}

// Ping implements database.Database.
func (s *server) Ping(ctx context.Context) error {
	return engineError(s.transact(ctx, func(runner) error { return nil }), "")
}

// Close implements database.Database.
func (s *server) Close() error {
	s.pool.Close()
	return nil
}
