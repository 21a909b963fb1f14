package sim

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// modelKeys holds all keys that a rotated token has had. It is zero for other tokens.
type modelKeys struct {
	all         []token.Hash // oldest first; the last one is the present key
	previous    token.Hash
	previousEnd token.Instant
	bySelf      bool
	// origin is the first key from which the present key, or without bySelf the previous one, descends
	// through rotations by the token itself.
	origin token.Hash
	epoch  uint64
}

// hasKey reports whether key stands for n at a time.
func (n *modelToken) hasKey(key token.Hash, at token.Instant) bool {
	k := &n.keys
	if k.all == nil {
		return key == n.rec.Hash
	}
	return key == k.all[len(k.all)-1] || key == k.previous && at < k.previousEnd
}

func (m *model) findByKey(key token.Hash) *modelToken {
	for _, n := range m.all {
		if n.hasKey(key, m.at) && n.alive(m.at) {
			return n
		}
	}
	return nil
}

// keysChanged reports whether the keys of the caller, or of a target that is named by its hash, have
// changed since epoch.
func (m *model) keysChanged(c fsm.Command, caller *modelToken, epoch uint64) bool {
	var target fsm.Target
	switch c := c.(type) {
	case *fsm.RenewToken:
		target = c.Target
	case *fsm.RevokeToken:
		target = c.Target
	case *fsm.RevokeOrphan:
		target = c.Target
	}
	n := m.find(fsm.Target{Token: target.Token})
	return caller.keys.epoch > epoch || n != nil && n.keys.epoch > epoch
}

func (m *model) rotate(c *fsm.RotateToken, caller *modelToken) fsm.Code {
	n := m.find(fsm.Target{Accessor: c.Target})
	switch {
	case m.stage != raised:
		return fsm.Invalid
	case n == nil:
		return fsm.NotFound
	case !mayObtain(caller, n.rec.Constraints):
		return fsm.Invalid
	}
	k := &n.keys
	switch overlaps := m.at < k.previousEnd; {
	case slices.Equal(n.rec.Policies, []string{policy.Wrapping}), n.rec.IsTicket(), n.rec.NumUses > 0 && n.rec.UsesLeft == 0,
		c.Reissue && !overlaps, !c.Reissue && overlaps && c.OverlapEnd != 0:
		return fsm.Invalid
	case k.all == nil:
		k.all = []token.Hash{n.rec.Hash}
	}
	switch {
	case c.Reissue, k.bySelf:
	case n == caller:
		k.origin = k.all[len(k.all)-1]
	default:
		k.origin = token.Hash{}
	}
	if c.Reissue {
		k.bySelf = k.bySelf && n == caller
	} else {
		k.previous, k.previousEnd, k.bySelf = k.all[len(k.all)-1], c.OverlapEnd, n == caller
	}
	m.config.epoch++
	k.all, k.epoch = append(k.all, c.Key), m.config.epoch
	n.rec.Hint, n.cubbyhole = c.Hint, nil
	m.noteMaker(n, caller)
	if caller != nil {
		n.rec.Login.Issuers = n.rec.Login.IssuersWith(caller.rec.Login)
	}
	return 0
}

func (m *model) revokeKey(c *fsm.RevokeKey, caller *modelToken) fsm.Code {
	if m.stage != raised {
		return fsm.Invalid
	}
	n := m.findByKey(c.Key)
	for _, other := range m.all {
		k := &other.keys
		if n == nil && other.alive(m.at) && (c.Key == k.previous || c.Key == k.origin) &&
			(k.bySelf || m.at < k.previousEnd) {
			n = other
		}
	}
	switch {
	case n == nil || c.Leaked && (n.rec.Hint == "" || !n.rec.Constraints.Binding().IsZero()):
	case n.keys.all == nil || c.Key == n.keys.all[len(n.keys.all)-1] || n.keys.bySelf && n != caller:
		n.revoked = true
	case m.at < n.keys.previousEnd && (c.Key == n.keys.previous || !n.keys.bySelf):
		m.config.epoch++
		n.keys.previousEnd, n.keys.epoch = 0, m.config.epoch
	}
	return 0
}

// compareKeys checks that every key that a living token has had works exactly when it should.
func (m *model) compareKeys(machine *fsm.Machine) error {
	for _, n := range m.all {
		for i, key := range n.keys.all {
			if i == 0 && m.tokens[key] != n {
				continue // a later token has the hash
			}
			hash, _ := machine.Rotations().Resolve(key, m.at)
			rec, alive := machine.Lookup(hash, m.at)
			if want := n.alive(m.at) && n.hasKey(key, m.at); alive != want || alive && rec.Accessor != n.rec.Accessor {
				return fmt.Errorf("key %d of token %s finds the accessor %q, want alive %v",
					i, n.rec.Accessor, rec.Accessor, want)
			}
		}
	}
	return nil
}

// keyCommand rotates a token or revokes a key. It prefers tokens that were rotated before.
func (g *generator) keyCommand() fsm.Command {
	n := g.m.tokens[g.target()]
	for _, other := range g.m.all {
		if other.keys.all != nil && other.alive(g.m.at) && g.r.IntN(2) == 0 {
			n = other
		}
	}
	if n == nil {
		return &fsm.RevokeKey{Key: hashOf(1 << 40), Leaked: true}
	}
	caller := g.caller()
	if g.r.IntN(3) == 0 {
		caller.Token = n.rec.Hash
	}
	if g.r.IntN(3) == 0 {
		keys := append([]token.Hash{n.rec.Hash}, n.keys.all...)
		key := keys[g.r.IntN(len(keys))]
		if g.r.IntN(2) == 0 {
			return &fsm.RevokeKey{Key: key, Leaked: true}
		}
		return &fsm.RevokeKey{Caller: caller, Key: key}
	}
	g.serial++
	c := &fsm.RotateToken{
		Caller: caller, Target: n.rec.Accessor, Key: hashOf(1<<41 + g.serial), Reissue: g.r.IntN(5) == 0,
	}
	if g.r.IntN(4) != 0 {
		c.OverlapEnd = g.m.at.Add(g.seconds(1, 20))
	}
	if g.r.IntN(4) != 0 {
		c.Hint = token.Hint(fmt.Sprintf("sim_…%04d", g.serial%10000))
	}
	return c
}
