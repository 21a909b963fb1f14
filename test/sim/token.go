package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// modelToken is a token of the model. Links are pointers, so that a hash can be used again
// after its token has died.
type modelToken struct {
	rec        token.Record
	parent     *modelToken
	revoked    bool
	usedUp     bool // the token ended with its last use
	recordKept bool // the last use came after the upgrade
	lastUsed   token.Instant
	reports    []usage.Report
	epoch      uint64 // at its creation
	cubbyhole  map[string]string
	keys       modelKeys
	// makers has all tokens that led to this one. The value is false if a hop came before the upgrade.
	makers map[*modelToken]bool
	// chargedDeadline is the deadline before the last charged request, which may be a renewal.
	chargedDeadline token.Instant
}

// alive reports whether n and all its ancestors are neither revoked nor expired.
func (n *modelToken) alive(at token.Instant) bool {
	for ; n != nil; n = n.parent {
		if n.revoked || n.rec.Expired(at) {
			return false
		}
	}
	return true
}

func (m *model) find(t fsm.Target) *modelToken {
	n := m.accessors[t.Accessor]
	if !t.Token.IsZero() {
		n = m.tokens[t.Token]
	}
	if n == nil || !n.alive(m.at) {
		return nil
	}
	return n
}

func (m *model) add(n *modelToken) {
	m.tokens[n.rec.Hash], m.accessors[n.rec.Accessor] = n, n
	n.epoch = m.config.epoch
	m.all = append(m.all, n)
}

func (m *model) create(c *fsm.CreateToken, caller *modelToken) (fsm.Code, *token.Record) {
	if caller == nil &&
		(!c.Token.Orphan() || c.Token.HasPolicy("root") && !(m.stage == raised && c.Elevated && c.Token.TTL > 0)) {
		return fsm.Invalid, nil
	}
	if m.stage != raised && (c.Token.Settled || c.Token.Inherited != nil) {
		return fsm.Invalid, nil
	}
	n := &modelToken{rec: c.Token}
	if !m.constrainNew(&n.rec, caller) || caller != nil && !mayCreateChild(caller, c) {
		return fsm.Invalid, nil
	}
	if m.quotaRefusesToken(&c.Token) {
		return fsm.TooMany, nil
	}
	if old := m.tokens[c.Token.Hash]; old != nil && old.alive(m.at) {
		return fsm.Invalid, nil
	}
	if old := m.accessors[c.Token.Accessor]; old != nil && old.alive(m.at) {
		return fsm.Invalid, nil
	}
	m.noteMaker(n, caller)
	if !c.Token.Orphan() {
		n.parent = caller
	}
	n.rec.Created, n.rec.UsesLeft, n.rec.LeaseTTL = m.at, n.rec.NumUses, n.rec.TTL
	if n.rec.TTL > 0 {
		n.rec.Deadline = m.at.Add(n.rec.TTL)
	}
	m.requests = slices.DeleteFunc(m.requests, func(k *idempotentRequest) bool {
		return k.caller.rec.Hash == n.rec.Hash
	})
	m.add(n)
	return 0, &n.rec
}

func mayCreateChild(parent *modelToken, c *fsm.CreateToken) bool {
	if parent.rec.NumUses > 0 {
		return false
	}
	child := &c.Token
	if parent.rec.HasPolicy("root") {
		return !child.HasPolicy("root") || child.TTL > 0 || parent.rec.TTL == 0
	}
	if child.HasPolicy("root") {
		return false
	}
	for _, p := range child.Policies {
		if !c.Elevated && !parent.rec.HasPolicy(p) {
			return false
		}
	}
	return true
}

func (m *model) renew(c *fsm.RenewToken) (fsm.Code, *token.Record) {
	n := m.find(c.Target)
	if n == nil {
		return fsm.NotFound, nil
	}
	if !n.rec.Renewable || n.rec.Deadline == 0 {
		return fsm.Invalid, nil
	}
	ttl, end := n.renewalLimits(c)
	if end != 0 {
		left := time.Duration(int64(end)/1e9-int64(m.at)/1e9) * time.Second
		if left <= 0 || end <= m.at {
			return fsm.Invalid, nil
		}
		ttl = min(ttl, left)
	}
	n.rec.LeaseTTL, n.rec.Renewed, n.rec.Deadline = ttl, m.at, m.at.Add(ttl)
	if end != 0 {
		n.rec.Deadline = min(n.rec.Deadline, end)
	}
	return 0, &n.rec
}

// renewalLimits returns the TTL that a renewal asks for, and the latest allowed deadline or 0.
func (n *modelToken) renewalLimits(c *fsm.RenewToken) (time.Duration, token.Instant) {
	limit := c.MaxTTL
	if n.rec.ExplicitMax > 0 && n.rec.ExplicitMax < limit {
		limit = n.rec.ExplicitMax
	}
	ttl := c.DefaultTTL
	if n.rec.LeaseTTL > 0 {
		ttl = n.rec.LeaseTTL
	}
	if c.Increment > 0 {
		ttl = c.Increment
	}
	end := n.rec.Created.Add(limit)
	if n.rec.Period > 0 {
		ttl, end = min(n.rec.Period, limit), 0
		if n.rec.ExplicitMax > 0 {
			end = n.rec.Created.Add(n.rec.ExplicitMax)
		}
	}
	return ttl, end
}

func (m *model) revokeOrphan(c *fsm.RevokeOrphan) fsm.Code {
	n := m.find(c.Target)
	if n == nil {
		return fsm.NotFound
	}
	if m.inLockedTree(n) {
		return fsm.Invalid
	}
	for _, child := range m.all {
		if child.parent == n && child.alive(m.at) {
			child.parent, child.rec.Parent = nil, token.Hash{}
		}
	}
	n.revoked = true
	return 0
}

func (m *model) revokeTokensBelow(path string) {
	m.batches.revokeBelow(path)
	m.forgetUsedUp(func(n *modelToken) bool { return strings.HasPrefix(n.rec.Path+"/", path) })
	for _, n := range m.all {
		n.revoked = n.revoked || strings.HasPrefix(n.rec.Path+"/", path)
	}
}
