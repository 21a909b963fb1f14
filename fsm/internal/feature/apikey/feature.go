// Package apikey rotates and imports API keys. The core has the table of rotations, because every
// request consults it.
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
