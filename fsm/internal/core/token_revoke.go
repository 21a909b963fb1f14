package core

import (
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// RevokeToken revokes a token and all its descendants. An unknown token is no error (Result.Count
// is 0).
type RevokeToken struct {
	Caller Caller `cbor:"1,keyasint"`
	Target Target `cbor:"2,keyasint"`
}

func (*RevokeToken) Kind() Kind       { return KindRevokeToken }
func (*RevokeToken) Scoped()          {}
func (c *RevokeToken) Sender() Caller { return c.Caller }
func (*RevokeToken) Traits() Traits   { return Traits{RevokesOthers: true} }

func (c *RevokeToken) Apply(m *Machine, x *ApplyContext) Result {
	ref := x.ResolveToken(m, c.Target)
	if ref == 0 {
		ended := x.ResolveEndedToken(m, c.Target)
		m.Dedup.Answers.DropDeadCaller(ended.Token, ended.Accessor)
		m.Tokens.Receipts.Revoke(ended.Token, ended.Accessor)
		for _, hook := range m.Hooks.RevokingUnknown {
			// scope: an undo must see the name of a token that is gone, and an adoption ignores other namespaces.
			hook(m, c.Target)
		}
		return Result{}
	}
	m.RevokeTree(ref, CauseRequest)
	return Result{Count: 1}
}

func (c *RevokeToken) GoingBack(*Machine) Outcome {
	return TokensHold.By(func(p Past) { p.RevokeRevivedToken(c) })
}

// RevokeTree revokes a live token that a request names, with its descendants.
func (m *Machine) RevokeTree(ref forest.Ref, cause string) {
	for _, hook := range m.Hooks.RevokingToken {
		hook(m, ref)
	}
	m.Tokens.EndTree(ref, EventTokenRevoked, cause)
}

// RevokeAlone revokes a live token that a request names, and makes its children orphans; see Tokens.CheckOrphaning.
func (m *Machine) RevokeAlone(ref forest.Ref) {
	for _, hook := range m.Hooks.RevokingAlone {
		hook(m, ref)
	}
	m.Meta.Events.AddToken(EventTokenRevoked, CauseOrphan, m.Tokens.Forest.Token(ref))
	m.Tokens.RevokeOrphan(ref)
}

// RecordSelfRevocation records in the log that a client has asked to revoke its own key, and that
// the key did not work at that time. A restore that would make the key work again ends its token;
// see Rewind. Any unauthenticated client can cause this command, so it changes no state.
type RecordSelfRevocation struct {
	Key token.Hash `cbor:"1,keyasint"`
	// StoreEpoch is the store epoch of the state in which the key did not work. The result is Stale
	// after a later restore, which may have revived the key.
	StoreEpoch uint64 `cbor:"2,keyasint,omitempty"`
}

func (*RecordSelfRevocation) Kind() Kind { return KindRecordSelfRevocation }
func (*RecordSelfRevocation) Scoped()    {}

func (*RecordSelfRevocation) Needs() Requirement {
	return Since(ArchiveVersion, refusal.ArchiveUnsupported)
}

func (c *RecordSelfRevocation) Apply(m *Machine, _ *ApplyContext) Result {
	return Result{Stale: c.StoreEpoch != m.Restores.Last.StoreEpoch}
}

func (c *RecordSelfRevocation) GoingBack(*Machine) Outcome {
	return TokensHold.By(func(p Past) { p.RevokeRevivedCaller(c.Key) })
}

// RevokeOrphan revokes one token. Its children become orphans and stay alive.
type RevokeOrphan struct {
	Caller Caller `cbor:"1,keyasint"`
	Target Target `cbor:"2,keyasint"`
}

func (*RevokeOrphan) Kind() Kind       { return KindRevokeOrphan }
func (*RevokeOrphan) Scoped()          {}
func (c *RevokeOrphan) Sender() Caller { return c.Caller }
func (*RevokeOrphan) Traits() Traits   { return Traits{KeptIfNotFound: true, RevokesOthers: true} }

func (c *RevokeOrphan) Apply(m *Machine, x *ApplyContext) Result {
	ref := x.ResolveToken(m, c.Target)
	if ref == 0 {
		return Refuse(NotFound, refusal.OrphanTargetNotFound)
	}
	if r, ok := m.Tokens.CheckOrphaning(ref); !ok {
		return r
	}
	m.RevokeAlone(ref)
	return Result{Count: 1}
}

func (c *RevokeOrphan) GoingBack(*Machine) Outcome {
	return TokensHold.By(func(p Past) { p.KeepOrphaning(c.Target) })
}

// RevokePrefix revokes all tokens, with their descendants, and all leases and tied certificates that
// were issued at Prefix or below it.
//
// "auth/ci" covers "auth/ci/login", but not "auth/cix". Trailing slashes are
// ignored, and an empty prefix is refused. If very many source paths match, Result.Count counts
// only the tokens of the first ones.
type RevokePrefix struct {
	Caller Caller `cbor:"1,keyasint"`
	Prefix string `cbor:"2,keyasint"`
}

func (*RevokePrefix) Kind() Kind                 { return KindRevokePrefix }
func (*RevokePrefix) Scoped()                    {}
func (*RevokePrefix) GoingBack(*Machine) Outcome { return TokensHold }
func (c *RevokePrefix) Sender() Caller           { return c.Caller }
func (*RevokePrefix) Traits() Traits             { return Traits{RevokesOthers: true} }

func (c *RevokePrefix) Apply(m *Machine, _ *ApplyContext) Result {
	return m.revokeRequestedPrefix(c.Prefix, false)
}

// RevokeForce is RevokePrefix for leases that cannot be revoked outside of Grove. Each lease,
// including those in the revocation queue, gets one more attempt and is then removed.
type RevokeForce struct {
	Caller Caller `cbor:"1,keyasint"`
	Prefix string `cbor:"2,keyasint"`
}

func (*RevokeForce) Kind() Kind                 { return KindRevokeForce }
func (*RevokeForce) Scoped()                    {}
func (*RevokeForce) GoingBack(*Machine) Outcome { return TokensHold }
func (c *RevokeForce) Sender() Caller           { return c.Caller }
func (*RevokeForce) Traits() Traits             { return Traits{RevokesOthers: true} }

func (c *RevokeForce) Apply(m *Machine, _ *ApplyContext) Result {
	return m.revokeRequestedPrefix(c.Prefix, true)
}

func (m *Machine) revokeRequestedPrefix(prefix string, forced bool) Result {
	path := strings.TrimRight(prefix, "/")
	if path == "" {
		return Refuse(Invalid, refusal.EmptyPrefix)
	}
	for _, hook := range m.Hooks.PrefixRequested {
		hook(m, path, forced)
	}
	return m.revokePrefix(path, forced)
}

// revokePrefix revokes all that was issued at or below path, which has no final slash.
func (m *Machine) revokePrefix(path string, forced bool) Result {
	for _, hook := range m.Hooks.RevokingPrefix {
		hook(m, path, forced)
	}
	return Result{Count: m.RevokeTokensBelow(path)}
}

// RevokeTokensBelow revokes the tokens, with their descendants, and the batch tokens that were
// issued at path or below it. It also makes the idempotency records of used-up tokens inaccessible.
func (m *Machine) RevokeTokensBelow(path string) (count uint64) {
	m.Dedup.Answers.DropDeadCallersBelow(path)
	m.Tokens.RevokeUsedUp(RecentRevocation{Prefix: path})
	for _, hook := range m.Hooks.RevokingMatches {
		hook(m, RecentRevocation{Prefix: path})
	}
	m.RevokedPaths.revoke(revokedpath.Entry{Prefix: path, Version: m.StateVersion(), At: m.Meta.At}, m)
	if m.Meta.Supports(boundedStepVersion) {
		count = m.Tokens.Forest.RevokeBelowWithin(path, ReclaimStep)
	} else {
		count = m.Tokens.Forest.RevokeBelow(path)
	}
	m.Meta.Events.Add(Event{
		Type: EventTokenRevoked, Cause: CausePrefix, More: true, Detail: &EventDetail{Prefix: path, Count: count},
	})
	return count
}

// EndTree revokes a token with its descendants. A token that has already ended with an ancestor
// gets no second event.
func (ts *Tokens) EndTree(ref forest.Ref, typ EventType, cause string) {
	if t := ts.Forest.Token(ref); !t.RevokedWithin(maxTreeEvents) {
		ts.Meta.Events.addTree(typ, cause, t)
	}
	ts.Forest.Revoke(ref)
}

// Stale reports whether the keys of the target have changed after epoch. The key in the request may
// then no longer name the same token.
func (c *RevokeToken) Stale(m *Machine, epoch uint64) bool {
	return m.Tokens.Rotations.changedSince(c.Target.Token, epoch)
}

// Stale works like RevokeToken.Stale.
func (c *RevokeOrphan) Stale(m *Machine, epoch uint64) bool {
	return m.Tokens.Rotations.changedSince(c.Target.Token, epoch)
}
