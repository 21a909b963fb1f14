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
func (m *Machine) IsSiteRoot(t *token.Record) bool {
	u := &m.maintenance
	unshared := !u.keyHistory.SharesTokens && (u.archive.OtherTokens || u.lastRestore.StoreEpoch == 0)
	return t.HasPolicy(policy.Root) &&
		(t.Path == EmergencyRootPath || u.archive.Role.Follows() && (unshared || t.Created > u.archive.RoleSince))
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

// RootTokens returns the live tokens with the policy root. It visits all tokens.
func (f *Frozen) RootTokens(now token.Instant) (roots []token.Record) {
	for t := range f.TokensWithLogin(now, func(token.Login) bool { return true }) {
		if t.HasPolicy(policy.Root) {
			roots = append(roots, t)
		}
	}
	return roots
}
