package registry

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
)

// databaseConfigs returns a connection to address for each plugin, and for each way in which it dials.
func databaseConfigs(address string) map[string]engine.Values {
	at := netip.MustParseAddrPort(address)
	host, port := at.Addr().String(), int64(at.Port())
	return map[string]engine.Values{
		"mysql": {"plugin_name": "mysql-database-plugin", "connection_url": "{{username}}:{{password}}@tcp(" + address + ")/"},
		"postgresql": {
			"plugin_name": "postgresql-database-plugin", "connection_url": "postgresql://{{username}}:{{password}}@" + address,
		},
		"redis":          {"plugin_name": "redis-database-plugin", "host": host, "port": port},
		"redis with TLS": {"plugin_name": "redis-database-plugin", "host": host, "port": port, "tls": true},
	}
}

func TestDatabasesUseTheSuppliedNetwork(t *testing.T) {
	address := enginetest.ClosedPort(t)
	for name, config := range databaseConfigs(address) {
		t.Run(name, func(t *testing.T) {
			w, network := enginetest.New(t, LeaseEngines()["database"]), enginetest.NewNoNetwork()
			w.Outside = network.Outside
			config["username"], config["password"], config["allowed_roles"] = "root", "secret", []string{"*"}
			if _, err := w.Do(engine.Write, "config/db", config); err == nil {
				t.Error("the connection was verified")
			}
			network.WantDialed(t, address)

			config["verify_connection"] = false
			w.Write("config/db", config)
			w.Write("roles/r", engine.Values{"db_name": "db", "creation_statements": []string{"SELECT 1"}})
			for range 2 { // the second round must not get the pool of the first
				network := enginetest.NewNoNetwork()
				w.Outside = network.Outside
				rs, err := w.Do(engine.Read, "creds/r", nil)
				if err == nil {
					err = rs.Secret.Make(t.Context(), w.Now.Time().Add(time.Hour))
				}
				w.Fails(fsm.Unavailable, "cannot be reached", err)
				network.WantDialed(t, address)
			}
		})
	}
}

func TestPostgreSQLUsesTheSuppliedResolver(t *testing.T) {
	w, network := enginetest.New(t, LeaseEngines()["database"]), enginetest.NewNoNetwork()
	address := enginetest.ClosedPort(t)
	network.LookupHostFunc = func(context.Context, string) ([]string, error) { return []string{address}, nil }
	w.Outside = network.Outside
	_, other, _ := net.SplitHostPort(enginetest.ClosedPort(t))
	if _, err := w.Do(engine.Write, "config/db", engine.Values{
		"plugin_name": "postgresql-database-plugin", "connection_url": "postgresql://root@localhost:" + other,
	}); err == nil {
		t.Error("the connection was verified")
	}
	network.WantDialed(t, address)
}

func TestPostgreSQLNeedsAmbientRightsForFiles(t *testing.T) {
	w := enginetest.New(t, LeaseEngines()["database"])
	// The error about the missing file shows whether the driver has looked for it.
	config := databaseConfigs(enginetest.ClosedPort(t))["postgresql"]
	config["connection_url"] = config.Text("connection_url") + "?sslmode=verify-full&sslrootcert=" + t.TempDir() + "/missing"
	w.Refused(fsm.Invalid, "unable to read CA file", engine.Write, "config/db", config)
	w.Outside = remote.Node()
	w.Outside.Ambient = false
	w.Refused(fsm.Invalid, "sslrootcert would use a file", engine.Write, "config/db", config)
}
