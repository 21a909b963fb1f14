package fsm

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
func (c *RevokeToken) caller() Caller { return c.Caller }
func (*RevokeToken) traits() traits   { return traits{revokesOthers: true} }

func (c *RevokeToken) apply(m *Machine, _ *applyContext) Result {
	ref := m.tokens.findLive(c.Target)
	if ref == 0 {
		m.dedup.answers.DropDeadCaller(c.Target.Token, c.Target.Accessor)
		m.tokens.receipts.Revoke(c.Target.Token, c.Target.Accessor)
		m.barTarget(c.Target)
		m.oweUnknown(c.Target)
		return Result{}
	}
	m.oweIfAdopted(ref)
	m.tokens.endTree(ref, EventTokenRevoked, causeRequest)
	return Result{Count: 1}
}

// RecordSelfRevocation records that a key which does not work has asked to revoke itself. A restore
// that would make the key work again ends its token; see Rewind. Any stranger can cause this
// command, so it changes no state.
type RecordSelfRevocation struct {
	Key token.Hash `cbor:"1,keyasint"`
	// StoreEpoch is that of the state in which the key did not work. A restore since may have revived it.
	StoreEpoch uint64 `cbor:"2,keyasint,omitempty"`
}

func (*RecordSelfRevocation) Kind() Kind { return KindRecordSelfRevocation }

func (*RecordSelfRevocation) needs() requirement {
	return requirement{ArchiveVersion, refusal.ArchiveUnsupported}
}

func (c *RecordSelfRevocation) apply(m *Machine, _ *applyContext) Result {
	return Result{Stale: c.StoreEpoch != m.maintenance.lastRestore.StoreEpoch}
}

// RevokeOrphan revokes one token. Its children become orphans and stay alive.
type RevokeOrphan struct {
	Caller Caller `cbor:"1,keyasint"`
	Target Target `cbor:"2,keyasint"`
}

func (*RevokeOrphan) Kind() Kind       { return KindRevokeOrphan }
func (c *RevokeOrphan) caller() Caller { return c.Caller }
func (*RevokeOrphan) traits() traits   { return traits{revokesOthers: true} }

func (c *RevokeOrphan) apply(m *Machine, _ *applyContext) Result {
	ref := m.tokens.findLive(c.Target)
	if ref == 0 {
		return refuse(NotFound, refusal.OrphanTargetNotFound)
	}
	if r, ok := m.tokens.checkOrphaning(ref); !ok {
		return r
	}
	m.meta.events.addToken(EventTokenRevoked, causeOrphan, m.tokens.forest.Token(ref))
	m.tokens.forest.RevokeOrphan(ref)
	return Result{Count: 1}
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

func (*RevokePrefix) Kind() Kind       { return KindRevokePrefix }
func (c *RevokePrefix) caller() Caller { return c.Caller }
func (*RevokePrefix) traits() traits   { return traits{revokesOthers: true} }

func (c *RevokePrefix) apply(m *Machine, _ *applyContext) Result {
	path := strings.TrimRight(c.Prefix, "/")
	if path == "" {
		return refuse(Invalid, refusal.EmptyPrefix)
	}
	m.leases.revokeBelow(path, false)
	m.certificates.revokeBelow(path)
	return Result{Count: m.revokeTokensBelow(path)}
}

// RevokeForce is RevokePrefix for leases that cannot be revoked outside of Grove. Each lease,
// including those in the revocation queue, gets one more attempt and is then removed.
type RevokeForce struct {
	Caller Caller `cbor:"1,keyasint"`
	Prefix string `cbor:"2,keyasint"`
}

func (*RevokeForce) Kind() Kind       { return KindRevokeForce }
func (c *RevokeForce) caller() Caller { return c.Caller }
func (*RevokeForce) traits() traits   { return traits{revokesOthers: true} }

func (c *RevokeForce) apply(m *Machine, _ *applyContext) Result {
	path := strings.TrimRight(c.Prefix, "/")
	if path == "" {
		return refuse(Invalid, refusal.EmptyPrefix)
	}
	m.leases.revokeBelow(path, true)
	m.certificates.revokeBelow(path)
	return Result{Count: m.revokeTokensBelow(path)}
}

// revokeTokensBelow revokes the tokens, with their descendants, and the batch tokens that were
// issued at path or below it. It also makes the idempotency records of used-up tokens inaccessible.
func (m *Machine) revokeTokensBelow(path string) (count uint64) {
	m.dedup.answers.DropDeadCallersBelow(path)
	m.tokens.revokeUsedUp(RecentRevocation{Prefix: path})
	m.barMatching(RecentRevocation{Prefix: path})
	m.revokedPaths.revoke(revokedpath.Entry{Prefix: path, Version: m.StateVersion(), At: m.meta.at}, &m.meta)
	if m.meta.supports(boundedStepVersion) {
		count = m.tokens.forest.RevokeBelowWithin(path, reclaimStep)
	} else {
		count = m.tokens.forest.RevokeBelow(path)
	}
	m.meta.events.add(Event{
		Type: EventTokenRevoked, Cause: causePrefix, More: true, Detail: &EventDetail{Prefix: path, Count: count},
	})
	return count
}

// endTree revokes a token with its descendants. A token that has already ended with an ancestor
// gets no second event.
func (ts *Tokens) endTree(ref forest.Ref, typ EventType, cause string) {
	if t := ts.forest.Token(ref); !t.RevokedWithin(maxTreeEvents) {
		ts.meta.events.addTree(typ, cause, t)
	}
	ts.forest.Revoke(ref)
}

// stale reports that the key which names the target may stand for something else by now.
func (c *RevokeToken) stale(m *Machine, epoch uint64) bool {
	return m.tokens.rotations.changedSince(c.Target.Token, epoch)
}

// stale is that of RevokeToken.
func (c *RevokeOrphan) stale(m *Machine, epoch uint64) bool {
	return m.tokens.rotations.changedSince(c.Target.Token, epoch)
}
