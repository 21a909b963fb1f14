package postgresql

import (
	"context"
	"math"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/remote"
)

// These values replace the placeholders while the URL is parsed, so that the real credentials need
// no URL escaping.
const usernameMarker, passwordMarker = "grove-username", "grove-password"

// configure builds the pool configuration. Each new connection reads the files of the URL again, because
// certificates are renewed while the pool is open.
func configure(c *database.Connection) (*pgxpool.Config, error) {
	conf, err := readSettings(c)
	if err != nil {
		return nil, err
	}
	conf.BeforeConnect = func(ctx context.Context, conn *pgx.ConnConfig) error {
		if c.Outside.AllowsAmbient() {
			if present, err := readSettings(c); err == nil { // a file may be in the middle of its replacement
				*conn = *present.ConnConfig
			}
		}
		rotateHosts(ctx, &conn.Config)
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
	conn.ValidateConnect = nil // target_session_attrs; see rotateHosts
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
	return conf, configureTLS(&conn.Config, c)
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
