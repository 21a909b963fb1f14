package fsm

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// EmergencyRootPath is the source path of a root token that generate-root makes while a cluster writes its archive but
// does not serve. The archive may get such a token, and a successor could then revoke it without effect on this
// cluster. It therefore survives no restore, and no promotion that replaces the state.
const EmergencyRootPath = "sys/generate-root/emergency"

// IsSiteRoot reports whether t is a root token that works at no other site, so that none can have revoked it.
// A token from before the standby began to follow is none. A snapshot may have brought it to the primary, and
// a cluster cannot know all its snapshots, because it may have started from disks that are older.
func (m *Machine) IsSiteRoot(t *token.Record) bool {
	c := &m.maintenance.archive
	return t.HasPolicy(policy.Root) && (t.Path == EmergencyRootPath || c.Role.Follows() && t.Created > c.RoleSince)
}

// RevocableAtSite reports whether t is a root token that this site must revoke itself, because its primary lacks it.
func (m *Machine) RevocableAtSite(t *token.Record) bool {
	return m.IsSiteRoot(t) || t.HasPolicy(policy.Root) && m.maintenance.archive.OtherTokens
}

// revokesSiteRoot reports whether c concerns only this site.
func (m *Machine) revokesSiteRoot(c *RevokeToken) bool {
	t, alive := m.tokens.liveRecord(m.tokens.findStored(c.Target), m.meta.at)
	return alive && m.RevocableAtSite(&t)
}

// siteRoots returns the tokens that a standby trusts without asking. They end when it leaves its
// role, and in each restore of its snapshot. No state that serves has them, so none can revoke
// them without effect on the standby, even if that starts again from older disks.
func (m *Machine) siteRoots() (refs []forest.Ref) {
	if !m.maintenance.archive.Role.Follows() {
		return nil
	}
	f, isRoot := m.tokens.forest, func(name string) bool { return name == policy.Root }
	f.WalkAlive(m.meta.at, func(ref forest.Ref) bool {
		if f.Token(ref).AnyPolicy(isRoot) && m.IsSiteRoot(new(f.Record(ref))) {
			refs = append(refs, ref)
		}
		return true
	})
	return refs
}

// RootTokens returns the live tokens with the policy root. It visits all tokens.
func (f *Frozen) RootTokens(now token.Instant) (roots []token.Record) {
	for t := range f.TokensWithLogin(now, func(token.Login) bool { return true }) {
		if t.HasPolicy(policy.Root) {
			roots = append(roots, t)
		}
	}
	return roots
}
