package adoption

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// A cutoff is the time until which the old server's credentials of one login method are
// revoked. It is stored like an accessor, so it outlasts its object and a restore.
func cutoffKey(kind, name string) token.Accessor {
	sum := sha256.Sum256([]byte(kind + "\x00" + name))
	return token.Accessor("@" + hex.EncodeToString(sum[:16]))
}

// cutOff follows the end of a login method at its path.
func cutOff(m *core.Machine, mt mount.Mount, _ string) {
	if mt.Auth() && namespace.Root.Owns(mt.Path) && holdsAdoption(m) {
		Of(m).put(Adoption{Accessor: cutoffKey(mt.Type, mt.Path), Deadline: m.Meta.At})
	}
}

// cutOffRemovedMounts replaces the bars that a restore to a moment removes together with their login method. A
// method without bars needs no cutoff, so its migration can start again.
func cutOffRemovedMounts(rw *restore.Part) {
	if !holdsAdoption(rw.Past) {
		return
	}
	present, restored := &rw.History.Mounts, rw.Past.Mounts.UUIDs()
	for _, mt := range ordered.All(present.Enabled) {
		if mt.Auth() && !restored[mt.UUID] &&
			hasBars(core.LayoutOf(rw.Past.Mounts.Layouts, &mt), ordered.At(present.Stores, mt.UUID)) {
			cutOff(rw.Past, mt, "")
			rw.Changes.Add("adoption_at_mount", core.RestoreRemoves, mt.Path)
		}
	}
}

func hasBars(l storage.Layout, s storage.Store) (found bool) {
	for _, o := range l.Objects {
		if o.BarsAdoption {
			s.Walk(o.Prefix, func(string, storage.Entry) bool { found = true; return false })
		}
	}
	return found
}

// MountEnded returns the last time at which a login method of that type has left the path, 0 if
// none has since the first copy.
func (a Adoptions) MountEnded(typ, path string) token.Instant {
	return ordered.At(a.deadlines, string(cutoffKey(typ, path)))
}

// NewAdoptionBar returns a command that bars the token with that hash, and ends no token of the cluster.
func NewAdoptionBar(h token.Hash) core.Command {
	return &core.RevokeToken{Target: core.Target{Accessor: hashAsAccessor(h)}}
}

// BarsAdoption reports whether c's token has died in the cluster, or a revocation covers it.
func BarsAdoption(m *core.Machine, c *AdoptToken) bool {
	return Of(m).Has(c.Token.Accessor) || revokedBeforeAdoption(m, c, &c.Token, c.issued())
}

// revokedBeforeAdoption reports whether a revocation of many tokens covers a token of the old server.
func revokedBeforeAdoption(m *core.Machine, c *AdoptToken, rec *token.Record, issued token.Instant) bool {
	a, t := Of(m), m.Tokens.Detach(rec, "", m.Meta.At)
	if issued <= a.Floor {
		return true
	}
	if !m.Meta.Supports(core.MigrationVersion) {
		return a.revocations.Revokes(t, issued)
	}
	e, revocations := revocationsFor(m, rec.Login.Entity)
	return slices.ContainsFunc(revocations, func(r core.RecentRevocation) bool {
		t.Unknown = func(c *filter.Condition) bool { return mayHaveChanged(c, rec, &e, r.At) }
		return core.RecentRevocations{r}.Revokes(t, issued)
	})
}

// mayHaveChanged reports whether a condition may have had another result for a token at an earlier
// time. e is the token's entity. A user who leaves a group must not escape its revocation.
func mayHaveChanged(c *filter.Condition, rec *token.Record, e *identity.Entity, since token.Instant) bool {
	switch c.Field {
	case filter.Locked:
		return true
	case filter.Expires:
		return rec.Renewable
	case filter.Group:
		return rec.Login.Entity != ""
	case filter.Owner:
		_, isID := identity.ParseID(c.Value)
		return !isID && c.Value != "" && e.Updated > since
	}
	return false
}
