package fsm

import (
	"math"
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/policy"
)

// The numbers of existing tokens and leases that one log entry counts for new keys.
const (
	recountTokenStep = 8192
	recountLeaseStep = 2048
)

// quotaCounts keeps the counts of the lease count quotas. They follow from the tokens and leases, so
// no snapshot holds them. A token counts while its own state is active: it is free in the step that
// revokes or expires it, and its descendants are free when they are reclaimed. A lease counts from
// its intent until its revocation begins or its token is reclaimed.
//
// New keys need a recount, which takes many entries in a large state. Meanwhile the former keys
// stay in force. Replicas count in different orders, so no result may depend on a partial count;
// only the number of remaining steps is replicated.
type quotaCounts struct {
	enforced *leasecount.Tally // nil without keys
	recount  *recount          // nil if enforced has the keys of the quotas

	tokens *Tokens
	leases *lease.Table
}

// recount is a tally that does not have all tokens and leases yet.
type recount struct {
	tally  *leasecount.Tally
	tokens forest.Census
	leases lease.Census
	steps  int // until it is complete on every replica
}

// setKeys starts a recount if one is needed. A small state is counted at once.
func (c *quotaCounts) setKeys(keys []leasecount.Key) {
	switch {
	case len(keys) == 0:
		c.enforced, c.recount = nil, nil
	case sameKeys(c.enforced, keys):
		c.recount = nil
	case c.recount == nil || !sameKeys(c.recount.tally, keys):
		c.recount = c.startRecount(keys)
		c.advance()
	}
	c.watch()
}

func sameKeys(t *leasecount.Tally, keys []leasecount.Key) bool {
	return slices.Equal(t.Keys(), keys)
}

// watch follows the tokens and leases only while there are keys.
func (c *quotaCounts) watch() {
	if c.enforced == nil && c.recount == nil {
		c.tokens.forest.OnActive(nil)
		c.leases.Watch(nil)
		return
	}
	c.tokens.forest.OnActive(c.tokenActive)
	c.leases.Watch(c)
}

func (c *quotaCounts) startRecount(keys []leasecount.Key) *recount {
	return &recount{
		tally: leasecount.NewTally(keys), tokens: c.tokens.forest.StartCensus(), leases: c.leases.StartCensus(),
		steps: 1 + max(c.tokens.forest.Len()/recountTokenStep, c.leases.Len()/recountLeaseStep),
	}
}

// advance takes one step of the recount, and enforces its keys after the last one.
func (c *quotaCounts) advance() {
	r := c.recount
	if r == nil {
		return
	}
	c.visit(r, recountTokenStep, recountLeaseStep)
	if r.steps--; r.steps == 0 {
		c.enforced, c.recount = r.tally, nil
	}
}

func (c *quotaCounts) visit(r *recount, tokens, leases int) {
	r.tokens.Step(c.tokens.forest, tokens, func(t forest.Token) { countToken(r.tally, t, 1) })
	r.leases.Step(c.leases, leases, func(l *lease.Lease) { c.countLease(r.tally, l, 1) })
}

// countAll returns a recount that has visited everything. Its work has no bound.
func (c *quotaCounts) countAll(keys []leasecount.Key) *recount {
	r := c.startRecount(keys)
	c.visit(r, math.MaxInt, math.MaxInt)
	return r
}

// rebuild counts a restored state. With steps above zero, the keys wanted are not in force yet.
func (c *quotaCounts) rebuild(enforced, wanted []leasecount.Key, steps int) {
	c.enforced, c.recount = nil, nil
	if len(enforced) > 0 {
		c.enforced = c.countAll(enforced).tally
	}
	if steps > 0 {
		c.recount = c.countAll(wanted)
		c.recount.steps = steps
	}
	c.watch()
}

// tokenActive is the callback of forest.Forest.OnActive.
func (c *quotaCounts) tokenActive(t forest.Token, n int) {
	if c.enforced != nil {
		countToken(c.enforced, t, n)
	}
	if r := c.recount; r != nil && !r.tokens.Awaits(t) {
		countToken(r.tally, t, n)
	}
}

// LeaseHeld implements lease.Watcher.
func (c *quotaCounts) LeaseHeld(l *lease.Lease, n int) {
	if c.enforced != nil {
		c.countLease(c.enforced, l, n)
	}
	if r := c.recount; r != nil && !r.leases.Awaits(l) {
		c.countLease(r.tally, l, n)
	}
}

// OwnerRemoved implements lease.Watcher.
func (c *quotaCounts) OwnerRemoved(number uint64) {
	if c.enforced != nil {
		c.enforced.RemoveOwner(number)
	}
	if c.recount != nil {
		c.recount.tally.RemoveOwner(number)
	}
}

// countToken ignores root tokens, with which an operator recovers from a full quota. A narrowed one
// counts: it is meant for a job or an agent.
func countToken(tally *leasecount.Tally, t forest.Token, n int) {
	if !t.HasPolicy(policy.Root) || t.Limits() != "" {
		path, role := t.Source()
		tally.AddToken(leasecount.OfToken(path, role, t.Login()), n)
	}
}

// countLease ignores a lease without its token, which only a damaged snapshot has; Check reports it.
func (c *quotaCounts) countLease(tally *leasecount.Tally, l *lease.Lease, n int) {
	if owner := c.tokens.forest.Find(l.Owner); owner != 0 {
		tally.AddLease(l.Number, leasecount.OfLease(l.Path(), c.tokens.forest.Token(owner).Login()), n)
	}
}
