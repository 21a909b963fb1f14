package wire

import "github.com/tokengrove/grove/internal/lazyregexp"

var generatedEntityName = lazyregexp.New(`^entity_[0-9a-f]{8}[0-9a-f_.-]*$`)

// IsGeneratedEntityName reports whether a name is one that Grove or Vault gives to an entity that nobody has named.
func IsGeneratedEntityName(name string) bool { return generatedEntityName.MatchString(name) }
