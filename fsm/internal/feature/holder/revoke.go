package holder

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// causeHolder is the cause of the events of a holder's commands.
const causeHolder = "holder"

// RevokeOwn revokes tokens of its caller with their descendants. It skips the caller itself and
// accessors that are unknown or foreign; Result.Count is the number of the others.
type RevokeOwn struct {
	Caller  core.Caller      `cbor:"1,keyasint"`
	Entity  bool             `cbor:"2,keyasint,omitempty"` // see OwnTrees
	Targets []token.Accessor `cbor:"3,keyasint"`
	// Unadopted is the filter of the request. It also bars its matches among the tokens that the old server
	// of a migration has issued to the caller's entity, if the field Entity is set. Since MigrationVersion.
	Unadopted string `cbor:"4,keyasint,omitempty"`
	// UsedUp names used-up tokens, which lose their remembered answers. Since ProofVersion.
	UsedUp []token.Accessor `cbor:"5,keyasint,omitempty"`
	// A Rewind needs Selection for tokens that were dead and return. Since RecoveryVersion. From
	// BatchFilterVersion on, its filter also ends the caller's batch tokens that match.
	Selection *OwnSelection `cbor:"6,keyasint,omitempty"`
}

// OwnSelection is what a holder has asked to revoke: one token, or the matches of a filter.
type OwnSelection struct {
	Target core.Target    `cbor:"1,keyasint,omitzero"`
	Filter string         `cbor:"2,keyasint,omitempty"`
	Below  token.Accessor `cbor:"3,keyasint,omitempty"`
}

func (*RevokeOwn) Kind() core.Kind       { return KindRevokeOwn }
func (*RevokeOwn) Scoped()               {}
func (c *RevokeOwn) Sender() core.Caller { return c.Caller }
func (*RevokeOwn) Traits() core.Traits {
	return core.Traits{RevokesOthers: true, NeedsStoredCaller: true}
}
func (*RevokeOwn) Needs() core.Requirement { return needsOwnTree }

func (c *RevokeOwn) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	ts := &m.Tokens
	if max(len(c.Targets), len(c.UsedUp)) > core.MaxOwnTargets {
		return core.Refuse(core.Invalid, refusal.TooManyOwnTargets, core.MaxOwnTargets)
	}
	owned := ts.OwnershipOf(x.Caller, c.Entity)
	if c.Unadopted != "" && len(owned.Entities) > 0 {
		for _, hook := range m.Hooks.RevokingMatches {
			hook(m, core.RecentRevocation{Entity: owned.Entities[0], Filter: c.Unadopted})
		}
	}
	targets := x.ResolveOwnTokens(owned, c.Targets...)
	// scope: these tokens have ended, and only those of the caller lose their answers.
	m.Dedup.DropOwnUsedUp(ts.OwnershipOf(x.Caller, c.Entity), c.UsedUp)
	var overflowed bool
	if s := c.Selection; s != nil {
		overflowed = m.StopOwnBatchTokens(ts.OwnershipOf(x.Caller, c.Entity), s.Filter, s.Below, nil)
	}
	for _, r := range targets {
		m.RevokeTree(r, causeHolder)
	}
	ts.HolderRevocations += uint64(len(targets))
	return resultOf(targets, overflowed)
}

// resultOf has a report only if the command has ended batch tokens that do not match.
func resultOf(targets []forest.Ref, overflowed bool) core.Result {
	count := uint64(len(targets))
	if overflowed {
		return core.RevocationResult(&core.RevocationReport{Matched: count, FiltersMerged: true})
	}
	return core.Result{Count: count}
}

func (c *RevokeOwn) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.TokensHold, func(rw *rewind) {
		rw.revokeRevivedOwn(c)
		rw.keepBatchRevocation(c)
	})
}
