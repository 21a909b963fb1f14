// Package ldap implements Vault's login method for LDAP directories such as OpenLDAP and Active
// Directory. The directory checks the password and provides the user's groups. The mount maps
// groups and users to policies.
//
// A wrong password, an unknown user and an ambiguous name get the same response after the same LDAP
// operations. The response is delayed to the duration of a successful bind. A directory accepts
// many spellings of a name (case, width, invisible characters), so lockout counts failures under a
// folded name.
//
// Storage (names are lower case unless case_sensitive_names is set):
//
//	config      the directory, with the bind password and the client key sealed
//	group/NAME  policies of a group
//	user/NAME   policies and additional groups of a user
//
// Vault stores the password with the token and logs in again at each renewal. Grove never stores
// it, because it also grants access to other systems and cannot be revoked for Grove alone. A
// renewal looks the user up with the configured search account instead.
//
// Each login opens its own connection, because a bind changes the identity of a connection.
package ldap

import (
	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/cache"
)

// method implements engine.Method.
type method struct {
	servers *lru.Cache[serverKey, *server]
}

// New returns the LDAP login method.
func New() engine.Method { return &method{cache.NewLRU[serverKey, *server](maxServers)} }

type ops = map[engine.Operation]engine.Handler

// Paths implements engine.Method. As in a directory, names may contain any character, including
// spaces and slashes.
func (m *method) Paths() []engine.Path {
	return []engine.Path{
		{
			Pattern: "login/{username...}", Name: loginName, Login: true,
			Fields: engine.Fields{"password": engine.Text}, Ops: ops{engine.Write: m.login},
		},
		{Pattern: "config", Schema: configSchema, Ops: ops{engine.Read: readConfig, engine.Write: writeConfig}},
		{Pattern: "groups", Ops: ops{engine.List: groups.list}},
		{
			Pattern: "groups/{name...}", Name: mappedName, Schema: groupSchema,
			Ops: ops{engine.Read: groups.read, engine.Write: groups.write, engine.Delete: groups.delete},
		},
		{Pattern: "users", Ops: ops{engine.List: users.list}},
		{
			Pattern: "users/{name...}", Name: mappedName, Schema: userSchema,
			Ops: ops{engine.Read: users.read, engine.Write: users.write, engine.Delete: users.delete},
		},
	}
}
