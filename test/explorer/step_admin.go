package explorer

import (
	"fmt"
	"slices"
	"time"
)

// administratorStep draws any step of the administrator but those with backups.
func administratorStep(g *generator) step {
	switch g.IntN(10) {
	case 0:
		return treeLockStep(g, g.target())
	case 1:
		return revocationStep(g, g.target())
	}
	return pick(g, timeStep, timeStep, ownerLockStep, groupLockStep, unlockStep, disablingStep, disablingStep,
		enablingStep,
		deletionStep, offboardingStep, membershipStep, policyStep, policyStep, mountRevocationStep)(g)
}

// adminStep returns a step of the administrator. play reports whether it has changed something.
func adminStep(name, text string, play func(w *world) bool) step {
	return step{text: "the administrator " + text, play: func(w *world) {
		w.tally.count("administrator: "+name, admitted, play(w))
	}}
}

func timeStep(g *generator) step {
	d := pick(g, 11*time.Minute, 11*time.Minute, 35*time.Minute, 61*time.Minute)
	return step{text: fmt.Sprint(d, " pass"), play: func(w *world) { w.advance(d) }}
}

// addLock writes a lock of the administrator.
func (w *world) addLock(l *lock, fields object) bool {
	l.name, l.end = fmt.Sprint("lock-", w.stepNumber), w.now.Add(2*time.Hour)
	fields["ttl"] = "2h"
	if !w.administer(post("sys/grove/locks/"+l.name, fields)) {
		return false
	}
	w.locks = append(w.locks, l)
	return true
}

// tokenStep returns a step of the administrator on a token with an accessor.
func tokenStep(name, text, target string, play func(w *world, t *token) bool) step {
	return adminStep(name, text, func(w *world) bool {
		k := w.named[target]
		return k != nil && k.token.accessor != "" && w.isStored(k.token) && play(w, k.token)
	})
}

func treeLockStep(_ *generator, target string) step {
	return tokenStep("lock a tree", "locks "+target+" with its descendants", target, func(w *world, t *token) bool {
		return w.addLock(&lock{tree: t}, object{"filter": fmt.Sprintf("accessor == %q", t.accessor)})
	})
}

func revocationStep(g *generator, target string) step {
	if g.percent(70) {
		return tokenStep("revoke", "revokes "+target, target, func(w *world, t *token) bool {
			w.mustAdminister(post("auth/token/revoke-accessor", object{"accessor": t.accessor}))
			t.revoked = true
			return true
		})
	}
	return tokenStep("revoke alone", "revokes "+target+" without its children", target, func(w *world, t *token) bool {
		if t.current.value == "" || !w.administer(post("auth/token/revoke-orphan", object{"token": t.current.value})) {
			return false
		}
		t.revoked = true
		for _, below := range w.tokens {
			if below.descendsFrom(t) {
				below.rateHolder = below // the administrator's sudo has cut it off from its holder's count
			}
		}
		for _, child := range w.tokens {
			if child.parent == t && !child.batch {
				child.parent = nil
			}
		}
		return true
	})
}

func mountRevocationStep(g *generator) step {
	mount := pick(g, g.accounts...).mount
	return adminStep("revoke a mount's tokens", "revokes the prefix auth/"+mount, func(w *world) bool {
		w.mustAdminister(post("sys/leases/revoke-prefix/auth/"+mount+"/", object{}))
		w.revokeLogins(mount)
		return true
	})
}

func (w *world) revokeLogins(mount string) {
	for _, t := range w.tokens {
		t.revoked = t.revoked || t.isLogin && t.proof.account.mount == mount
	}
}

func groupLockStep(g *generator) step {
	d := pick(g, groupDefinitions...)
	return adminStep("lock a group", "locks the group "+d.name, func(w *world) bool {
		return w.addLock(&lock{group: d.group}, object{"filter": fmt.Sprintf("group == %q", d.name)})
	})
}

func unlockStep(g *generator) step {
	locks := slices.DeleteFunc(slices.Clone(g.w.locks), func(l *lock) bool { return l.holder != nil || l.lifted })
	if len(locks) == 0 {
		return timeStep(g)
	}
	name := pick(g, locks...).name
	return adminStep("unlock", "lifts "+name, func(w *world) bool {
		l := w.lockNamed(name)
		if l == nil || !w.administer(call{method: "DELETE", path: "sys/grove/locks/" + name}) {
			return false
		}
		l.lifted = true
		return true
	})
}

// entityStep returns a step of the administrator on the entity of a random account.
func entityStep(g *generator, name, text string, play func(w *world, e *entity) bool) step {
	a := pick(g, g.accounts...)
	return adminStep(name,
		fmt.Sprintf(text, fmt.Sprintf("the entity of %s at auth/%s", a.alias, a.mount)), func(w *world) bool {
			e := w.entityOf(a)
			return e != nil && play(w, e)
		})
}

func ownerLockStep(g *generator) step {
	return entityStep(g, "lock an owner", "locks %s", func(w *world, e *entity) bool {
		return w.addLock(&lock{owner: e}, object{"filter": fmt.Sprintf("owner == %q", e.id)})
	})
}

func (w *world) setDisabled(e *entity, disabled bool) bool {
	w.mustAdminister(post("identity/entity/id/"+e.id, object{"disabled": disabled}))
	e.disabled, e.wasStopped = disabled, e.wasStopped || disabled
	return true
}

func disablingStep(g *generator) step {
	return entityStep(g, "disable", "disables %s", func(w *world, e *entity) bool { return w.setDisabled(e, true) })
}

func enablingStep(g *generator) step {
	return entityStep(g, "enable", "enables %s", func(w *world, e *entity) bool { return w.setDisabled(e, false) })
}

