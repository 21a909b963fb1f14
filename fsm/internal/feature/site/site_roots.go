package site

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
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
func IsSiteRoot(m *core.Machine, t *token.Record) bool {
	c := &Of(m).archive
	return t.HasPolicy(policy.Root) && (t.Path == EmergencyRootPath || c.Role.Follows() && t.Created > c.RoleSince)
}

// RevocableAtSite reports whether t is a root token that this site must revoke itself, because its primary lacks it.
func RevocableAtSite(m *core.Machine, t *token.Record) bool {
	return IsSiteRoot(m, t) || t.HasPolicy(policy.Root) && Of(m).archive.OtherTokens
}

// revokesSiteRoot reports whether c concerns only this site.
func revokesSiteRoot(m *core.Machine, c *core.RevokeToken) bool {
	t, alive := m.Tokens.LiveRecord(m.Tokens.FindStored(c.Target), m.Meta.At)
	return alive && RevocableAtSite(m, &t)
}

// siteRoots returns the tokens that a standby trusts without asking. They end when it leaves its
// role, and in each restore of its snapshot. No state that serves has them, so none can revoke
// them without effect on the standby, even if that starts again from older disks.
func siteRoots(m *core.Machine) (refs []forest.Ref) {
	if !Of(m).archive.Role.Follows() {
		return nil
	}
	f, isRoot := m.Tokens.Forest, func(name string) bool { return name == policy.Root }
	f.WalkAlive(m.Meta.At, func(ref forest.Ref) bool {
		if f.Token(ref).AnyPolicy(isRoot) && IsSiteRoot(m, new(f.Record(ref))) {
			refs = append(refs, ref)
		}
		return true
	})
	return refs
}

// endSiteRoots revokes the root tokens of a restored state that have belonged to its site.
func endSiteRoots(m *core.Machine) {
	for _, ref := range siteRoots(m) {
		m.Tokens.Forest.Revoke(ref)
	}
	m.Tokens.Forest.RevokeBelow(EmergencyRootPath)
}

// RootTokens returns the live tokens with the policy root. It visits all tokens.
func RootTokens(f *core.Frozen, now token.Instant) (roots []token.Record) {
	for t := range f.TokensWithLogin(now, func(token.Login) bool { return true }) {
		if t.HasPolicy(policy.Root) {
			roots = append(roots, t)
		}
	}
	return roots
}
