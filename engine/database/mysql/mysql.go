// Package mysql is the database.Plugin for MySQL and MariaDB.
//
// Drop locks the user's accounts, kills its sessions, and then drops the accounts. The server would
// keep the sessions open with all privileges granted on *.*. A user has one account for each host,
// and the server answers "no such user" for a wrong host; see DropAt for what counts as success.
//
// Each statement follows a check that the server of its connection is writable.
//
// The server cannot request local files. Each call ends at its deadline, and its statements wait
// only seconds for locks. Errors never contain passwords. Values with quotes or backslashes
// are refused, because escaping depends on the server's sql_mode.
package mysql

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"strings"
	"time"

	driver "github.com/go-sql-driver/mysql"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/database/internal/authority"
	"github.com/tokengrove/grove/engine/database/internal/cleanup"
	"github.com/tokengrove/grove/engine/database/internal/writable"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/internal/pemfile"
)

const (
	defaultMaxOpen = database.DefaultConnections
	// idleWait is the time in seconds after which the server ends a silent session, and so frees the
	// locks of a node that is lost. The pool closes its connections earlier.
	idleWait    = "30"
	maxIdleTime = 20 * time.Second
	// lockWait limits a statement's wait for locks, in seconds. The server continues a statement
	// after its client disconnects, so a delayed CREATE USER could otherwise run after DROP USER.
	lockWait = "5"
)

type plugin struct{}

// New returns the plugin.
func New() database.Plugin { return plugin{} }

// Fields implements database.Plugin.
func (plugin) Fields() engine.Group {
	return engine.Group{Title: "Server", Fields: []engine.Field{
		{Name: "connection_url", Kind: engine.Text, Format: engine.Masked, Required: true,
			Help: "For example {{username}}:{{password}}@tcp(db.example:3306)/"},
		{Name: "max_open_connections", Kind: engine.Integer,
			Help: "Maximum number of connections of each node, and twice that of the leader; 4 by default, -1 for no limit."},
		{Name: "max_connection_lifetime", Kind: engine.SignedSeconds,
			Help: "Time after which a connection is replaced."},
		{Name: "max_idle_connections", Kind: engine.Integer,
			Help: "Maximum number of unused connections of each node."},
		{Name: "tls_ca", Kind: engine.Text, Format: engine.Multiline,
			Help: "Authority of the server in PEM format."},
		{Name: "tls_certificate_key", Kind: engine.Text, Format: engine.Multiline, Secret: true, Removable: true,
			Help: "Client certificate and its key in PEM format."},
		{Name: "tls_server_name", Kind: engine.Text,
			Help: "Name in the certificate of the server."},
		{Name: "tls_skip_verify", Kind: engine.Boolean,
			Help: "Accepts any server certificate, which exposes passwords to attackers. Refused beside tls_ca."},
	}}
}

// Description implements engine.Described.
func (plugin) Description() string {
	return "MySQL and MariaDB."
}

// UsernameLength implements database.Plugin.
func (plugin) UsernameLength() int { return 32 }

// MaxUsernameLength implements database.LongUsernames. It is the limit of MariaDB 10.6 and later.
func (plugin) MaxUsernameLength() int { return 128 }

// Open implements database.Plugin.
func (plugin) Open(c *database.Connection) (database.Database, error) {
	conf, err := configure(c)
	if err != nil {
		return nil, err
	}
	open := cmp.Or(int(c.Integer("max_open_connections")), defaultMaxOpen)
	idle := cmp.Or(int(c.Integer("max_idle_connections")), max(open, defaultMaxOpen))
	connector, err := driver.NewConnector(conf)
	if err != nil {
		return nil, errURL
	}
	db := sql.OpenDB(timedConnector{connector, cmp.Or(remote.Configured(conf.Timeout), remote.Connect)})
	db.SetMaxOpenConns(open) // a negative number means no limit
	db.SetMaxIdleConns(idle)
	db.SetConnMaxLifetime(c.Seconds("max_connection_lifetime"))
	db.SetConnMaxIdleTime(maxIdleTime)
	return &server{
		db: db, account: conf.User, confined: !c.Outside.AllowsAmbient(),
		search: writable.NewSearch(), cleanups: cleanup.NewSlots(open),
	}, nil
}

