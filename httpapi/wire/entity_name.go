package wire

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

var generatedEntityName = lazyregexp.New(`^entity_[0-9a-f]{8}[0-9a-f_.-]*$`)

// IsGeneratedEntityName reports whether a name is one that Grove or Vault gives to an entity that nobody has named.
func IsGeneratedEntityName(name string) bool { return generatedEntityName.MatchString(name) }

// AliasLabel returns METHOD:NAME, by which commands find the entity of an alias.
func AliasLabel(mountPath, name string) string {
	return strings.TrimSuffix(strings.TrimPrefix(mountPath, "auth/"), "/") + ":" + name
}

// Alias is an account or a group at a login method.
type Alias struct {
	ID, Name      string
	MountAccessor string `json:"mount_accessor"`
	MountPath     string `json:"mount_path"` // "" if the login method was disabled
	MountType     string `json:"mount_type"`
	Metadata      map[string]string
}

// Method returns the path of the login method, or its accessor if it was disabled.
func (a Alias) Method() string {
	return cmp.Or(strings.TrimSuffix(strings.TrimPrefix(a.MountPath, "auth/"), "/"), a.MountAccessor)
}

// account returns the name of the alias, or that of the role or service account for which a random ID stands.
func (a Alias) account() string {
	switch a.MountType {
	case "approle":
		return cmp.Or(a.Metadata["role_name"], a.Name)
	case "kubernetes":
		return cmp.Or(serviceAccount(a.Metadata), a.Name)
	}
	return a.Name
}

// serviceAccount returns NAMESPACE/NAME from the metadata of a Kubernetes login, and "" from any other.
func serviceAccount(meta map[string]string) string {
	if name := meta["service_account_name"]; name != "" {
		return meta["service_account_namespace"] + "/" + name
	}
	return ""
}

// EntityLabel returns the name under which all pages and tables show an entity. If nobody has named it, that
// is METHOD:NAME of its first account, preferably at an enabled login method.
func EntityLabel(name string, aliases []Alias) string {
	if len(aliases) == 0 || !IsGeneratedEntityName(name) {
		return name
	}
	first := aliases[max(0, slices.IndexFunc(aliases, func(a Alias) bool { return a.MountPath != "" }))]
	return first.Method() + ":" + first.account()
}
