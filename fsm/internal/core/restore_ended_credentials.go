package core

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// EndedCredentialsVersion is the cluster version from which the restore of a snapshot revives no credential that the
// present state knows to have ended.
const EndedCredentialsVersion = 11

// The kinds of the credentials that stay ended, besides those in the storage of mounts.
const (
	ChangeOfToken       = "token"
	ChangeOfTokenUses   = "token_uses" // also a shortened lifetime
	ChangeOfBatchPath   = "batch_tokens_of_path"
	ChangeOfBatchFilter = "batch_tokens_of_filter"
	changeOfAlias       = "entity_alias"
)

// ChangeOfReturnedLogins is the kind of the login methods that return with the credentials of the snapshot.
const ChangeOfReturnedLogins = "credentials_of_mount"

// Fork is the last state that the histories of a snapshot and of the present state share. That is the snapshot
// itself, unless a restore has discarded it.
type Fork struct {
	Version revokedpath.Version
	// DiscardedAfter is the time of the fork if it precedes the snapshot, and otherwise 0.
	DiscardedAfter token.Instant
}

// Shares reports whether the history of the present state has had an object of the snapshot with that time of
// creation. Only then does the absence of the object prove that it has ended.
func (f Fork) Shares(created token.Instant) bool {
	return f.DiscardedAfter == 0 || created <= f.DiscardedAfter
}

// Supersedes reports whether the present entry, which may be missing, is a later state of the saved one of the snapshot.
func (f Fork) Supersedes(present, saved storage.Entry) bool {
	savedIndex, presentIndex := saved.Version, present.Version // of the log entries that wrote them
	precedesFork := f.DiscardedAfter == 0 || savedIndex <= f.Version.Index
	return precedesFork || presentIndex > savedIndex
}

// ForkWith returns the point at which the histories of m and a snapshot part, false if m knows none. The snapshot may
// come from a cluster whose state m has taken over.
func (m *Machine) ForkWith(snapshot *Machine) (Fork, bool) {
	fork := Fork{Version: snapshot.StateVersion()}
	if !m.isLaterThan(snapshot) {
		return Fork{}, false
	}
	for { // each step goes back to the state that a restore has continued, in either history
		lost, isLost := m.RevokedPaths.LostRangeOf(fork.Version)
		if !isLost {
			lost, isLost = snapshot.RevokedPaths.LostRangeOf(fork.Version)
		}
		if !isLost {
			return fork, true
		}
		if lost.FromAt == 0 || snapshot.Meta.Cluster.ClusterID != m.Meta.Cluster.ClusterID {
			return Fork{}, false
		}
		fork = Fork{Version: lost.From, DiscardedAfter: lost.FromAt}
	}
}

