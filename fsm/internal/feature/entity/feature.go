// Package entity has the commands that change entities and groups, logins included. The core has their
// store, because every request consults it.
//
// # Decisions
//
// EntityLogin verifies the expected policies, and writes the entity, its groups, the token and the
// wrapping in one log entry. A failed login therefore leaves no entity.
package entity

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/refusal"
)

// The kinds of the commands; see core.Kind.
const (
	KindPutEntity         core.Kind = 230
	KindDeleteEntities    core.Kind = 231
	KindMergeEntities     core.Kind = 232
	KindPutEntityAlias    core.Kind = 233
	KindDeleteEntityAlias core.Kind = 234
	KindPutGroup          core.Kind = 235
	KindDeleteGroup       core.Kind = 236
	KindPutGroupAlias     core.Kind = 237
	KindDeleteGroupAlias  core.Kind = 238
	KindEntityLogin       core.Kind = 239
	KindClaimEntity       core.Kind = 240
	KindEntityRenewal     core.Kind = 241
	KindOffboard          core.Kind = 255
	KindPruneEntities     core.Kind = 256
	KindImportLogin       core.Kind = 293
	KindReturnEntities    core.Kind = 515
	KindReturnGroup       core.Kind = 516
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{
		new(PutEntity), new(DeleteEntities), new(MergeEntities), new(PutEntityAlias),
		new(DeleteEntityAlias), new(PutGroup), new(DeleteGroup), new(PutGroupAlias), new(DeleteGroupAlias),
		new(EntityLogin), new(ClaimEntity), new(EntityRenewal), new(Offboard), new(PruneEntities),
		new(ImportLogin), new(ReturnEntities), new(ReturnGroup),
	},
	AddHooks: func(h *core.Hooks) {
		h.DeathsApplied = append(h.DeathsApplied, restore.With((*rewind).keepDisabled))
		h.ClearNamespace = append(h.ClearNamespace, clearNamespace)
	},
}

var needsIdentity = core.Since(core.IdentityVersion, refusal.IdentityUnsupported)

// GroupCASVersion is the cluster version from which PutGroup may have IfVersion.
const GroupCASVersion = 8

var needsGroupCAS = core.Since(GroupCASVersion, refusal.GroupCASUnsupported)
