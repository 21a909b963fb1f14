package token

import (
	"slices"
	"strings"
)

// MaxEntities is the number of different entities that a token and its ancestors may have.
const MaxEntities = 8

// Login describes the user of a token. A token that no login has created has only entities.
type Login struct {
	// Mount is the UUID of the mount, which distinguishes it from later mounts at the same path.
	Mount string `cbor:"1,keyasint,omitempty"`
	// Entity is the ID of the entity that owns the token.
	Entity string `cbor:"2,keyasint,omitempty"`
	// Data is passed back to the login method when the token is renewed.
	Data string `cbor:"3,keyasint,omitempty"`
	// Creators lists the other entities of the token's ancestors, separated by spaces. Disabling one
	// of them refuses the token, too. An orphan may have creators without an entity; see ForOrphan.
	Creators string `cbor:"4,keyasint,omitempty"`
}

// IsZero reports whether the token has neither a login nor an entity.
func (l Login) IsZero() bool { return l == Login{} }

// Role returns the role of the login, if its method has roles. Such a method starts Data with the
// name of the role, and separates anything else with a space.
func (l Login) Role() string {
	role, _, _ := strings.Cut(l.Data, " ")
	return role
}

// FromLogin reports whether a login has created the token.
func (r *Record) FromLogin() bool { return r.Login.Mount != "" }

// Entities yields Entity and Creators.
func (l Login) Entities(yield func(id string) bool) {
	id, rest := l.Entity, l.Creators
	if id == "" {
		id, rest, _ = strings.Cut(rest, " ")
	}
	for id != "" && yield(id) {
		id, rest, _ = strings.Cut(rest, " ")
	}
}

// CountEntities returns the number of Entities.
func (l Login) CountEntities() (n int) {
	for range l.Entities {
		n++
	}
	return n
}

// ForChild returns the Login of a child with the given entity, or with the inherited one if entity
// is empty.
func (l Login) ForChild(entity string) Login {
	if entity == "" || entity == l.Entity {
		return Login{Entity: l.Entity, Creators: l.Creators}
	}
	others := slices.DeleteFunc(slices.Collect(l.Entities), func(id string) bool { return id == entity })
	return Login{Entity: entity, Creators: strings.Join(others, " ")}
}

// ForOrphan returns the Login of an orphan that has no entity, but counts as a token of those of l
// for filters, quotas and offboarding.
func (l Login) ForOrphan() Login {
	return Login{Creators: strings.Join(slices.Collect(l.Entities), " ")}
}