// isLaterThan reports whether m's cluster, or one whose state it has taken over, has saved the snapshot before.
func (m *Machine) isLaterThan(snapshot *Machine) bool {
	version := snapshot.StateVersion()
	sameTokens := snapshot.Initialized() && snapshot.Meta.Cluster.Salt == m.Meta.Cluster.Salt
	if !sameTokens || m.StateVersion().Before(version) {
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

// KeepBatchRevocations gives m, a snapshot, the revocations of paths and filters that the present state now has
// recorded since the version of their Fork.
func (m *Machine) KeepBatchRevocations(now *Machine, version revokedpath.Version, ended *RestoreChanges) {
	p := &m.RevokedPaths
	later := slices.DeleteFunc(now.RevokedPaths.All(), func(e revokedpath.Entry) bool { return !version.Before(e.Version) })
	p.keep(later, m)
	for _, e := range later {
		if !isJoin(e) && !strings.HasPrefix(e.Prefix, ownerPrefix) {
			ended.Add(ChangeOfBatchPath, RestoreEnded, e.Prefix)
		}
	}

	// The present filters cover those of the fork, except for the locks that were deleted since.
	saved := p.filters
	p.filters = now.RevokedPaths.filters
	for _, list := range ordered.All(now.RevokedPaths.filters.byHolder) {
		if h := list[0].Holder; !h.Token.IsZero() && m.Tokens.Forest.Find(h.Token) == 0 {
			p.filters.dropHolder(h)
		}
	}
	m.keepBatchLocks(saved)
	for _, r := range saved.rows() {
		isKept := func(e *RevokedFilter) bool { return e.Version == r.Version && e.Filter == r.Filter }
		if version.Before(r.Version) && !r.isLock() && !slices.ContainsFunc(p.filters.listOf(&r), isKept) {
			m.KeepRevokedFilter(&r)
		}
	}
	type revocation struct {
		version revokedpath.Version
		filter  string
	}
	listed := map[revocation]bool{} // one revocation may be in several lists
	for _, r := range now.RevokedPaths.filters.rows() {
		key := revocation{r.Version, r.nameInReport()}
		if version.Before(r.Version) && !r.isLock() && !listed[key] {
			listed[key] = true
			ended.Add(ChangeOfBatchFilter, RestoreEnded, key.filter)
		}
	}
}

// nameInReport returns the filter, or else the tokens that r ends.
func (r *RevokedFilter) nameInReport() string {
	switch {
	case r.Filter != "":
		return r.Filter
	case r.Holder.Entity != "":
		return "(all of entity " + r.Holder.Entity + ")"
	case r.Holder != (batchHolder{}):
		return "(those of one holder)"
	}
	return "(all)"
}

// EndTokensOfDeletedEntities ends the tokens of the entities of m that the present state now has deleted. A deletion
// revokes no token, so they would work again with their entity.
func (m *Machine) EndTokensOfDeletedEntities(now *Machine, fork Fork, ended *RestoreChanges) {
	deleted := map[string]bool{}
	for e := range m.Freeze().Identities().Entities {
		// An entity that still exists may have been merged with ones that the present state has never had.
		isDeleted := now.Identities().Standing(e.ID.String()) == identity.Deleted
		if !fork.Shares(e.Created) || (fork.DiscardedAfter != 0 && !isDeleted) {
			continue
		}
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

// DropFormerAlias deletes the alias of an account whose present credential may belong to a namesake. The alias stays
// only if it has the same entity, with the same rights, in the present state now.
func (m *Machine) DropFormerAlias(now *Machine, fork Fork, mt *mount.Mount, account string, ended *RestoreChanges) {
	former, ok := m.Identities().EntityByAlias(mt.Accessor, account)
	if !ok {
		return
	}
	present, hasOwner := now.Identities().EntityByAlias(mt.Accessor, account)
	if hasOwner && present.ID == former.ID && former.SameRights(&present) {
		return
	}
	for a := range former.Aliases.All {
		if a.Mount == mt.Accessor && fork.Shares(a.Created) {
			stamp := identity.Stamp{At: m.Meta.At, Epoch: m.Rules.Epoch}
			m.Entities.Store.DeleteAlias(a.ID, stamp)
			ended.Add(changeOfAlias, RestoreEnded, mt.Path+a.Name)
		}
	}
}

// instanceSettings has the prefixes of the settings whose deletion ends a secret or tokens: the clients and resources
// of sign-in and consent. Their JSON field "instance" tells each from a deleted one of the same name.
var instanceSettings = []string{"oidc/client/", "oauth2/resource/"}

// KeepEndedClients removes the instanceSettings of m that the present state now has deleted. A later one of the same
// name takes the place, unless its secret is encrypted with the keys of another cluster. Settings have no time of
// creation, so a missing one counts as deleted only if the fork is the snapshot.
func (m *Machine) KeepEndedClients(now *Machine, fork Fork, ended *RestoreChanges) {
	saved := m.settings.Table
	for _, prefix := range instanceSettings {
		for name, old := range saved.Below(prefix) {
			present, _ := now.settings.Get(prefix + name)
			if present == nil && fork.DiscardedAfter != 0 {
				continue
			}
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
