package token

import (
	"slices"
	"strings"
)

// MaxEntities is the number of different entities that a token and its ancestors may have.
const MaxEntities = 8

// Login describes the user of a token. Mount and Data are empty if no login has created the token.
type Login struct {
	// Mount is the UUID of the mount, which distinguishes it from later mounts at the same path.
	Mount string `cbor:"1,keyasint,omitempty"`
	// Entity is the ID of the entity that owns the token.
	Entity string `cbor:"2,keyasint,omitempty"`
	// Data is passed back to the login method when the token is renewed.
	Data string `cbor:"3,keyasint,omitempty"`
	// Creators lists the other entities for which the token counts, separated by spaces: those of the
	// token that has made it. Disabling one of them refuses the token, too.
	Creators string `cbor:"4,keyasint,omitempty"`
	// Proof belongs to Entity, or to Limits.Creator if the token has no entity.
	Proof PackedProof `cbor:"40,keyasint,omitempty"`

	// Issuers lists the entities whose token has detached this token or an ancestor, separated by
	// spaces. Nothing that happens to these entities affects the token.
	Issuers string `cbor:"45,keyasint,omitempty"`
	// Account is set if rate limits count the requests of the token for its creator, and that
	// holder cannot be found through a parent.
	Account PackedAccount `cbor:"46,keyasint,omitempty"`
	// Bound marks a token without an entity that is refused while one of its Creators is not
	// active. The orphans of earlier releases lack the mark, and are refused only if the switch
	// "creators" is on.
	Bound bool `cbor:"47,keyasint,omitempty"`
	// Origin has the credentials that led to the token. It is empty if they can be derived from the
	// parent, and for a login with a credential that Grove has not issued.
	Origin Origin `cbor:"48,keyasint,omitempty"`
	// NamedOnly reports that the request for this token or for an ancestor has named policies. The
	// policies of the entity and its groups then only restrict the token, like those outside of a scope.
	// Unlike a scope, the mark spares the policies that a role or sudo gives to a descendant. Like Proof,
	// it belongs to Record.ProvenEntity.
	NamedOnly bool `cbor:"49,keyasint,omitempty"`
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

// Owner returns the first of Entities, "" if there is none.
func (l Login) Owner() string {
	if l.Entity != "" {
		return l.Entity
	}
	creator, _, _ := strings.Cut(l.Creators, " ")
	return creator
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
		return Login{Entity: l.Entity, Creators: l.Creators, Issuers: l.Issuers, Bound: l.Bound, NamedOnly: l.NamedOnly}
	}
	others := slices.DeleteFunc(slices.Collect(l.Entities), func(id string) bool { return id == entity })
	return Login{Entity: entity, Creators: strings.Join(others, " ")}
}

// PassesNamedOnly reports whether made, a new token whose creator has the Login l, inherits the mark
// NamedOnly. The entity and the limits of made must already be set.
func (l Login) PassesNamedOnly(made *Record) bool {
	hasOwnEntity := made.Login.Entity != "" && made.Login.Entity != l.Entity
	return l.NamedOnly && !hasOwnEntity && made.ProvenEntity() != ""
}

// IssuersWith returns l.Issuers with the entities of holder added, except those that l has itself.
// holder is the Login of a token that has detached l's token, or has received a new key for it. Of
// more than MaxEntities issuers, the result keeps the first one and the latest ones.
func (l Login) IssuersWith(holder Login) string {
	issuers, own := strings.Fields(l.Issuers), slices.Collect(l.Entities)
	for id := range holder.Entities {
		if !slices.Contains(own, id) && !slices.Contains(issuers, id) {
			issuers = append(issuers, id)
		}
	}
	if excess := len(issuers) - MaxEntities; excess > 0 {
		issuers = slices.Delete(issuers, 1, 1+excess)
	}
	return strings.Join(issuers, " ")
}

// ForOrphan returns the Login of an orphan that has no entity. Filters, quotas and offboarding
// count the orphan as a token of the entities of l.
func (l Login) ForOrphan() Login {
	return Login{Creators: strings.Join(slices.Collect(l.Entities), " ")}
}

// ForWrapping returns the Login of a wrapping token that counts as a token of the entities of l.
func (l Login) ForWrapping() Login {
	creators := l.ForOrphan().Creators
	return Login{Creators: creators, Bound: creators != "", Proof: l.Proof.onlyPin()}
}

// BindTo completes the Login of a new token, given the Login of its creator. The token counts for the
// entities of its creator. An orphan that sudo or a role has made is detached instead: it only
// records those entities in Issuers.
func (r *Record) BindTo(creator Login, elevated bool) {
	l := &r.Login
	l.Issuers = creator.Issuers
	switch {
	case !r.Orphan(): // a child has the entities of its parent already
	case creator.Entity == "" && creator.Creators == "": // the creator counts for no entity
	case elevated || r.Role != "": // sudo, or a role that makes orphans
		l.Issuers = Login{Issuers: creator.Issuers}.IssuersWith(creator)
	default:
		l.Creators = creator.ForOrphan().Creators
	}
	l.Bound = l.Entity == "" && l.Creators != ""
}

// AwaitsSwitch reports whether the standing of the token's Creators applies only once the switch
// "creators" is on. That holds for an orphan of an earlier release with creators, and for the
// descendants that it got in that release.
func (l Login) AwaitsSwitch() bool { return l.Entity == "" && l.Creators != "" && !l.Bound }
