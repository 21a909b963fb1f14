package check

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// restorableState is the state of a restoringCluster.
type restorableState struct {
	tokens []simulatedToken
	locks  map[uint64]history.Operation // the creation of each lock, by ID
	paid   map[uint64]bool              // by the ID of a request: whether it took the last use
}

func (s *restorableState) clone() *restorableState {
	return &restorableState{slices.Clone(s.tokens), maps.Clone(s.locks), maps.Clone(s.paid)}
}

func (s *restorableState) alive(t history.Token) bool {
	return t == 0 || int(t) < len(s.tokens) && !s.tokens[t].dead && s.alive(s.tokens[t].parent)
}

func (s *restorableState) locked(t history.Token) bool {
	for _, l := range s.locks {
		for a := t; a != 0; a = s.tokens[a].parent {
			if a == l.Token && (l.Request.Coverage == history.WholeTree || (a == t) == (l.Request.Coverage == history.TokenOnly)) {
				return true
			}
		}
	}
	return false
}

// restoringCluster generates random histories of a correct cluster with locks, stale reads,
// gateways and restores. Like simulatedCluster, it applies each operation at one moment between its
// start and its return.
type restoringCluster struct {
	rand           *rand.Rand
	now            time.Duration
	state          *restorableState
	backup         *restorableState // nil between a restore and the next save
	stale          *restorableState // at most half a second old
	known          []history.Token  // whose creation was acknowledged
	lastCheck      map[history.Token]uint64
	lastID, saveID uint64
	ops            []history.Operation
}

// step performs the nth operation. A backup is saved and restored every 1,500 steps.
func (c *restoringCluster) step(n int) {
	c.now += time.Duration(1+c.rand.IntN(2000)) * time.Microsecond
	lag := func() time.Duration { return time.Duration(c.rand.IntN(8000)) * time.Microsecond }
	o := history.Operation{Number: uint64(n + 1), Outcome: yes, Invoke: c.now - lag(), Return: c.now + lag()}
	if n%250 == 0 {
		c.stale = c.state.clone()
	}
	c.lastID++
	switch {
	case n%1500 == 500:
		c.backup, c.saveID = c.state.clone(), c.lastID
		o.Kind, o.Request.ID = history.Save, c.saveID
	case n%1500 == 600:
		c.restore(&o)
	default:
		c.request(&o)
		if c.rand.IntN(40) == 0 {
			o.Outcome, o.Answer = maybe, history.Answer{}
		} else if o.Kind == history.Create && o.Outcome == yes {
			c.known = append(c.known, o.Token)
		}
	}
	c.ops = append(c.ops, o)
}

func (c *restoringCluster) restore(o *history.Operation) {
	o.Kind, o.Request.ID = history.Restore, c.saveID
	maps.Copy(c.backup.locks, c.state.locks)
	copy(c.backup.tokens, c.state.tokens)
	maps.DeleteFunc(c.backup.paid, func(_ uint64, lastUse bool) bool { return lastUse })
	for _, later := range c.state.tokens[len(c.backup.tokens):] {
		c.backup.tokens = append(c.backup.tokens, simulatedToken{parent: later.parent, limit: later.limit, dead: true})
	}
	c.state, c.backup = c.backup, nil
}

// request performs a random operation, mostly on a recent token.
func (c *restoringCluster) request(o *history.Operation) {
	n := c.rand.IntN(40)
	if len(c.known) == 0 || n < 2 {
		c.create(o)
		return
	}
	recent := 30
	if c.rand.IntN(8) == 0 {
		recent = 400
	}
	o.Token = c.known[max(0, len(c.known)-1-c.rand.IntN(recent))]
	lockIDs := slices.Sorted(maps.Keys(c.state.locks))
	if n == 20 {
		o.Token = c.lockedToken()
	}
	t := &c.state.tokens[o.Token]
	switch {
	case n < 9 && t.limit == 0:
		o.By = o.Token
		c.create(o)
	case n < 16:
		o.Kind, o.By = history.Use, o.Token
		c.use(o)
	case n < 21:
		o.Kind, o.By = history.StaleUse, o.Token
		if t.limit > 0 || !c.stale.alive(o.Token) || c.stale.locked(o.Token) {
			c.use(o)
		}
	case n < 31:
		c.check(o)
	case n < 36:
		if o.Kind = history.Lookup; c.state.alive(o.Token) {
			o.Answer.Left = t.left
		} else {
			o.Outcome, o.Answer.Status = no, 403
		}
	case n < 37:
		o.Kind, t.dead, t.revoked = history.Revoke, true, true
	case len(lockIDs) < 8:
		coverages := []history.Coverage{history.TokenOnly, history.DescendantsOnly, history.WholeTree}
		o.Kind, o.Request = history.Lock, history.Request{ID: c.lastID, Coverage: coverages[c.rand.IntN(len(coverages))]}
		c.state.locks[c.lastID] = *o
	default:
		o.Kind, o.Token, o.Request.ID = history.Unlock, 0, lockIDs[4+c.rand.IntN(len(lockIDs)-4)] // the first locks stay
		delete(c.state.locks, o.Request.ID)
	}
}

