package leasecount

import (
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
)

// rolePath is the path below which the token store creates the tokens of roles.
const rolePath = "auth/token/create/"

// Subject describes a token or a lease by the fields that select its quotas.
type Subject struct {
	Path   string      // of the request that made it
	Role   string      // of a login
	Entity identity.ID // zero if there is none
}

// OfToken returns the subject of a token with the given source path, token role and login.
func OfToken(path, role string, login token.Login) Subject {
	if role != "" && strings.HasPrefix(path, rolePath) {
		path = rolePath + role // without the path_suffix of the role
	}
	entity, _ := identity.ParseID(login.Entity)
	return Subject{path, login.Role(), entity}
}

// OfLease returns the subject of a lease, which has the entity of the token that owns it.
func OfLease(path string, owner token.Login) Subject {
	entity, _ := identity.ParseID(owner.Entity)
	return Subject{Path: path, Entity: entity}
}