func deletionStep(g *generator) step {
	return entityStep(g, "delete", "deletes %s", func(w *world, e *entity) bool {
		w.mustAdminister(call{method: "DELETE", path: "identity/entity/id/" + e.id})
		e.deleted = true
		return true
	})
}

func offboardingStep(g *generator) step {
	text, disable := "offboards %s", g.percent(40)
	if disable {
		text = "offboards and disables %s"
	}
	return entityStep(g, "offboard", text, func(w *world, e *entity) bool {
		w.mustAdminister(post("sys/grove/entities/"+e.id+"/offboard", object{"disable": disable}))
		e.disabled, e.wasStopped = e.disabled || disable, true
		for _, t := range w.tokens {
			t.offboarded = t.offboarded || t.owner == e
		}
		return true
	})
}

func membershipStep(g *generator) step {
	d, join := pick(g, groupDefinitions...), g.percent(75)
	text := "makes %s the only internal member of " + d.name
	if !join {
		text = "removes the internal members of " + d.name + ", such as %s"
	}
	return entityStep(g, "change a group", text, func(w *world, e *entity) bool {
		members := []string{}
		for _, other := range w.entities {
			other.groups[internalGroups] &^= d.group
		}
		if join {
			members = append(members, e.id)
			e.groups[internalGroups] |= d.group
		}
		w.mustAdminister(post("identity/group/name/"+d.name+"-"+internalGroups, object{"member_entity_ids": members}))
		return true
	})
}

var changingPolicies = []string{"staff", "staff", "guarded", "customer", "contractor", "auditor", "operator"}

// policyStep rewrites a policy with one right less or one more deny, or deletes it.
func policyStep(g *generator) step {
	name := pick(g, changingPolicies...)
	p := initialPolicies[name]
	right := pick(g, readShop, readPayroll, useSecrets, createOrphan, useRoles, followEvents, createWithSudo,
		encrypt|signRequests|revokeCertificates, askForAccess, approveAccess)
	switch n := g.IntN(10); {
	case n == 0:
		return adminStep("delete a policy", "deletes the policy "+name, func(w *world) bool {
			w.mustAdminister(call{method: "DELETE", path: "sys/policies/acl/" + name})
			delete(w.policies, name)
			return true
		})
	case n < 5 && right != createWithSudo:
		p.grants, p.denies = p.grants&^right, p.denies|right
	case n < 8:
		p.grants &^= right
	default:
		p.grants |= right
	}
	if p.denies.has(useSecrets) {
		p.denies |= useProdSecrets
	}
	return policyWriteStep(name, p, pick(g, 0, 0, 0, 10*time.Minute))
}

func policyWriteStep(name string, p policy, ttl time.Duration) step {
	text := fmt.Sprintf("writes the policy %s, which grants %v and denies %v", name, p.grants, p.denies)
	if ttl != 0 {
		text += fmt.Sprint(" for ", ttl)
	}
	return adminStep("change a policy", text, func(w *world) bool {
		w.mustAdminister(post("sys/policies/acl/"+name, object{"policy": p.text(), "ttl": ttl.String()}))
		if ttl != 0 {
			p.end = w.now.Add(ttl)
		}
		w.policies[name] = p
		return true
	})
}

func saveStep(*generator) step {
	return adminStep("save", "saves a backup", func(w *world) bool {
		var err error
		w.snapshot, err = stateOf(w.node.machine)
		w.node.check(err)
		w.node.markMoment()
		w.backup = w.save()
		w.moment, w.mistake = w.backup, nil
		// A backup is a position in the log. Until the next entry, a new batch token counts as part of it.
		w.mustAdminister(post("cubbyhole/backup", object{"saved": true}))
		return true
	})
}

func restoreStep(g *generator) step {
	if g.w.backup == nil {
		return saveStep(g)
	}
	text, revive, model := "restores the backup", g.percent(40), (*world).restore
	if revive {
		text, model = text+" and revives its credentials", (*world).revive
	}
	return adminStep("restore", text, func(w *world) bool {
		if w.backup == nil {
			return false
		}
		w.goBack(w.backup, func() { w.node.restore(w.snapshot, revive) },
			func(b *backup, stored map[*token]bool) { model(w, b, stored) })
		return true
	})
}

func rewindStep(g *generator) step {
	if g.w.moment == nil {
		return saveStep(g)
	}
	return adminStep("go back to a moment", "goes back to the moment of the backup", func(w *world) bool {
		if w.moment == nil {
			return false
		}
		w.goBack(w.moment, func() { w.node.rewind() }, w.rewind)
		return true
	})
}

// switchStep changes nothing in the model, because a planned switch loses no write.
func switchStep(*generator) step {
	return adminStep("switch sites", "demotes the primary, and promotes the standby", func(w *world) bool {
		w.standby = w.node.switchSites(w.standby)
		w.beginTimeline()
		return true
	})
}

// goBack returns the server and the model to an earlier state.
func (w *world) goBack(b *backup, server func(), model func(b *backup, stored map[*token]bool)) {
	stored := map[*token]bool{}
	for _, t := range w.tokens {
		stored[t] = w.isStored(t)
	}
	for _, c := range w.certificates {
		c.mayBeRevoked = c.mayBeRevoked || b.changesEndOf(c.holder)
	}
	server()
	model(b, stored)
	w.beginTimeline()
}

// beginTimeline forgets what the server does when it replaces its state.
func (w *world) beginTimeline() {
	w.moment, w.mistake = nil, nil
	w.endRequests(anyToken)
	w.endCodes(anyToken)
	clear(w.rates) // the quota is written again
	for _, seen := range w.seen {
		seen.repeatable = nil
	}
}
