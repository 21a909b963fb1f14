package entity

import (
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// MinUnusedTime is the least age of the last login at which an entity may be pruned. A younger one
// could hide a login; see identity.LoginResolution.
const MinUnusedTime = 2 * identity.LoginResolution

// PruneEntities deletes those of IDs that are still Prunable. The proposer has found that they own
// no token, and they can get one only by a login, which Apply notices.
type PruneEntities struct {
	Caller core.Caller   `cbor:"1,keyasint"`
	IDs    []identity.ID `cbor:"2,keyasint,omitempty"` // at most identity.MaxBatch
	Before token.Instant `cbor:"3,keyasint"`
	// More marks all commands of a request but the last one, which alone is charged.
	More bool `cbor:"4,keyasint,omitempty"`
	// Pruned is the Count of the request's previous command. The result adds to it, so that the
	// stored result of the last command is the answer to a retry.
	Pruned uint64 `cbor:"5,keyasint,omitempty"`
}

func (*PruneEntities) Kind() core.Kind                      { return KindPruneEntities }
func (*PruneEntities) Scoped()                              {}
func (*PruneEntities) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *PruneEntities) Sender() core.Caller                { return c.Caller }
func (c *PruneEntities) Traits() core.Traits {
	return core.Traits{Uncharged: c.More, RelievesBudget: true}
}
func (*PruneEntities) Needs() core.Requirement { return needsIdentity }

func (c *PruneEntities) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	pruned := c.Pruned
	r := m.Entities.Write(func(identity.Stamp) error {
		if len(c.IDs) > identity.MaxBatch {
			return refusal.New(refusal.TooManyEntityDeletions, identity.MaxBatch)
		}
		var stored []identity.ID
		for _, id := range c.IDs {
			if e, ok := x.Identities(m).Entity(id); ok && m.Namespaces.Reach().Owns(e.Name) {
				stored = append(stored, e.ID)
			}
		}
		for _, id := range Prunable(m, stored, c.Before) {
			if deleteEntity(m, x, id) {
				pruned++
			}
		}
		return nil
	})
	r.Count = pruned
	return r
}

// Prunable returns those of ids that are implicit and have had no login since before. It omits the
// entities that a lock names or a second factor protects, because their users would return with a
// new ID that is free of both.
func Prunable(m *core.Machine, ids []identity.ID, before token.Instant) []identity.ID {
	locked, localNames := map[identity.ID]bool{}, []string(nil)
	for _, l := range m.Tokens.FilterLocks {
		for _, c := range l.Selector.Filter.Conditions() {
			if c.Field == filter.Owner || c.Field == filter.Issuer || c.Field == filter.Entity {
				e, _ := m.Identities().Find(c.Value)
				if locked[e.ID] = true; c.NamesLocalOwner() {
					localNames = append(localNames, c.Value)
				}
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id identity.ID) bool {
		e, _ := m.Identities().Entity(id)
		isNamed := func(name string) bool { return identity.SameName(name, namespace.NameOf(e.Name)) }
		return !e.Idle(before) || locked[id] || slices.ContainsFunc(localNames, isNamed) || loginmfa.Of(m).Protects(&e)
	})
}

// UnusedEntities returns the candidates for Prunable that own no live service token, in the order
// of their last logins. If mount is set, they have an alias at the mount with that accessor.
func UnusedEntities(f *core.Frozen, in namespace.ID, before, now token.Instant, mount string) []identity.ID {
	return f.Identities().In(in).IdleEntities(before, mount, func(yield func(token.Login) bool) {
		f.Forest().LiveView(max(f.Header().At, now)).Logins(yield)
	})
}
