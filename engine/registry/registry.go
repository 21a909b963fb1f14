// Package registry lists the built-in login methods and lease engines.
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
	"github.com/tokengrove/grove/engine/jwt"
	"github.com/tokengrove/grove/engine/kubernetes"
	"github.com/tokengrove/grove/engine/ldap"
	"github.com/tokengrove/grove/engine/userpass"
	"github.com/tokengrove/grove/engine/webhook"
)

// Methods returns a new instance of every login method, keyed by mount type.
func Methods() map[string]engine.Method {
	return map[string]engine.Method{
		"approle":    approle.New(),
		"cert":       cert.New(),
		"github":     github.New(),
		"jwt":        jwt.New(),
		"kubernetes": kubernetes.New(),
		"ldap":       ldap.New(),
		"oidc":       jwt.New(),
		"userpass":   userpass.New(),
	}
}

// LeaseEngines returns a new instance of every lease engine, keyed by mount type.
func LeaseEngines() map[string]engine.LeaseEngine {
	return map[string]engine.LeaseEngine{
		"database": database.New(map[string]database.Plugin{
			"mysql-database-plugin":      mysql.New(),
			"postgresql-database-plugin": postgresql.New(),
			"redis-database-plugin":      redis.New(),
		}),
		"webhook": webhook.New(),
	}
}