// lockedToken returns the oldest known token that is alive and locked, or else the oldest one.
func (c *restoringCluster) lockedToken() history.Token {
	return c.known[max(0, slices.IndexFunc(c.known, func(t history.Token) bool { return c.state.alive(t) && c.state.locked(t) }))]
}

// admit refuses a dead or locked caller.
func (c *restoringCluster) admit(o *history.Operation) bool {
	if alive := c.state.alive(o.By); !alive || c.state.locked(o.By) {
		o.Outcome, o.Answer = no, history.Answer{Status: 403, Locked: alive}
	}
	return o.Outcome == yes
}

func (c *restoringCluster) create(o *history.Operation) {
	o.Kind, o.Token, o.Request = history.Create, history.Token(len(c.state.tokens)), history.Request{TTL: 3 * time.Hour, Path: "p"}
	if o.By != 0 && c.rand.IntN(2) == 0 {
		o.Request.Uses = 1 + c.rand.Int32N(3)
	}
	c.state.tokens = append(c.state.tokens, simulatedToken{parent: o.By, limit: o.Request.Uses, left: o.Request.Uses, dead: !c.admit(o)})
}

func (c *restoringCluster) use(o *history.Operation) {
	if t := &c.state.tokens[o.Token]; c.admit(o) && t.limit > 0 {
		t.left--
		t.dead, o.Answer.Left = t.left == 0, t.left
	}
}

// check charges a new request, or repeats the token's last one.
func (c *restoringCluster) check(o *history.Operation) {
	if c.lastCheck[o.Token] == 0 || c.rand.IntN(2) == 0 {
		c.lastCheck[o.Token] = c.lastID
	}
	o.Kind, o.By, o.Request.ID = history.Authorize, o.Token, c.lastCheck[o.Token]
	t := &c.state.tokens[o.Token]
	switch lastUse, paid := c.state.paid[o.Request.ID]; {
	case !paid:
		if c.use(o); o.Outcome == yes {
			c.state.paid[o.Request.ID] = t.dead
		}
	case !lastUse || t.revoked || !c.state.alive(t.parent) || c.state.locked(o.Token):
		c.admit(o)
	}
	if o.Outcome == no {
		o.Answer.Status = 401
	}
}

// TestRandomWithRestores checks that no violation is reported for a correct cluster, and that the
// histories reach the rules.
func TestRandomWithRestores(t *testing.T) {
	t.Parallel()
	counts := map[Case]int{}
	for seed := range uint64(10) {
		state := &restorableState{make([]simulatedToken, 1), map[uint64]history.Operation{}, map[uint64]bool{}}
		c := &restoringCluster{rand: rand.New(rand.NewPCG(seed, 2)), now: time.Second, state: state, lastCheck: map[history.Token]uint64{}}
		for n := range 4000 {
			c.step(n)
		}
		s := newHistory().fault(0, 3_600_000, 0)
		s.h.Operations = c.ops
		slices.SortFunc(s.h.Operations, func(a, b history.Operation) int { return int(a.Return - b.Return) })
		r := Run(&s.h, FromEvents(s.h.Events, 3), budget)
		for _, v := range r.Violations {
			t.Errorf("seed %d: %s", seed, v)
		}
		for _, judged := range r.Judged {
			counts[judged.Case] += judged.Count
		}
	}
	// These histories have no entities, quotas, rotations, budgets, secrets or idle phases, whose rules
	// have tests of their own.
	absent := []Case{
		caseSimultaneousLogin, caseDisabled, caseEnabled, caseQuotaFull, caseQuotaRoom, caseQuotaFreed,
		caseWorkingKey, caseEndedKey, caseRepeatedRotation, caseBudgetLeft, caseBudgetEmpty, caseBudgetRace,
		caseCustomerBudget,
	}
	for _, c := range cases[:slices.Index(cases, caseSecret)] {
		if counts[c] == 0 && !slices.Contains(absent, c) {
			t.Errorf("no history has the case %q", c)
		}
	}
}
