package postgresql

import (
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tokengrove/grove/engine"
)

// neutralSettings has a value for each setting that the driver would otherwise take from a variable PG* or from
// the home folder of the node.
var neutralSettings = settings{
	"port": "", "dbname": "", "passfile": "", "connect_timeout": "0", "target_session_attrs": "any",
	"sslmode": "", "sslkey": "", "sslcert": "", "sslcertmode": "allow", "sslsni": "", "sslrootcert": "",
	"sslpassword": "", "sslnegotiation": "", "min_protocol_version": "", "max_protocol_version": "",
	"channel_binding": "", "require_auth": "",
}

// nodeSettings name a file or a credential of the node.
var nodeSettings = []string{
	"krbspn", "krbsrvname", "passfile", "service", "servicefile", "sslcert", "sslkey", "sslpassword", "sslrootcert",
}

// parseConfined is parseConfig for a mount without the node's files and environment. The driver has no such mode,
// so it gets a connection string that leaves nothing to its defaults.
func parseConfined(text string) (*pgxpool.Config, error) {
	own, err := parseSettings(text)
	if err != nil {
		return nil, engine.Invalid("connection_url: %v", err)
	}
	if err := own.checkConfined(); err != nil {
		return nil, err
	}
	all := maps.Clone(neutralSettings)
	maps.Copy(all, own)
	all["password"] = passwordMarker // without one, the driver looks for a file
	conf, err := parseConfig(all.String())
	if err != nil {
		return nil, err
	}
	conn := conf.ConnConfig
	conn.Password, conn.KerberosSpn, conn.KerberosSrvName = own["password"], "", ""
	conn.BuildFrontend = newBoundedFrontend
	maps.DeleteFunc(conn.RuntimeParams, func(name, _ string) bool { _, sent := own[name]; return !sent })
	return conf, nil
}

// checkConfined refuses the settings that would use the rights of the node.
func (s settings) checkConfined() error {
	for _, name := range nodeSettings {
		if _, sent := s[name]; sent && (name != "sslrootcert" || s[name] != "system") {
			return engine.Invalid("connection_url: %s would use a file or a credential of the node, which a "+
				"namespace may not: use the fields password, tls_ca, tls_certificate and private_key", name)
		}
	}
	isSocket := func(host string) bool { return host == "" || strings.ContainsAny(host, `/\`) }
	if slices.ContainsFunc(strings.Split(s["host"], ","), isSocket) {
		return engine.Invalid("connection_url needs a host name or an IP address: " +
			"a namespace may not use the Unix sockets of the node")
	}
	if s["user"] == "" {
		return engine.Invalid("connection_url needs a user, such as {{username}}: " +
			"a namespace may not use the account of the node")
	}
	return nil
}
