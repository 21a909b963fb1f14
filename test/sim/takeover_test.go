package sim

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// copiedLease is a lease of the model.
type copiedLease struct {
	id        string
	owner     *modelToken
	renewable bool
	expires   token.Instant
	latest    token.Instant // no cluster can renew it beyond that
	revoked   bool
	inherited bool // the original cluster may still use its resource
}

func (l *copiedLease) ended(now token.Instant) bool {
	return l.revoked || l.expires <= now || !l.owner.alive(now)
}

// takeoverRun simulates a cluster whose backup is restored in another one. That copy may remove the resource of
// an inherited lease only on request, after the takeover, or when the original cannot renew the lease any more.
type takeoverRun struct {
	*featureRun
	hook   string // the UUID of the mount hookMount
	tokens []*modelToken
	leases []*copiedLease
	isCopy bool
}

func TestTakeoverAgreesWithAModel(t *testing.T) {
	t.Parallel()
	simulate := func(f *featureRun) error { return (&takeoverRun{featureRun: f}).simulate() }
	simulateFeature(t, simulate, "held", "due at its maximum", "renewed", "released by its ID", "released by its token",
		"released by the takeover", "own lease due")
}

func (c *takeoverRun) simulate() error {
	err := c.enableHook()
	for i := 0; i < 160 && err == nil; i++ {
		switch {
		case i%80 == 40: // the second copy may be that of a copy
			err = c.restoreElsewhere()
		case c.r.IntN(60) == 0:
			err = c.takeOver()
		default:
			err = c.step()
		}
		err = cmp.Or(err, c.send(&fsm.ExpireTokens{Limit: 1000}, 0), c.compareLeases())
	}
	return err
}

func (c *takeoverRun) step() error {
	switch kind := c.r.IntN(40); {
	case kind < 4 || !slices.ContainsFunc(c.tokens, c.isAlive):
		return c.createToken()
	case kind < 18 || len(c.leases) == 0:
		return c.issue()
	case kind < 24:
		return c.renew(pickOf(c.r, c.leases))
	case kind < 26:
		l := pickOf(c.r, c.leases)
		c.release(l, "released by its ID")
		l.revoked = true
		return c.send(&fsm.RevokeLease{Caller: c.root(), ID: l.id}, 0)
	case kind < 27:
		return c.revokeToken(pickOf(c.r, c.leases).owner)
	case kind < 28 && c.r.IntN(2) == 0:
		return c.replaceHook()
	case kind < 33:
		return c.finishRevocation(pickOf(c.r, c.leases))
	}
	c.model.at = c.model.at.Add(c.minutes(10))
	return nil
}

func (c *takeoverRun) minutes(most int) time.Duration {
	return time.Duration(1+c.r.IntN(most)) * time.Minute
}

func (c *takeoverRun) isAlive(t *modelToken) bool { return t.alive(c.model.at) }

func (c *takeoverRun) enableHook() error {
	c.hook = c.newName("u")
	return c.send(&fsm.EnableMount{Caller: c.root(), Mount: newMount(hookMount, c.hook)}, 0)
}

// replaceHook ends all leases, and releases none.
func (c *takeoverRun) replaceHook() error {
	for _, l := range c.leases {
		l.revoked = true
	}
	return cmp.Or(c.send(&fsm.DisableMount{Caller: c.root(), Path: hookMount}, 0), c.enableHook())
}

func (c *takeoverRun) createToken() error {
	c.serial++
	t := &modelToken{rec: token.Record{
		Hash: hashOf(c.serial), Accessor: accessorOf(c.serial), Parent: c.gen.root, Type: token.Service,
		Path: "auth/token/create", Policies: []string{policy.Default}, TTL: c.minutes(120),
	}}
	create := &fsm.CreateToken{Caller: c.root(), Token: t.rec}
	t.rec.Deadline = c.model.at.Add(t.rec.TTL)
	c.tokens = append(c.tokens, t)
	return c.send(create, 0)
}

func (c *takeoverRun) transaction(caller token.Hash) fsm.Transact {
	return fsm.Transact{Caller: fsm.Caller{Token: caller, Epoch: c.machine.Epoch()}, Mount: hookMount, UUID: c.hook}
}

