package ownerapi

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/internal/ldapaccount"
	"github.com/tokengrove/grove/httpapi/request"
)

// findOtherEntities returns the IDs under which the accounts of an offboarded entity keep their access,
// and warns of each. The offboarding spares them, because a directory may have given a name to somebody else.
func findOtherEntities(rq *request.Context) (ids []string, _ error) {
	var e identity.Entity
	rq.Scope().View(func(v fsm.ScopeView) { e, _ = v.Identities().OfToken(rq.Fields.Text("id")) })
	for a := range e.Aliases.All {
		var mt mount.Mount
		rq.Scope().View(func(v fsm.ScopeView) { mt, _ = v.MountTable().ByAccessor(a.Mount) })
		if mt.Type != "ldap" && mt.Type != "github" {
			continue
		}
		state, err := rq.Scope().Freeze()
		if err != nil {
			return nil, err
		}
		ids = append(ids, findEarlierOwners(rq, state, &mt, &a)...)
		if mt.Type == "ldap" {
			others, err := findSecondAliases(rq, state, &mt, &a)
			if err != nil {
				return nil, err
			}
			ids = append(ids, others...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// findEarlierOwners returns the owners of tokens from before fsm.IdentityVersion that belong to the
// account of a, but not to its entity. Their ID is derived from the directory's spelling of the name, and
// an operator may have created the alias with another one.
func findEarlierOwners(rq *request.Context, state fsm.FrozenScope, mt *mount.Mount, a *identity.Alias) (ids []string) {
	var derives bool
	rq.Scope().View(func(v fsm.ScopeView) { derives = v.Identities().DerivesIDs(a.Mount) })
	if !derives {
		return nil
	}
	for _, owner := range state.OwnersOfUser(mt.UUID, a.Name, rq.State.Now) {
		var unclaimed bool
		rq.Scope().View(func(v fsm.ScopeView) {
			_, stored := v.Identities().OfToken(owner)
			unclaimed = !stored && v.Identities().Standing(owner) == identity.Active
		})
		if unclaimed {
			ids = append(ids, owner)
			rq.Warn("the user %q of %s has tokens from before the upgrade that belong to another ID and keep working: "+
				"end them with `grove identity offboard %s`", a.Name, mt.Path, owner)
		}
	}
	return ids
}

// findSecondAliases returns the other entities of an LDAP account. If the request does not disable, only
// those with service tokens count: otherwise two entities would name each other for ever.
func findSecondAliases(
	rq *request.Context, state fsm.FrozenScope, mt *mount.Mount, a *identity.Alias,
) (ids []string, _ error) {
	for _, other := range ldapaccount.Others(state.Identities(), a) {
		flag, keepsAccess := " -disable", true
		if !rq.Fields.Boolean("disable") {
			owned, err := filter.Parse(fsm.OwnerFilter(other.ID))
			if err != nil {
				return nil, err
			}
			held, err := state.Search(rq.State.Now).Holdings(owned, 1)
			if err != nil {
				return nil, err
			}
			flag, keepsAccess = "", held.Trees.Tokens > 0
		}
		if keepsAccess {
			ids = append(ids, other.ID.String())
		}
		alias, _ := other.Aliases.On(a.Mount)
		rq.Warn("the user %q of %s has also logged in as %q, whose entity is not affected: "+
			"see `grove identity offboard %s%s`", a.Name, mt.Path, alias.Name, other.ID, flag)
	}
	return ids, nil
}
