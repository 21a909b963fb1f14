package view

import (
	"slices"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/imported"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/feature/apikey"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/tokenusage"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// Scope reads the state of one scope, and the few facts of the cluster that every request depends on: time,
// versions, switches, audit devices and rate limits.
//
// A Scope takes and returns the names that its namespace uses, and finds no object above or beside it.
// Only the source path of a token stays a key, so that each record tells its namespace.
type Scope struct{ wall }

// Index returns the last log index that was applied or passed.
func (v Scope) Index() uint64 { return v.m.Index() }

// Epoch returns the authorisation epoch.
func (v Scope) Epoch() uint64 { return v.m.Epoch() }

// Now returns the time for a read.
func (v Scope) Now(local token.Instant) token.Instant { return v.m.Now(local) }

// Calendar translates the instants of the state to real time.
func (v Scope) Calendar() token.Calendar { return v.m.Calendar() }

// ClusterIdentity returns the identity that Initialize has set.
func (v Scope) ClusterIdentity() core.ClusterIdentity { return v.m.ClusterIdentity() }

// ClusterVersion returns the current cluster version, which every server supports.
func (v Scope) ClusterVersion() uint32 { return v.m.ClusterVersion() }

// StateVersion returns the number of restores and the current log index.
func (v Scope) StateVersion() revokedpath.Version { return v.m.StateVersion() }

// Restored returns the time of the last restore, 0 if there was none, and whether the snapshot came from
// another cluster.
func (v Scope) Restored() (at token.Instant, foreign bool) { return v.m.Restored() }

// InRehearsal reports whether the last restore has begun a rehearsal.
func (v Scope) InRehearsal() bool { return v.m.Restores.Last.Rehearsal }

// IsCopy reports whether the state comes from another cluster that may still run; see core.LastRestore.
func (v Scope) IsCopy() bool { return v.m.Restores.Last.Copy }

// Inherited returns the time of the restore that has made the cluster a copy. It is valid only if IsCopy.
func (v Scope) Inherited() token.Instant { return v.m.Restores.Last.Inherited }

// PrecedesRehearsal reports whether the cluster is in a rehearsal that may have begun after at.
func (v Scope) PrecedesRehearsal(at token.Instant) bool {
	return v.InRehearsal() && at <= v.m.Restores.Last.Restored
}

// Enforces reports whether a switch is on.
func (v Scope) Enforces(s core.Switch) bool { return v.m.Enforces(s) }

// EnforcesCeilings reports whether the ceilings of tokens take effect.
func (v Scope) EnforcesCeilings() bool { return v.m.EnforcesCeilings() }

// TemplatesApply reports whether the templates of policies get the values of entities.
func (v Scope) TemplatesApply() bool { return v.m.TemplatesApply() }

// FilterDialect returns the dialect of new filters.
func (v Scope) FilterDialect() filter.Dialect { return v.m.FilterDialect() }

// Audit returns the table of audit devices, never nil.
func (v Scope) Audit() *audit.Table { return v.m.Audit() }

// Lookup returns the live token with hash h.
func (v Scope) Lookup(h token.Hash, now token.Instant) (token.Record, bool) {
	return v.own(v.m.Lookup(h, now))
}

// LookupAccessor returns the live token with accessor a.
func (v Scope) LookupAccessor(a token.Accessor, now token.Instant) (token.Record, bool) {
	return v.own(v.m.LookupAccessor(a, now))
}

// Rotations returns the keys of the rotated tokens.
func (v Scope) Rotations() core.Rotations {
	if !seesRoot(v.in) {
		return core.Rotations{}
	}
	return v.m.Rotations()
}

// ImportedKeys returns the keys that were ever imported.
func (v Scope) ImportedKeys() imported.Set {
	if !seesRoot(v.in) {
		return imported.Set{}
	}
	return apikey.ImportedKeys(v.m)
}

// PreviewImport returns the outcome that the import of a key would have, unless a limit refuses it.
func (v Scope) PreviewImport(
	k *apikey.ImportedKey, revive bool, now token.Instant,
) (core.ImportOutcome, token.Accessor) {
	if !seesRoot(v.in) {
		var none core.ImportOutcome
		return none, ""
	}
	return apikey.PreviewImport(v.m, k, revive, now)
}

// TokenOfRevokedKey returns the Record.Hash of the token that RevokeKey acts on.
func (v Scope) TokenOfRevokedKey(key token.Hash, now token.Instant) (h token.Hash, replaced *core.Rotation) {
	if !seesRoot(v.in) {
		return key, nil
	}
	h, replaced = v.m.TokenOfRevokedKey(key, now)
	return h, copyOfFlat(replaced)
}

// AcceptsLeakReport reports whether the token h is alive, and anyone may revoke it with its key.
func (v Scope) AcceptsLeakReport(h token.Hash, now token.Instant) bool {
	return v.m.AcceptsLeakReport(v.hash(h), now)
}

// TokenCounter returns a counter for the tokens in and below the scope that is valid as long as v.
func (v Scope) TokenCounter(now token.Instant) *tokenusage.TokenCounter {
	if !seesRoot(v.in) {
		return tokenusage.NewTokenCounterWithin(v.m, now, v.reachesKey)
	}
	return tokenusage.NewTokenCounter(v.m, now)
}

// UsageOf returns the request counts of a token.
func (v Scope) UsageOf(h token.Hash) usage.History { return tokenusage.Of(v.m).Of(v.hash(h)) }

// Usage returns the request counts of all tokens. It is empty outside of the root namespace.
func (v Scope) Usage() tokenusage.Usage {
	if !seesRoot(v.in) {
		return tokenusage.Usage{}
	}
	return *tokenusage.Of(v.m)
}

// Adoptions returns the state of the adoption of tokens.
func (v Scope) Adoptions() (a adoption.Adoptions) {
	if seesRoot(v.in) {
		a = *adoption.Of(v.m)
	}
	return a
}

// ContainmentOfAccount returns a containment that refuses the login of a name at the method with that accessor.
// makers are those of the new token.
func (v Scope) ContainmentOfAccount(accessor, name string, makers token.Origin) (l core.Lock, contained bool) {
	if !seesRoot(v.in) {
		return l, false
	}
	return v.m.ContainmentOfAccount(accessor, name, makers)
}

// BatchIssuers returns the issuers whose tokens the cluster accepts, newest first.
func (v Scope) BatchIssuers() []core.BatchIssuer { return copyOf(v.m.BatchIssuers()) }

// BatchIssuer returns the issuer of new batch tokens.
func (v Scope) BatchIssuer() core.BatchIssuer { return v.m.BatchIssuers()[0] }

// BatchAlive reports whether a batch token is valid.
func (v Scope) BatchAlive(b *core.BatchToken, now token.Instant) bool {
	return v.in.Owns(b.Path) && v.m.BatchAlive(b, now)
}

// HasHadMount reports whether a path lies at, inside or above a stored mount, or did so as far as the
// state remembers. The path has no final slash.
func (v Scope) HasHadMount(path string) bool { return incident.HasHadMount(v.m, v.in.Key(path)) }

// BatchRecord is BatchToken.Record with the entity and the ceilings that the token inherits.
func (v Scope) BatchRecord(b *core.BatchToken, h token.Hash) token.Record {
	if !v.reachesKey(b.Path) {
		return token.Record{}
	}
	return v.m.BatchRecord(b, h)
}

// MayHaveStoppedBatchToken reports whether a revocation or a lock at or after a time may apply to a batch
// token of an entity. Only the root namespace can rule that out.
func (v Scope) MayHaveStoppedBatchToken(entity string, parent token.Accessor, at token.Instant) bool {
	return !seesRoot(v.in) || v.m.MayHaveStoppedBatchToken(entity, parent, at)
}

// Origin names the issuer and the present state, for a signed token.
func (v Scope) Origin() string { return v.m.Origin() }

// HasOrigin reports whether a token with an Origin was signed by this cluster, or by a predecessor in the
// part of its history that this cluster has.
func (v Scope) HasOrigin(origin string, at token.Instant) bool { return v.m.HasOrigin(origin, at) }

// Owner returns the present owner of the tokens that store an entity ID.
//
// The root namespace sees the names of another one behind its path. Any other sees only the ID of a foreign entity.
func (v Scope) Owner(entity string) core.Owner {
	o, table := v.m.Owner(entity), v.m.Namespaces.Table
	if !v.reachesKey(o.Name) {
		return core.Owner{ID: o.ID}
	}
	o.Name = table.ShowIn(v.in, o.Name)
	for i, name := range o.Groups {
		o.Groups[i] = table.ShowIn(v.in, name)
	}
	return o
}

// Owners returns the evaluator of conditions on owners and groups.
func (v Scope) Owners() filter.Owners {
	if !seesRoot(v.in) {
		return walledOwners{v.m.Owners(), v.wall}
	}
	return v.m.Owners()
}

// walledOwners knows no entity behind the wall.
type walledOwners struct {
	of filter.Owners
	wall
}

func (o walledOwners) IsOwner(entity, owner string) bool {
	return !o.hidesEntity(entity) && o.of.IsOwner(entity, owner)
}

func (o walledOwners) InGroup(entity string, pin token.Pin, group string) bool {
	return !o.hidesEntity(entity) && o.of.InGroup(entity, pin, group)
}

// UnknownOwners returns the conditions of f that name no stored entity or group.
func (v Scope) UnknownOwners(f *filter.Filter) (unknown []*filter.Condition) {
	if seesRoot(v.in) {
		return v.m.UnknownOwners(f)
	}
	return slices.DeleteFunc(slices.Clone(f.Conditions()), func(c *filter.Condition) bool {
		return !c.ReadsOwners() || c.Value == "" || v.Identities().names(c)
	})
}

// ProvenOwner is Owner with only the groups that grant to a token.
func (v Scope) ProvenOwner(l token.Login) core.Owner {
	if v.hidesEntity(l.Entity) {
		return core.Owner{ID: l.Entity}
	}
	return loginmfa.ProvenOwner(v.m, l)
}

// Prunable returns those of ids that are implicit and have had no login since before.
func (v Scope) Prunable(ids []identity.ID, before token.Instant) []identity.ID {
	return slices.DeleteFunc(entity.Prunable(v.m, ids, before), func(id identity.ID) bool {
		_, own := v.Identities().Entity(id)
		return !own
	})
}

// UnprovenGroups returns the names of the groups of an entity that grant nothing to a token without a proof
// while SwitchLoginProof is on.
func (v Scope) UnprovenGroups(entity string) []string {
	if v.hidesEntity(entity) {
		return nil
	}
	return loginmfa.UnprovenGroups(v.m, entity)
}

// WithholdGroups takes from e the groups that grant nothing to a token with that proof, and reports whether
// there were any.
func (v Scope) WithholdGroups(e *identity.Entity, packed token.PackedProof) bool {
	return loginmfa.WithholdGroups(v.m, v.in, e, packed)
}

// MFA returns the state of multi-factor authentication.
func (v Scope) MFA() loginmfa.MFA { return loginmfa.Of(v.m).In(v.in) }

// Settings returns the configuration of built-in features.
func (v Scope) Settings() (t setting.Table) {
	if seesRoot(v.in) {
		t = v.m.Settings()
	}
	return t
}

// CheckPolicy returns the error with which the machine would refuse c at a time, or nil.
func (v Scope) CheckPolicy(c *core.PutPolicy, now token.Instant) error {
	keyed := *c
	keyed.Policy.Name = v.in.Key(c.Policy.Name)
	if r := keyed.Check(v.m, now); r.Code != 0 {
		return &core.Error{Code: r.Code, Message: r.Refusal.Error()}
	}
	return nil
}

// RevocationList returns the list of an issuer in constant time.
func (v Scope) RevocationList(mount, issuer string) leases.RevocationList {
	return leases.RevocationListOf(v.m, v.mountUUID(mount), issuer)
}
