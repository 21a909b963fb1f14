package fsm

import (
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// EmergencyRootPath is the source path of a root token that generate-root makes while a cluster writes its archive but
// does not serve. The archive may get such a token, and a successor could then revoke it without effect on this
// cluster. It therefore survives no restore, and no promotion that replaces the state.
const EmergencyRootPath = "sys/generate-root/emergency"

// IsSiteRoot reports whether t is a root token that works at no other site, so that none can have revoked it.
func (m *Machine) IsSiteRoot(t *token.Record) bool {
	u := &m.maintenance
	unshared := !u.keyHistory.SharesTokens && !u.keyHistory.Exported && u.lastRestore.StoreEpoch == 0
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

// RecordExport records that a snapshot with the cluster's root tokens is about to leave it. Another
// cluster can then get those tokens and revoke them, so they are no site roots any more.
type RecordExport struct{}

func (*RecordExport) Kind() Kind { return KindRecordExport }

func (*RecordExport) needs() requirement {
	return requirement{ArchiveVersion, refusal.ArchiveUnsupported}
}

func (*RecordExport) apply(m *Machine, _ *applyContext) Result {
	m.maintenance.keyHistory.Exported = true
	return Result{}
}

// CommandAfterExport returns the command that must be applied before a snapshot of f leaves the
// cluster. The snapshot of a standby needs no record, because of endSiteRoots.
func (f *Frozen) CommandAfterExport() Command {
	u := frozenOf[frozenMaintenance](f)
	if u.keyHistory.Exported || u.archive.Role.Follows() || f.Header().Version < ArchiveVersion {
		return &Tick{}
	}
	return &RecordExport{}
}

// assumeEarlierExports follows an upgrade to ArchiveVersion, before which no export was recorded.
func (m *Machine) assumeEarlierExports(version uint32) {
	if !m.isNew() && !m.meta.supports(ArchiveVersion) && version >= ArchiveVersion {
		m.maintenance.keyHistory.Exported = true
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
