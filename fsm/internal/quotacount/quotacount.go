// Package quotacount keeps the counts of the lease count quotas.
//
// Contract: the counts follow from the tokens and leases, so no snapshot holds them. A token counts
// while its own state is active: it is free in the step that revokes or expires it, and its
// descendants are free when they are reclaimed. A lease counts from its intent until its revocation
// begins or its token is reclaimed. A tied certificate counts like a lease.
//
// New keys need a recount, which takes many entries in a large state. Meanwhile the former keys
// stay in force. Replicas count in different orders, so no result may depend on a partial count;
// only the number of remaining steps is replicated.
//
// # Decisions
//
// The replicated number of steps makes a new quota start at the same index on every replica.
// Permanent counters would cost memory, and a single scan would block requests.
package quotacount

import (
	"errors"
	"math"
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/policy"
)

// The numbers of existing tokens and leases that one log entry counts for new keys.
const (
	TokenStep = 8192
	LeaseStep = 2048
)

// Counts follows the tokens and leases of one machine.
type Counts struct {
	enforced *leasecount.Tally // nil without keys
	recount  *recount          // nil if enforced has the keys of the quotas

	forest       *forest.Forest
	leases       *lease.Table
	certificates leasecount.TieTable
}

// recount is a tally that does not have all tokens and leases yet.
type recount struct {
	tally        *leasecount.Tally
	tokens       forest.Census
	leases       lease.Census
	certificates leasecount.TieCensus
	steps        int // until it is complete on every replica
}

// New returns the Counts of a state without quotas.
func New(tokens *forest.Forest, leases *lease.Table, certificates leasecount.TieTable) Counts {
	return Counts{forest: tokens, leases: leases, certificates: certificates}
}

// Enforced returns the counts of the keys in force, nil if there are none.
func (c *Counts) Enforced() *leasecount.Tally { return c.enforced }

// StepsLeft returns the number of entries until the recount is complete, 0 if there is none.
func (c *Counts) StepsLeft() int {
	if c.recount == nil {
		return 0
	}
	return c.recount.steps
}

// Check counts all tokens and leases again. keys are those of the quotas.
func (c *Counts) Check(keys []leasecount.Key) error {
	if sameKeys(c.enforced, keys) == (c.recount != nil) {
		return errors.New("the keys in force do not fit the quotas and their recount")
	}
	if c.enforced == nil {
		return nil
	}
	return c.enforced.Compare(c.countAll(c.enforced.Keys()).tally)
}

// SetKeys starts a recount if one is needed. A small state is counted at once.
func (c *Counts) SetKeys(keys []leasecount.Key) {
	switch {
	case len(keys) == 0:
		c.enforced, c.recount = nil, nil
	case sameKeys(c.enforced, keys):
		c.recount = nil
	case c.recount == nil || !sameKeys(c.recount.tally, keys):
		c.recount = c.startRecount(keys)
		c.Advance()
	}
	c.watch()
}

func sameKeys(t *leasecount.Tally, keys []leasecount.Key) bool {
	return slices.Equal(t.Keys(), keys)
}

// AwaitsRecount reports whether s has lost a limit to a quota that was moved or deleted, and has no
// count yet for the limit that takes its place. A further quota lifts no limit, and delays nothing.
func (c *Counts) AwaitsRecount(s leasecount.Subject) bool {
	r := c.recount
	isLifted := func(k leasecount.Key) bool { return r.tally.Counter(k) == nil }
	if r == nil || !slices.ContainsFunc(c.enforced.Keys(), isLifted) {
		return false
	}
	enforced := c.enforced.Match(s)
	for kind, wanted := range r.tally.Match(s) {
		if wanted != nil && (enforced[kind] == nil || enforced[kind].Key != wanted.Key) {
			return true
		}
	}
	return false
}

// watch follows the tokens and leases only while there are keys.
func (c *Counts) watch() {
	if c.enforced == nil && c.recount == nil {
		c.forest.OnActive(nil)
		c.leases.Watch(nil)
		c.certificates.Watch(nil)
		return
	}
	c.forest.OnActive(c.tokenActive)
	c.leases.Watch(c)
	c.certificates.Watch(c)
}