// CheckSettings implements database.SettingsChecker. A stored connection with these settings checks its authority.
func (plugin) CheckSettings(c *database.Connection) error {
	conf, err := driver.ParseDSN(c.Text("connection_url"))
	switch {
	case err != nil || c.Text("tls_ca") == "":
		return nil // Open reports a wrong syntax
	case conf.AllowFallbackToPlaintext || conf.TLSConfig == "false" || conf.TLSConfig == "skip-verify":
		return engine.Invalid("tls=false, skip-verify or preferred, and allowFallbackToPlaintext, " +
			"would not check the server against tls_ca: remove them from connection_url")
	case c.Boolean("tls_skip_verify"):
		return engine.Invalid("tls_skip_verify would not check the server against tls_ca: set it to false, " +
			"and set tls_server_name if the certificate has another name")
	}
	return nil
}

// errURL replaces the driver's error, which may contain a password.
var errURL = engine.Invalid("connection_url is invalid: want {{username}}:{{password}}@tcp(host:3306)/, " +
	"with parameters of github.com/go-sql-driver/mysql after an optional \"?\"")

// configure builds the driver configuration.
func configure(c *database.Connection) (*driver.Config, error) {
	url := c.Text("connection_url")
	conf, err := driver.ParseDSN(url)
	if err != nil || url == "" {
		return nil, errURL
	}
	// A rotation would lock Grove out of an account whose password only contains the placeholder. A read
	// would take user://password@/ for a URL without a password, and show it.
	partlyLiteral := conf.Passwd != "{{password}}" && strings.Contains(conf.Passwd, "{{password}}")
	hasAddress := strings.HasSuffix(url[:strings.LastIndex(url, "/")], ")")
	if partlyLiteral || (strings.HasPrefix(conf.Passwd, "//") && !hasAddress) {
		return nil, errURL
	}
	if !c.Outside.AllowsFiles() && (conf.AllowAllFiles || !strings.HasPrefix(conf.Net, "tcp")) {
		return nil, engine.Invalid("connection_url needs tcp(host:port), and cannot have allowAllFiles: " +
			"a namespace may not use the Unix sockets or the files of the node")
	}
	// Compression would evade the relay. Without a packet size the driver sends a query; see signaledColumn.
	if !c.Outside.AllowsAmbient() && (conf.MaxAllowedPacket <= 0 || strings.Contains(conf.FormatDSN(), "compress=true")) {
		return nil, engine.Invalid("connection_url cannot have compress or maxAllowedPacket=0 in a namespace")
	}
	conf.User = strings.Replace(conf.User, "{{username}}", c.Username, 1)
	conf.Passwd = strings.Replace(conf.Passwd, "{{password}}", c.Password, 1)
	conf.DialFunc = c.Outside.Dialer(remote.DialOptions{CountAnswers: true})
	conf.AllowAllFiles, conf.MultiStatements = false, false
	conf.Logger = &driver.NopLogger{} // the returned errors have the same information
	if err := conf.Apply(driver.AddParam("lock_wait_timeout", lockWait), driver.AddParam("wait_timeout", idleWait)); err != nil {
		return nil, errURL
	}
	if c.Text("tls_ca") != "" || c.Text("tls_certificate_key") != "" || c.Text("tls_server_name") != "" ||
		c.Boolean("tls_skip_verify") {
		conf.TLS, err = configureTLS(c.Values)
	}
	if c.Text("tls_ca") != "" {
		conf.AllowFallbackToPlaintext = false
	}
	if err == nil && !c.Outside.AllowsAmbient() {
		err = useRelay(conf)
	}
	return conf, err
}

func configureTLS(v engine.Values) (*tls.Config, error) {
	conf := &tls.Config{
		MinVersion: tls.VersionTLS12, ServerName: v.Text("tls_server_name"),
		InsecureSkipVerify: v.Boolean("tls_skip_verify"),
	}
	if ca := v.Text("tls_ca"); ca != "" {
		conf.RootCAs = x509.NewCertPool()
		if !conf.RootCAs.AppendCertsFromPEM(pemfile.Normalize(ca)) {
			return nil, engine.Invalid("tls_ca has no certificate: want PEM format")
		}
		authority.Require(conf)
	}
	if both := []byte(v.Text("tls_certificate_key")); len(both) > 0 {
		both = pemfile.Normalize(string(both))
		cert, err := tls.X509KeyPair(both, both)
		if err != nil {
			return nil, engine.Invalid("tls_certificate_key is invalid: " +
				"want a certificate and its private key, both in PEM")
		}
		conf.Certificates = []tls.Certificate{cert}
	}
	return conf, nil
}
