package explorer

import (
	"fmt"
	"slices"
	"time"
)

// ownLock is a lock with which one login has suspended another one of its owner. The locked token does nothing
// else, so it is not among the credentials of the model.
type ownLock struct {
	by, locked *credential
	at         time.Time
}

func ownLockStep(g *theftGenerator) theftStep {
	name := g.credential(func(c *credential) bool { return c.maker == nil && c.kind == serviceToken })
	first := g.IntN(len(theftAccounts))
	return stepWith(name, "locks a login of its owner at another method", func(t *theft, by *credential) {
		others := slices.Concat(theftAccounts[first:], theftAccounts[:first])
		i := slices.IndexFunc(others, func(a *account) bool { return a.mount != by.method && t.ownerOf[a.mount] == by.owner })
		if i < 0 {
			return
		}
		locked := t.loginAs(others[i])
		if locked == nil || locked.id == "" {
			return
		}
		locked.name = "the token that " + by.name + " has locked"
		request := post(fmt.Sprint("sys/grove/own/locks/step-", t.w.stepNumber), object{"accessor": locked.id})
		if r, _ := t.act("lock", by, request, delivery{}); r != nil {
			t.locks = append(t.locks, ownLock{by, locked, t.w.now})
		}
	})
}

// forgetLocksOfSource follows an ending that may lift locks, because the operator has named their holder.
func (t *theft) forgetLocksOfSource() {
	t.locks = slices.DeleteFunc(t.locks, func(l ownLock) bool { return t.incident.mayReport(l.by, l.at) })
}

// checkLocks requires that no ending has given access.
func (t *theft) checkLocks() {
	for _, l := range t.locks {
		t.judge("use a locked token", l.locked, lockedByOwner, t.w.send(get("auth/token/lookup-self").as(l.locked.secret())).ok())
	}
}
