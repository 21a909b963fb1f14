package wire

import (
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
