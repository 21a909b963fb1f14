// Package token holds the identity types of a token and its Record, which all layers share.
//
// Contract: only the HTTP layer sees the secret ID; all lower layers identify a token by its Hash.
// IDs, hashes and accessors are distinct types, so that swapping them does not compile. The package
// has no state and is safe for concurrent use.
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
