package recovery

import (
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
)

// RecordMiss logs an authorized destructive request that was refused because its target is missing. It
// changes nothing. Its client takes the target for ended, so no undo may bring that back.
type RecordMiss struct {
	Target   MissTarget `cbor:"1,keyasint"`
	Path     string     `cbor:"2,keyasint,omitempty"`
	Accessor string     `cbor:"3,keyasint,omitempty"`
	Seen     uint64     `cbor:"4,keyasint"` // the index of the state that lacked the target
}

// MissTarget tells what a RecordMiss names. The numbers are on disk: never reuse one.
type MissTarget uint8

// The targets of a RecordMiss.
const (
	MissedPath        MissTarget = 1 // of the request, with the Accessor of a secret ID if it has one
	MissedSecrets     MissTarget = 2 // Path is a secret or a folder, with its mount
	MissedKeys        MissTarget = 3 // all keys of the token with the Accessor
	MissedPreviousKey MissTarget = 4 // of that token
	// MissedIdentity is a change of entities or groups. Path has their IDs with spaces between them, a name, or the
	// name of an alias at the login method with the Accessor. Since core.IdentityUndoVersion.
	MissedIdentity MissTarget = 5
)

func (*RecordMiss) Kind() core.Kind                      { return KindRecordMiss }
func (*RecordMiss) Scoped()                              {}
func (*RecordMiss) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (*RecordMiss) Needs() core.Requirement              { return needsUndo }

func (*RecordMiss) Apply(*core.Machine, *core.ApplyContext) core.Result { return core.Result{} }

// Qualify leaves IDs and the names of aliases alone. Only the root namespace has API keys.
func (c *RecordMiss) Qualify(id namespace.ID) bool {
	switch first, _, _ := strings.Cut(c.Path, " "); c.Target {
	case MissedKeys, MissedPreviousKey:
		return id == namespace.Root
	case MissedIdentity:
		if _, isID := identity.ParseID(first); isID || c.Accessor != "" {
			return true
		}
	}
	return id.Qualify(&c.Path)
}

// missName is the same for a mount and for all paths in it, even while the mount is disabled.
func missName(path string) string {
	home, name := namespace.Split(path)
	first, _, _ := strings.Cut(strings.TrimPrefix(name, "auth/"), "/")
	return "miss " + home.Key(first)
}
