package core

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/storage"
)

// EndedCredentialsVersion is the cluster version from which the restore of a snapshot revives no credential that the
// present state knows to have ended.
const EndedCredentialsVersion = 11

// The kinds of the credentials that stay ended, besides those in the storage of mounts.
const (
	ChangeOfToken       = "token"
	ChangeOfTokenUses   = "token_uses" // also a shortened lifetime
	changeOfBatchPath   = "batch_tokens_of_path"
	ChangeOfBatchFilter = "batch_tokens_of_filter"
)

// DescendsFrom reports whether the snapshot is an earlier state of m's own history. It may come from a cluster whose
// state m has taken over. A snapshot with writes that a restore has discarded since is not.
func (m *Machine) DescendsFrom(snapshot *Machine) bool {
	version := snapshot.StateVersion()
	sameTokens := snapshot.Initialized() && snapshot.Meta.Cluster.Salt == m.Meta.Cluster.Salt
	if !sameTokens || m.StateVersion().Before(version) || m.RevokedPaths.IsLost(version) {
		return false
	}
	saver := snapshot.BatchIssuers()[0]
	if saver.Cluster == "" { // before batchIssuerVersion
		return snapshot.Meta.Cluster.ClusterID == m.Meta.Cluster.ClusterID
	}
	return slices.ContainsFunc(m.BatchIssuers(), func(i BatchIssuer) bool {
		precedesTakeover := i.Replaced == 0 || !i.Last.Before(version)
		return i.Cluster == saver.Cluster && i.FirstEpoch == saver.FirstEpoch && precedesTakeover
	})
}

// KeepBatchRevocations gives m, a snapshot of that version, the revocations of paths and filters that the present
// state now has recorded since.
func (m *Machine) KeepBatchRevocations(now *Machine, version revokedpath.Version, ended *RestoreChanges) {
	p := &m.RevokedPaths
	later := slices.DeleteFunc(now.RevokedPaths.All(), func(e revokedpath.Entry) bool { return !version.Before(e.Version) })
	p.keep(later, m)
	for _, e := range later {
		if !isJoin(e) && !strings.HasPrefix(e.Prefix, ownerPrefix) {
			ended.Add(changeOfBatchPath, RestoreEnded, e.Prefix)
		}
	}

	// The present lists end all that those of the snapshot end. They lack only the locks that were deleted.
	saved := p.filters
	p.filters = now.RevokedPaths.filters
	for _, list := range ordered.All(now.RevokedPaths.filters.byHolder) {
		if h := list[0].Holder; !h.Token.IsZero() && m.Tokens.Forest.Find(h.Token) == 0 {
			p.filters.dropHolder(h)
		}
	}
	m.keepBatchLocks(saved)
	type revocation struct {
		version revokedpath.Version
		filter  string
	}
	listed := map[revocation]bool{} // one revocation may be in several lists
	for _, r := range now.RevokedPaths.filters.rows() {
		if key := (revocation{r.Version, r.Filter}); version.Before(r.Version) && !r.isLock() && !listed[key] {
			listed[key] = true
			ended.Add(ChangeOfBatchFilter, RestoreEnded, r.Filter)
		}
	}
}

// EndTokensOfDeletedEntities ends the tokens of the entities of m that the present state now has deleted. A deletion
// revokes no token, so they would work again with their entity.
func (m *Machine) EndTokensOfDeletedEntities(now *Machine, ended *RestoreChanges) {
	deleted := map[string]bool{}
	for e := range m.Freeze().Identities().Entities {
		for _, id := range append(e.Merged.Strings(), e.ID.String()) {
			if now.Identities().Standing(id) != identity.Deleted {
				continue
			}
			deleted[id] = true
			m.RevokedPaths.filters.add(&RevokedFilter{
				Version: now.StateVersion(), At: m.Meta.At, Holder: batchHolder{Entity: id}, Home: namespace.Of(e.Name),
			})
		}
	}
	if len(deleted) == 0 {
		return
	}
	m.Tokens.revokeOwnedBy(deleted, func(t forest.Token) {
		ended.Add(ChangeOfToken, RestoreEnded, string(new(t.Copy()).Accessor()))
	})
}

// instanceSettings has the prefixes of the settings whose deletion ends a secret or tokens: the clients and resources
// of sign-in and consent. Their JSON field "instance" tells each from a deleted one of the same name.
var instanceSettings = []string{"oidc/client/", "oauth2/resource/"}

// KeepEndedClients removes the instanceSettings of m that the present state now has deleted. A later one of the same
// name takes the place, unless its secret is encrypted with the keys of another cluster.
func (m *Machine) KeepEndedClients(now *Machine, ended *RestoreChanges) {
	saved := m.settings.Table
	for _, prefix := range instanceSettings {
		for name, old := range saved.Below(prefix) {
			present, _ := now.settings.Get(prefix + name)
			if present != nil && storage.Field[string](present, "instance") == storage.Field[string](old, "instance") {
				continue
			}
			ended.Add("setting", RestoreEnded, prefix+name)
			m.settings.Table, _ = m.settings.With(setting.Entry{Key: prefix + name}) // a deletion cannot fail
			if present != nil && m.Meta.Cluster.ClusterID == now.Meta.Cluster.ClusterID {
				_ = m.settings.put(&now.Meta, setting.Entry{Key: prefix + name, Value: present}) // a full table leaves it out
			}
		}
	}
}
