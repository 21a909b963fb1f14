// Package ldapaccount finds the entities that one account of an LDAP directory has at one login method.
// An account gets a second one if its alias changes: with userattr, with that attribute's value, or
// with the typed name under username_as_alias.
//
// Contract: it compares only what logins have stored in their aliases, and asks no directory.
package ldapaccount

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
)

// The keys that an LDAP login stores in the metadata of its alias. Releases before 0.9.0 stored no DN.
const (
	DNKey        = "dn"
	loginNameKey = "name"
)

// DisabledWithDN returns a disabled entity whose alias at a mount has the DN. It reads all entities.
func DisabledWithDN(all *identity.Frozen, mount, dn string) (identity.Entity, bool) {
	for e := range all.Entities {
		if !e.Disabled {
			continue
		}
		if a, ok := e.Aliases.On(mount); ok && hasMetadata(&a, DNKey, dn) {
			return e, true
		}
	}
	return identity.Entity{}, false
}

// Others returns the enabled entities whose alias has the DN or the login name of a, apart from the
// entity of a itself. They are sorted by their IDs.
func Others(all *identity.Frozen, a *identity.Alias) (others []identity.Entity) {
	dn, _ := a.Metadata.Get(DNKey)
	name, _ := a.Metadata.Get(loginNameKey)
	for e := range all.Entities {
		b, ok := e.Aliases.On(a.Mount)
		if !ok || b.ID == a.ID || e.Disabled {
			continue
		}
		if hasMetadata(&b, DNKey, dn) || hasMetadata(&b, loginNameKey, name) {
			others = append(others, e)
		}
	}
	slices.SortFunc(others, func(x, y identity.Entity) int { return x.ID.Compare(y.ID) })
	return others
}

func hasMetadata(a *identity.Alias, key, value string) bool {
	stored, _ := a.Metadata.Get(key)
	return value != "" && strings.EqualFold(stored, value)
}
