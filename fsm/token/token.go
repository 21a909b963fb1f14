// Package token holds the identity types of a token and its Record, which all layers share.
//
// Contract: only the HTTP layer sees the secret ID; all lower layers identify a token by its Hash.
// IDs, hashes and accessors are distinct types, so that swapping them does not compile. The package
// has no state and is safe for concurrent use.
//
// # Decisions
//
// The limits that a token inherits are one interned text (Limits). Equal children share that text,
// and it is the key of the compiled ACL. Intersecting the rules at the creation of a token would
// miss later changes of policies.
//
// A credential carries its origin as a bounded value (Trail). A shared table of ended creators
// would need reference counts, which batch tokens cannot keep.
//
// A long origin drops its repetitions and then its middle, and doubtful matches are listed as
// undecided. The alternatives are worse: a Bloom filter would revoke unrelated credentials, and a
// limit on the length would stop services that rotate their keys for years.
//
// Orphans and the tokens of roles store the holder for which rate limits count them (Account),
// because their creator may be gone. Children find that holder by a cached walk, which saves
// memory.
package token

import "fmt"

// Type is the type of a token. The numbers are on disk: never reuse one.
type Type uint8

const (
	// Service tokens are stored, renewable and can have children.
	Service Type = 1
	// Batch tokens are not stored: the ID contains their encrypted properties.
	Batch Type = 2
)

// String returns the name that the API shows.
func (t Type) String() string {
	switch t {
	case Service:
		return "service"
	case Batch:
		return "batch"
	}
	return fmt.Sprintf("type-%d", uint8(t))
}
