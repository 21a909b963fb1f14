package view

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/journal"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/feature/undo"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Cluster reads the state that operates the cluster. It also has the methods of the root scope.
type Cluster struct{ root }

type root = Scope

// Of returns the view of m.
func Of(m *core.Machine) Cluster { return Cluster{scopeOf(m, namespace.All)} }

// Root returns the view of the root scope.
func (v Cluster) Root() Scope { return v.In(namespace.Root) }

// Memory returns the memory budget and its usage in constant time.
func (v Cluster) Memory() core.MemoryStatus { return v.m.Memory() }

// MemoryByArea returns the parts of the used memory by the name of their area.
func (v Cluster) MemoryByArea() map[string]int64 { return v.m.MemoryByArea() }

// FreesMemorySoon reports whether dead tokens or leases still count against the budget.
func (v Cluster) FreesMemorySoon() bool { return leases.FreesMemorySoon(v.m) }

// BatchIssuers is Scope.BatchIssuers without the copy, because each request with a batch token reads them.
func (v Cluster) BatchIssuers() []core.BatchIssuer { return v.m.BatchIssuers() }

// Keyring returns the sealed data keys, never nil.
func (v Cluster) Keyring() *keyring.Ring { return v.m.Keyring() }

// OpeningKeys returns the keys that open the state, and those that must not.
func (v Cluster) OpeningKeys() site.OpeningKeys { return site.OpeningKeysOf(v.m) }

// SnapshotKeys describes the keys that a snapshot of this state needs on another cluster.
func (v Cluster) SnapshotKeys() restore.SnapshotKeys { return site.SnapshotKeysOf(v.m) }

// UnsealKeys returns the description of the unseal keys. The caller must not modify its slices.
func (v Cluster) UnsealKeys() site.UnsealKeys { return site.UnsealKeysOf(v.m) }

// RefusedUnsealKeys describes the unseal keys of restored snapshots that never become those of this
// cluster, because a rotation has locked them out.
func (v Cluster) RefusedUnsealKeys() []site.UnsealKeys { return site.RefusedUnsealKeys(v.m) }

// IsSiteRoot reports whether t is a root token that works at no other site, so that none can have revoked
// it.
func (v Cluster) IsSiteRoot(t *token.Record) bool { return site.IsSiteRoot(v.m, t) }

// RevocableAtSite reports whether t is a root token that this site must revoke itself, because its primary
// lacks it.
func (v Cluster) RevocableAtSite(t *token.Record) bool { return site.RevocableAtSite(v.m, t) }

// RateQuotas returns the rate limit quotas.
func (v Cluster) RateQuotas() ratequota.RateQuotas { return *ratequota.Of(v.m) }

// QuotaMount returns the value of quota.Selector.Mount for a path that ends with a slash, or "" if no mount
// serves the path.
func (v Cluster) QuotaMount(path string) string { return v.m.QuotaMount(path) }

// Journal returns the recent destructive requests.
func (v Cluster) Journal() journal.Journal { return *journal.Of(v.m) }

// Retained returns the disabled mounts that an undo brings back without an archive.
func (v Cluster) Retained() recovery.FrozenRetained { return recovery.RetainedOf(v.m).Frozen() }

// PreviewRetained returns the report and the plan of a ReturnRetained, or its refusal.
func (v Cluster) PreviewRetained(ask undo.Request, to string) (restore.UndoReport, *recovery.RetainedReturn, error) {
	return undo.PreviewRetained(v.m, ask, to)
}

// IsUndone reports whether a request is among the last undone ones.
func (v Cluster) IsUndone(request string) bool { return slices.Contains(*undo.Undone(v.m), request) }

// Notices returns the expiry notices.
func (v Cluster) Notices() notice.Notices { return *notice.Of(v.m) }

// Incidents returns the incidents, sorted by name. They must not be modified.
func (v Cluster) Incidents() incident.Incidents { return *incident.Of(v.m) }

// NameHistory returns the recent moves of mounts, and the accounts that have left their entities.
func (v Cluster) NameHistory() incident.History { return *incident.HistoryOf(v.m) }

// MethodsAt returns the accessors of the mounts that have had a path, the oldest first.
func (v Cluster) MethodsAt(path string) []string { return incident.MethodsAt(v.m, path) }

// RelatedMethods returns an accessor, followed by those of the mounts that have shared a path with its mount.
func (v Cluster) RelatedMethods(accessor string) []string {
	return incident.RelatedMethods(v.m, accessor)
}

// BarsAdoption reports whether c's token has died in the cluster, or a revocation covers it.
func (v Cluster) BarsAdoption(c *adoption.AdoptToken) bool { return adoption.BarsAdoption(v.m, c) }

// AwaitsSweep reports whether a token of the old server may descend from a match that still lives there.
func (v Cluster) AwaitsSweep(c *adoption.AdoptToken) bool { return adoption.AwaitsSweep(v.m, c) }

// JudgeUnswept compares a token of the old server with the revocations since AdoptionHold.Unswept.
func (v Cluster) JudgeUnswept(
	c *adoption.AdoptToken, lookup time.Duration,
) (verdict adoption.SweepVerdict, left adoption.Survivors) {
	return adoption.JudgeUnswept(v.m, c, lookup)
}

// SuspectsOf returns the tokens that may descend from an adopted one.
func (v Cluster) SuspectsOf(rec *token.Record) token.Instant { return adoption.SuspectsOf(v.m, rec) }

// IsSuspect reports whether an adopted token is suspended, or will be by the end of the adoption.
func (v Cluster) IsSuspect(rec *token.Record) bool { return adoption.IsSuspect(v.m, rec) }
