package recovery

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
)

// ReturnGroups gives external groups their aliases at a staged mount back, and their members. It precedes
// ReturnMount, so that no login or token escapes the deny rules and the MFA of a group.
type ReturnGroups struct {
	Caller  core.Caller                 `cbor:"1,keyasint"`
	Mount   string                      `cbor:"2,keyasint"` // UUID
	Stage   Digest                      `cbor:"3,keyasint"`
	First   bool                        `cbor:"4,keyasint,omitempty"` // removes the aliases of an earlier attempt
	Aliases []identity.GroupAliasChange `cbor:"5,keyasint,omitempty"`
	Members []identity.Membership       `cbor:"6,keyasint,omitempty"`
}

func (*ReturnGroups) Kind() core.Kind                      { return KindReturnGroups }
func (*ReturnGroups) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *ReturnGroups) Sender() core.Caller                { return c.Caller }
func (*ReturnGroups) Traits() core.Traits                  { return core.Traits{Uncharged: true} }
func (*ReturnGroups) Needs() core.Requirement              { return needsUndo }
func (*ReturnGroups) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }

func (c *ReturnGroups) Conflicts(m *core.Machine) bool {
	return !stagesOf(m).has(c.Mount, c.Stage) || isEnabled(m, c.Mount) ||
		slices.ContainsFunc(c.Aliases, func(a identity.GroupAliasChange) bool { return !m.Identities().CanReturn(&a) })
}

func (c *ReturnGroups) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if c.First {
		removeGroupAliases(m, stagesOf(m).at(c.Mount).Accessor)
	}
	return m.Entities.Write(func(stamp identity.Stamp) error {
		for i := range c.Aliases {
			_ = m.Identities().PutGroupAlias(&c.Aliases[i], stamp) // ReturnMount counts the aliases
		}
		for _, member := range c.Members {
			m.Identities().Rejoin(member, stamp)
		}
		return nil
	})
}

func removeGroupAliases(m *core.Machine, accessor string) {
	if len(m.Identities().GroupsOfMount(accessor)) > 0 {
		m.Identities().RemoveMount(accessor, m.Entities.NextStamp())
		m.Entities.BeginEpoch(true)
	}
}
