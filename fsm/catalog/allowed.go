package catalog

import (
	"fmt"
	"slices"
)

// AllowedName returns the entry with which a namespace's allowance names all versions of a plugin.
func AllowedName(typ Type, name string) string { return string(typ) + "/" + name }

// Only returns the catalog of a namespace, which hides all plugins but those with these AllowedNames. So a
// namespace can neither select nor go on running any other, and does not learn which ones exist.
func (t Table) Only(names []string) Table {
	t.only = &names
	return t
}

func (t Table) hides(typ Type, name string) bool {
	return t.only != nil && !slices.Contains(*t.only, AllowedName(typ, name))
}

// notAllowedError starts with the text that Vault has for an unknown type of mount.
func notAllowedError(typ Type, name string) error {
	return fmt.Errorf("plugin not found in the catalog: %.130s: no %s plugin of that name is allowed in this "+
		"namespace: use a built-in type, or ask an administrator of the root namespace for "+
		"`grove namespace allow -plugin`", name, typ)
}