func (c *takeoverRun) issue() error {
	owner := pickOf(c.r, slices.DeleteFunc(slices.Clone(c.tokens), func(t *modelToken) bool { return !c.isAlive(t) }))
	d := fsm.LeaseDraft{ID: c.newName(hookMount + "a/"), TTL: c.minutes(30), Renewable: c.r.IntN(4) != 0}
	d.MaxTTL = d.TTL + c.minutes(60)
	l := &copiedLease{id: d.ID, owner: owner, renewable: d.Renewable, expires: c.model.at.Add(d.TTL)}
	l.latest = l.expires
	if l.renewable {
		l.latest = c.model.at.Add(d.MaxTTL)
	}
	c.leases = append(c.leases, l)
	return c.send(&fsm.IssueLease{Step: c.transaction(owner.rec.Hash), Draft: d}, 0)
}

// renew prolongs a lease, which stays inherited.
func (c *takeoverRun) renew(l *copiedLease) error {
	renew := &fsm.RenewLease{Step: c.transaction(c.gen.root), ID: l.id, Expires: l.expires.Add(c.minutes(30))}
	if l.ended(c.model.at) || !l.renewable {
		return c.send(renew, fsm.Invalid)
	}
	if l.inherited {
		c.cases["renewed"]++
	}
	l.expires = min(renew.Expires, l.latest)
	return c.send(renew, 0)
}

func (c *takeoverRun) release(l *copiedLease, how string) {
	if l.inherited && c.model.at < l.latest {
		c.cases[how]++
	}
	l.inherited = false
}

// revokeToken also releases the leases of a token that has ended before.
func (c *takeoverRun) revokeToken(t *modelToken) error {
	t.revoked = true
	for _, l := range c.leases {
		if l.owner == t {
			c.release(l, "released by its token")
		}
	}
	return c.send(&fsm.RevokeToken{Caller: c.root(), Target: fsm.Target{Token: t.rec.Hash}}, 0)
}

func (c *takeoverRun) takeOver() error {
	c.isCopy = false
	for _, l := range c.leases {
		c.release(l, "released by the takeover")
	}
	return c.send(&fsm.TakeOver{Caller: c.root()}, 0)
}

// finishRevocation is the step of a worker, if the lease is due.
func (c *takeoverRun) finishRevocation(l *copiedLease) error {
	turn, isDue := c.dueRevocations()[l.id]
	if !isDue {
		return nil
	}
	c.leases = slices.DeleteFunc(c.leases, func(other *copiedLease) bool { return other == l })
	return c.send(&fsm.FinishRevocation{ID: l.id, Turn: turn}, 0)
}

// restoreElsewhere continues in a new cluster, which restores a backup some minutes after it was taken.
func (c *takeoverRun) restoreElsewhere() error {
	backup, err := c.before.restore()
	if err != nil {
		return err
	}
	c.isCopy = true
	for _, l := range c.leases {
		l.inherited = l.inherited || !l.ended(c.model.at)
	}
	c.model.at = c.model.at.Add(c.minutes(5))

	initialize := c.gen.initialize().(*fsm.Initialize)
	initialize.ClusterID = c.newName("staging-")
	c.machine, c.index = fsm.New(), 0
	if c.before, err = checkpointOf(c.machine); err != nil {
		return err
	}
	if err := cmp.Or(c.send(initialize, 0), c.send(&fsm.SetClusterVersion{Version: fsm.ClusterVersion}, 0)); err != nil {
		return err
	}
	backup.MergeClusterState(c.machine)
	c.machine, c.index = backup, backup.Index()
	c.before, err = checkpointOf(c.machine)
	return err
}

func (c *takeoverRun) compareLeases() error {
	now, due := c.model.at, c.dueRevocations()
	if got := c.machine.Freeze().LastRestore(); got.Copy != c.isCopy {
		return fmt.Errorf("the last restore is %+v, want a copy: %t", got, c.isCopy)
	}
	for _, l := range c.leases {
		got, alive := c.machine.Leases().Get(l.id, now)
		if alive == l.ended(now) || (alive && got.Expires != l.expires) {
			return fmt.Errorf("at %d, lease %s is alive: %t until %d, want %+v", now, l.id, alive, got.Expires, *l)
		}
		held := !alive && l.inherited && now < l.latest
		if _, isDue := due[l.id]; isDue != (!alive && !held) {
			return fmt.Errorf("at %d, the revocation of %+v is due: %t, want the opposite", now, *l, isDue)
		}
		switch {
		case held:
			c.cases["held"]++
		case !alive && l.inherited:
			c.cases["due at its maximum"]++
		case !alive && c.isCopy && !l.revoked:
			c.cases["own lease due"]++
		}
	}
	return nil
}
