package leasecount

import (
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// rolePath is the path below which the token store creates the tokens of roles.
const rolePath = "auth/token/create/"

// Subject describes a token or a lease by the fields that select its quotas.
type Subject struct {
	Path   string      // of the request that made it
	Role   string      // of a login
	Entity identity.ID // zero if there is none
	// ByHolder keeps a new subject out of the reserve of a global quota. No count depends on it.
	ByHolder bool
	// ByConsent keeps a new subject out of the last tenth of every limit, and out of as many further
	// places as Siblings, the number of children that its consent has. No count depends on them.
	ByConsent bool
	Siblings  int
	// WrappedBy is the tree that has made a wrapping token without sudo, and "" for any other subject.
	WrappedBy token.Accessor
}

// Spares returns the number of places of a limit that must stay free beside the subject. A server that
// exchanges a consent in a loop therefore takes less than half of the places that it finds.
func (s Subject) Spares(limit int) int {
	if !s.ByConsent {
		return 0
	}
	return limit/10 + s.Siblings
}

// OfToken returns the subject of a token with the given source path, token role and login.
func OfToken(path, role string, login token.Login) Subject {
	if home, name := namespace.Split(path); role != "" && strings.HasPrefix(name, rolePath) {
		path = home.Key(rolePath + role) // without the path_suffix of the role
	}
	return Subject{Path: path, Role: login.Role(), Entity: ownerOf(login)}
}

// OfWrapping returns the subject of a wrapping token.
func OfWrapping(path string, login token.Login) Subject {
	_, tree := login.Account.Holders()
	return Subject{Path: path, Entity: ownerOf(login), ByHolder: tree != "", WrappedBy: tree}
}

// OfLease returns the subject of a lease, which has the entity of the token that owns it.
func OfLease(path string, owner token.Login) Subject {
	return Subject{Path: path, Entity: ownerOf(owner)}
}

// ownerOf returns the entity of a token. An orphan without one belongs to the entity of its creator,
// which could otherwise escape its limit.
func ownerOf(l token.Login) (id identity.ID) {
	for entity := range l.Entities {
		id, _ = identity.ParseID(entity)
		break
	}
	return id
}
