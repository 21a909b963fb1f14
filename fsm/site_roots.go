package fsm

import (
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

// endSiteRoots revokes the tokens that a standby trusts without asking, before its snapshot fills another cluster.
// That cluster could otherwise revoke them without effect on the standby.
func (m *Machine) endSiteRoots() {
	if !m.maintenance.archive.Role.Follows() {
		return
	}
	for _, t := range m.Freeze().RootTokens(m.meta.at) {
		if m.IsSiteRoot(&t) {
			m.tokens.forest.Revoke(m.tokens.forest.Find(t.Hash))
		}
	}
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
