package loginmfa

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// WithholdGroups takes from e the groups that grant nothing to a token with that proof, and reports
// whether there were any. It does not change the state. The token stays a member of those groups for
// locks and denies.
func WithholdGroups(m *core.Machine, in namespace.ID, e *identity.Entity, packed token.PackedProof) bool {
	if !e.HasGroups() || packed == "" && !m.Enforces(core.SwitchLoginProof) {
		return false
	}
	proof := packed.Unpack()
	unreported := m.Entities.Store.WithholdUnreported(e, &proof) ||
		packed == "" && m.Entities.Store.WithholdGained(e)
	var buffer [8][]string
	guarded := Of(m).In(in).appendGuardedGroups(buffer[:0], proof.Methods)
	return len(guarded) > 0 && m.Entities.Store.WithholdGuarded(e, func(id identity.ID) bool {
		return slices.ContainsFunc(guarded, func(sorted []string) bool { return containsID(sorted, id) })
	}) || unreported
}

// UnprovenGroups returns the names of the groups of an entity that grant nothing to a token without a
// proof while SwitchLoginProof is on.
func UnprovenGroups(m *core.Machine, entity string) []string {
	store := m.Entities.Store
	e, _ := store.OfToken(entity)
	all := store.Groups(&e)
	store.WithholdGained(&e)
	WithholdGroups(m, namespace.Of(e.Name), &e, token.EmptyProof)
	granting := map[identity.ID]bool{}
	for _, g := range store.Groups(&e) {
		granting[g.ID] = true
	}
	return core.GroupNames(slices.DeleteFunc(all, func(g *identity.Group) bool { return granting[g.ID] }))
}

// ProvenOwner is Owner with only the groups that grant to a token; see WithholdGroups.
func ProvenOwner(m *core.Machine, l token.Login) core.Owner {
	e, stored := m.Identities().OfToken(l.Entity)
	if !stored {
		return core.Owner{ID: l.Entity}
	}
	WithholdGroups(m, namespace.Of(e.Name), &e, l.Proof)
	return m.OwnerOf(&e)
}

// appendGuardedGroups appends the groups of each enforcement that none of the methods satisfies.
func (t MFA) appendGuardedGroups(lists [][]string, methods token.Texts) [][]string {
	t.Enforcements(func(_ string, e mfa.Enforcement) bool {
		if len(e.Groups) > 0 && !e.SatisfiedBy(methods) {
			lists = append(lists, e.Groups)
		}
		return true
	})
	return lists
}

// containsID searches the sorted texts of IDs without formatting id.
func containsID(sorted []string, id identity.ID) bool {
	_, found := slices.BinarySearchFunc(sorted, id, func(text string, want identity.ID) int {
		one, _ := identity.ParseID(text)
		return one.Compare(want)
	})
	return found
}