func (c *Counts) startRecount(keys []leasecount.Key) *recount {
	return &recount{
		tally: leasecount.NewTally(keys), tokens: c.forest.StartCensus(), leases: c.leases.StartCensus(),
		certificates: c.certificates.StartCensus(),
		steps:        1 + max(c.forest.Len()/TokenStep, c.leases.Len()/LeaseStep, c.certificates.Ties()/LeaseStep),
	}
}

// Advance takes one step of the recount, and enforces its keys after the last one.
func (c *Counts) Advance() {
	r := c.recount
	if r == nil {
		return
	}
	c.visit(r, TokenStep, LeaseStep)
	if r.steps--; r.steps == 0 {
		c.enforced, c.recount = r.tally, nil
	}
}

func (c *Counts) visit(r *recount, tokens, leases int) {
	r.tokens.Step(c.forest, tokens, func(t forest.Token) { countToken(r.tally, t, 1) })
	r.leases.Step(c.leases, leases, func(l *lease.Lease) { c.countLease(r.tally, l, 1) })
	r.certificates.Step(leases, func(t leasecount.Tie) { countTie(r.tally, t, 1) })
}

// countAll returns a recount that has visited everything. Its work has no bound.
func (c *Counts) countAll(keys []leasecount.Key) *recount {
	r := c.startRecount(keys)
	c.visit(r, math.MaxInt, math.MaxInt)
	return r
}

// Rebuild counts a restored state. With steps above zero, the keys wanted are not in force yet.
func (c *Counts) Rebuild(enforced, wanted []leasecount.Key, steps int) {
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
func (c *Counts) tokenActive(t forest.Token, n int) {
	if c.enforced != nil {
		countToken(c.enforced, t, n)
	}
	if r := c.recount; r != nil && !r.tokens.Awaits(t) {
		countToken(r.tally, t, n)
	}
}

// LeaseHeld implements lease.Watcher.
func (c *Counts) LeaseHeld(l *lease.Lease, n int) {
	if c.enforced != nil {
		c.countLease(c.enforced, l, n)
	}
	if r := c.recount; r != nil && !r.leases.Awaits(l) {
		c.countLease(r.tally, l, n)
	}
}

// OwnerRemoved implements lease.Watcher.
func (c *Counts) OwnerRemoved(number uint64) {
	if c.enforced != nil {
		c.enforced.RemoveOwner(number)
	}
	if c.recount != nil {
		c.recount.tally.RemoveOwner(number)
	}
}

// TieHeld implements leasecount.TieWatcher.
func (c *Counts) TieHeld(t leasecount.Tie, n int) {
	if c.enforced != nil {
		countTie(c.enforced, t, n)
	}
	if r := c.recount; r != nil && !r.certificates.Awaits(t) {
		countTie(r.tally, t, n)
	}
}

// HolderEnded implements leasecount.TieWatcher.
func (c *Counts) HolderEnded(number uint64) { c.OwnerRemoved(number | holderBit) }

// holderBit tells the holders of certificates from the owners of leases in a tally.
const holderBit = 1 << 63

func countTie(tally *leasecount.Tally, t leasecount.Tie, n int) {
	tally.AddLease(t.Holder|holderBit, t.Subject, n)
}

// countToken ignores root tokens, with which an operator recovers from a full quota. A narrowed one
// counts: it is meant for a job or an agent.
func countToken(tally *leasecount.Tally, t forest.Token, n int) {
	if IsPlainRoot(t) {
		return
	}
	path, role := t.Source()
	if login := t.Login(); login.Account != "" && t.HasPolicy(policy.Wrapping) {
		tally.AddToken(leasecount.OfWrapping(path, login), n)
	} else {
		tally.AddToken(leasecount.OfToken(path, role, login), n)
	}
}

// IsPlainRoot reports whether t has the root policy and no limits.
func IsPlainRoot(t forest.Token) bool { return t.HasPolicy(policy.Root) && t.Limits() == "" }

// countLease ignores a lease without its token, which only a damaged snapshot has; Check reports it.
func (c *Counts) countLease(tally *leasecount.Tally, l *lease.Lease, n int) {
	if owner := c.forest.Find(l.Owner); owner != 0 {
		tally.AddLease(l.Number, leasecount.OfLease(l.Path(), c.forest.Token(owner).Login()), n)
	}
}
