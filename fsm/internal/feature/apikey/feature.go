// Package apikey rotates and imports API keys. The core has the table of rotations, because every
// request consults it.
//
// # Decisions
//
// A rotation gives the same token a new key (core/api_key_rotations.go). A second token could
// double the limits of the first, or escape a lock or a revocation.
//
// A key that has rotated itself contains its masked lineage, so all earlier keys can still be
// reported, in constant memory (token/api_key_lineage.go). With a list of earlier keys, a thief
// could flush the list by rotating.
package apikey

import "github.com/tokengrove/grove/fsm/internal/core"

// The kinds of the commands; see core.Kind.
const (
	KindRotateToken core.Kind = 340
	KindImportKeys  core.Kind = 351
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(RotateToken), new(ImportKeys)},
	Areas:    func() []core.Area { return []core.Area{new(importedKeys)} },
}
