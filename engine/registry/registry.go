// Package registry lists the built-in login methods and secrets engines. The server, the reference
// and the tests of admission take them from here.
package registry

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/approle"
	"github.com/tokengrove/grove/engine/cert"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/database/mysql"
	"github.com/tokengrove/grove/engine/database/postgresql"
	"github.com/tokengrove/grove/engine/database/redis"
	"github.com/tokengrove/grove/engine/github"
	"github.com/tokengrove/grove/engine/internal/awsiam"
	"github.com/tokengrove/grove/engine/internal/pki"
	"github.com/tokengrove/grove/engine/internal/sshca"
	"github.com/tokengrove/grove/engine/internal/transit"
	"github.com/tokengrove/grove/engine/jwt"
	"github.com/tokengrove/grove/engine/kubernetes"
	"github.com/tokengrove/grove/engine/ldap"
	"github.com/tokengrove/grove/engine/userpass"
	"github.com/tokengrove/grove/engine/webhook"
)

// Methods returns a new instance of every login method, keyed by mount type.
func Methods() map[string]engine.Method {
	all := map[string]engine.Method{"oidc": jwt.New()}
	for _, m := range []engine.Method{
		approle.New(),
		awsiam.New(),
		cert.New(),
		github.New(),
		jwt.New(),
		kubernetes.New(),
		ldap.New(),
		userpass.New(),
	} {
		all[engine.MountTypeOf(m).Name] = m
	}
	return all
}

// SecretsEngines returns a new instance of every secrets engine other than KV, keyed by mount type.
func SecretsEngines() (withLeases map[string]engine.LeaseEngine, leaseless map[string]engine.SecretsEngine) {
	withLeases, leaseless = map[string]engine.LeaseEngine{}, map[string]engine.SecretsEngine{}
	for _, e := range []engine.SecretsEngine{
		database.New(map[string]database.Plugin{
			"mysql-database-plugin":      mysql.New(),
			"postgresql-database-plugin": postgresql.New(),
			"redis-database-plugin":      redis.New(),
		}),
		pki.New(),
		transit.New(),
		sshca.New(),
		webhook.New(),
	} {
		name := engine.MountTypeOf(e).Name
		if l, ok := e.(engine.LeaseEngine); ok {
			withLeases[name] = l
		} else {
			leaseless[name] = e
		}
	}
	return withLeases, leaseless
}

// LeaseEngines returns those of SecretsEngines that issue leases.
func LeaseEngines() map[string]engine.LeaseEngine {
	withLeases, _ := SecretsEngines()
	return withLeases
}
