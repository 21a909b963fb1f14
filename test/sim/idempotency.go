package sim

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	book "github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/token"
)

// idempotentRequest is the model's record of a request with an idempotency key.
type idempotentRequest struct {
	caller  *modelToken
	key     book.Key
	request book.Digest
	at      token.Instant
	final   bool // the request revoked its own caller, other than by the last use
}

// replayable reports whether the caller of k can still get the recorded response.
func (m *model) replayable(k *idempotentRequest) bool {
	n := k.caller
	switch {
	case m.at.Sub(k.at) >= book.Lifetime:
		return false
	case k.final || n.alive(m.at):
		return true
	}
	return n.usedUp && (n.chargedDeadline == 0 || n.chargedDeadline > m.at) && (n.parent == nil || n.parent.alive(m.at))
}

func (m *model) findRequest(h token.Hash, key book.Key) *idempotentRequest {
	for _, k := range m.requests {
		if k.caller.rec.Hash == h && k.key == key && m.replayable(k) {
			return k
		}
	}
	return nil
}

// stepOnce applies a command with an idempotency key.
func (m *model) stepOnce(o *fsm.Once) outcome {
	c := mustCommand(fsm.Item{Kind: o.Inner, Body: o.Body})
	caller := callerOf(c).Token
	if caller.IsZero() {
		return outcome{code: fsm.Invalid, uses: -1}
	}
	switch k := m.findRequest(caller, o.Key); {
	case k == nil:
	case k.request != o.Request:
		return outcome{code: fsm.KeyReused, uses: -1}
	default:
		return outcome{code: fsm.Replayed, uses: -1}
	}
	n := m.find(fsm.Target{Token: caller})
	if n == nil {
		return outcome{code: fsm.Forbidden, uses: -1}
	}
	if create, ok := c.(*fsm.CreateToken); ok && m.config.anyChanged(create.Token.Policies, create.Caller.Epoch) {
		return outcome{stale: true, uses: -1}
	}
	a := m.step(c)
	if a.stale || a.code == fsm.TooMany {
		return a
	}
	k := &idempotentRequest{caller: n, key: o.Key, request: o.Request, at: m.at, final: !n.alive(m.at) && !n.usedUp}
	m.requests = slices.DeleteFunc(m.requests, func(old *idempotentRequest) bool {
		return old.caller == n && (old.key == o.Key || k.final)
	})
	m.requests = append(m.requests, k)
	return a
}

// forgetUsedUp deletes the requests of the matching callers that have no uses left. Revoking such a
// token ends its right to replays.
func (m *model) forgetUsedUp(match func(*modelToken) bool) {
	m.requests = slices.DeleteFunc(m.requests, func(k *idempotentRequest) bool {
		return k.caller.usedUp && match(k.caller)
	})
}

// forgetSelected is forgetUsedUp for a filter, which sees each token as its last use has left it. It
// also selects the tokens that were used up before the upgrade, because their records are not kept.
func (m *model) forgetSelected(match func(*modelToken) bool) {
	m.forgetUsedUp(func(n *modelToken) bool {
		left := *n
		left.rec.Deadline, left.lastUsed = n.chargedDeadline, m.at
		return !n.recordKept || match(&left)
	})
}
