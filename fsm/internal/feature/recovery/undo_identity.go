package recovery

import (
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/namespace"
)

// anyIdentity stands for the commands that can keep any entity or group away, or a part of one.
const anyIdentity = "identity"

// mayRestrictIdentity omits logins, which are too frequent. One that matters takes an account, and so conflicts
// until one of these commands frees the account again.
func mayRestrictIdentity(c core.Command) bool {
	switch c := c.(type) {
	case *entity.DeleteEntities, *entity.PruneEntities, *entity.MergeEntities, *entity.PutEntityAlias,
		*entity.DeleteEntityAlias, *entity.PutGroup, *entity.DeleteGroup, *entity.PutGroupAlias, *entity.DeleteGroupAlias,
		*entity.Offboard, *loginmfa.DestroyMFASecret, *search.RevokeByFilter:
		return true
	case *entity.PutEntity:
		return c.Change.Name != nil && !c.Change.Create
	case *RecordMiss:
		return c.Target == MissedIdentity
	}
	return false
}

// selectingConditions returns the conditions on entities and groups by which a revocation selects tokens. It has
// missed the tokens for which they held only through a deleted entity or group.
func selectingConditions(u *undoNotes, c core.Command) []*filter.Condition {
	var f *filter.Filter
	switch c := c.(type) {
	case *search.RevokeByFilter:
		f, _ = c.Dialect.Parse(c.Filter) // the history has accepted it
	case *entity.Offboard:
		f, _ = u.History.FilterDialect().Parse(entity.OwnerFilter(c.Entity))
	}
	if f == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.Conditions()), func(c *filter.Condition) bool {
		return !c.ReadsOwners() || f.Negates(c)
	})
}

// valueFor returns the key or the ID that a condition stands for beside the entity or group with a key.
func valueFor(c *filter.Condition, key string) string {
	if c.NamesLocalOwner() {
		return namespace.Of(key).Key(c.Value)
	}
	return c.Value
}

// endsIdentity is the verdict on an entity or a group that the current command would have ended.
func (u *undoNotes) endsIdentity() verdict {
	return verdict{restore.AwayEnded, "A later request would have ended it too." + u.adviceToUndoStep()}
}

func (u *undoNotes) adviceToUndoStep() string {
	if u.Step.Request == "" {
		return ""
	}
	return " To take back both requests, run: grove undo " + u.Step.Request + "; grove undo " + u.Config.Before
}

var (
	needsUpgrade = verdict{restore.AwayRefused, "Finish the upgrade of all servers, and undo again."}
	listWritten  = verdict{restore.AwayEnded, "A later request has replaced the members of that group, or deleted it."}
)

// The kinds of things in the report.
const (
	kindEntity     = "entity"
	kindAccess     = "access" // of an entity that returns disabled, or a group that returns without policies
	kindGroup      = "group"
	kindMembership = "membership"
)

func membershipName(member, group string) string { return member + " in " + group }
