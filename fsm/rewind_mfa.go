package fsm

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/ordered"
)

// enforcementTargets returns the lists by which e selects logins.
func enforcementTargets(e *mfa.Enforcement) [4]*[]string {
	return [4]*[]string{&e.MountAccessors, &e.MountTypes, &e.Groups, &e.Entities}
}

// keepEnforcement notes what the write of an enforcement takes away: the logins without a passcode of
// its targets, and the methods that it does not accept.
func (rw *Rewind) keepEnforcement(name string) {
	written := rw.history.mfa
	before, _ := rw.step.mfa.Enforcement(name)
	after, _ := written.Enforcement(name)
	target := "MFA enforcement " + name
	for i, list := range enforcementTargets(&after) {
		for _, added := range *list {
			rw.step.repeats = slices.Contains(*enforcementTargets(&before)[i], added)
			element := listElement{"targets " + strconv.Itoa(i), name, added}
			rw.takeElement(element, LaterEnforcement, target, func(m *Machine) bool {
				e, _ := m.mfa.Enforcement(name)
				return !slices.Contains(*enforcementTargets(&e)[i], added)
			}, func() {
				e, stored := rw.past.mfa.Enforcement(name)
				if !stored {
					e = mfa.Enforcement{ID: after.ID, Name: name, Methods: after.Methods, Version: after.Version}
				}
				list := enforcementTargets(&e)[i]
				*list = mfa.SortedSet(append(slices.Clone(*list), added))
				rw.putEnforcement(e, written)
			})
		}
	}
	own, _ := rw.past.mfa.Enforcement(name)
	rw.enforcedMethods[name] = mfa.SortedSet(slices.Concat(rw.enforcedMethods[name], own.Methods, before.Methods))
	for _, method := range rw.enforcedMethods[name] {
		rw.step.repeats = !slices.Contains(before.Methods, method)
		rw.takeElement(listElement{"methods", name, method}, LaterEnforcement, target, func(m *Machine) bool {
			e, stored := m.mfa.Enforcement(name)
			return !stored || slices.Contains(e.Methods, method)
		}, func() {
			if e, stored := rw.past.mfa.Enforcement(name); stored {
				if e.Methods = without(e.Methods, method); len(e.Methods) == 0 {
					e.Methods = after.Methods
				}
				rw.putEnforcement(e, written)
			}
		})
	}
}

// putEnforcement stores e in the copy. written is the history after the write that e follows from. It
// provides the missing methods, and its own enforcement if e has too many targets.
func (rw *Rewind) putEnforcement(e mfa.Enforcement, written MFA) {
	t := &rw.past.mfa.table
	if e.Check() != nil {
		e, _ = written.Enforcement(e.Name)
	}
	for _, id := range e.Methods {
		if method, _ := written.Method(id); !t.HasMethod(id) {
			if _, taken := t.Method(method.Name); taken {
				method.Name = ""
			}
			present, _ := rw.history.mfa.Method(id)
			method.SelfEnrollment = method.SelfEnrollment && present.SelfEnrollment
			_ = t.PutMethod(method) // the history has accepted it, and the bound is for version 0
		}
	}
	_ = t.PutEnforcement(e) // likewise
}

// keepSelfEnrollmentEnd notes that a method does not let a password alone enroll.
func (rw *Rewind) keepSelfEnrollmentEnd(id string) {
	before, _ := rw.step.mfa.Method(id)
	if own, _ := rw.past.mfa.Method(id); !before.SelfEnrollment && !own.SelfEnrollment {
		return
	}
	rw.step.repeats = !before.SelfEnrollment
	element := listElement{"self-enrollment", id, ""}
	rw.takeElement(element, LaterEnforcement, "end of self-enrollment for MFA method "+id, func(m *Machine) bool {
		method, stored := m.mfa.Method(id)
		return !stored || method.SelfEnrollment
	}, func() { rw.endSelfEnrollment(id) })
}

func (rw *Rewind) endSelfEnrollment(id string) {
	if method, _ := rw.past.mfa.Method(id); method.SelfEnrollment {
		method.SelfEnrollment = false
		_ = rw.past.mfa.table.PutMethod(method) // it was valid before
	}
}

// endedMethod is an MFA method whose deletion holds, with the name of that change.
type endedMethod struct{ id, change string }

// keepMethodDeletion also handles a later method, which an enforcement may bring into the copy.
func (rw *Rewind) keepMethodDeletion(id string) {
	ended := endedMethod{id, rw.stepName().String()}
	exists := func(m *Machine) bool { return m.mfa.table.HasMethod(id) }
	remove := func() { rw.endedMethods = append(rw.endedMethods, ended) }
	if method, _ := rw.past.mfa.Method(id); exists(rw.past) {
		rw.takeAway(LaterDeletion, "MFA method "+method.Label(), exists, remove)
	} else if rw.step.mfa.table.HasMethod(id) {
		rw.addRemoval(exists, remove)
	}
}

// endMethods deletes methods from the copy, whose enforcements must have their final methods.
func (rw *Rewind) endMethods() {
	for _, m := range rw.endedMethods {
		if names := rw.deleteMethod(m.id); len(names) > 0 {
			rw.annotate(m.change, " (stays without secrets for the enforcement "+strings.Join(names, ", ")+")")
		}
	}
}

// deleteMethod deletes a method from the copy, with its secrets, and makes no enforcement weaker. The
// enforcements that name it lose it. Their methods lose self-enrollment, which would be open to the users
// who have no secret now. An enforcement without another method is returned: it keeps this one, and admits
// nobody.
func (rw *Rewind) deleteMethod(id string) (dependents []string) {
	t := &rw.past.mfa.table
	for name, e := range rw.past.mfa.Enforcements {
		if !slices.Contains(e.Methods, id) {
			continue
		}
		for _, other := range e.Methods {
			rw.endSelfEnrollment(other)
		}
		if e.Methods = without(e.Methods, id); t.PutEnforcement(e) != nil {
			dependents = append(dependents, name)
		}
	}
	t.DeleteSecretsOfMethod(id)
	_ = t.DeleteMethod(id) // it is refused if there are dependents
	return dependents
}

// followSecret notes the secret that an entity has in the history, or that it has none.
func (rw *Rewind) followSecret(method, entity string) {
	if rw.step.Undone {
		return
	}
	if s, stored := rw.history.mfa.Secret(method, entity); stored {
		rw.secrets = ordered.Put(rw.secrets, s.Key(), s, 0)
		return
	}
	for _, id := range rw.history.Identities().AllIDs(entity) { // a merge may have moved the secret
		rw.secrets = ordered.Put(rw.secrets, mfa.SecretKey(method, id), mfa.Secret{Method: method, Entity: id}, 0)
	}
}

// keepLastSecrets gives the entities and methods that return their last secrets instead of those of the
// moment. The merge takes all other secrets from the history.
func (rw *Rewind) keepLastSecrets() {
	for _, s := range ordered.All(rw.secrets) {
		switch {
		case rw.history.hasMFAMethodAndEntity(&s) || !rw.past.hasMFAMethodAndEntity(&s):
		case s.ID == "":
			rw.past.mfa.table.DeleteSecret(s.Method, s.Entity)
		default:
			rw.past.mfa.table.PutSecret(s)
		}
	}
}

// keepEnforcedIdentities adds the later entities and groups that the enforcements of the copy name,
// without their rights. Their users would otherwise log in without a passcode. It lists the enforcements
// that differ from the present ones only by these additions.
func (rw *Rewind) keepEnforcedIdentities() (kept restoreChanges) {
	if !rw.past.mfa.Enforced() {
		return nil
	}
	present := rw.history.Identities()
	hasMount := func(accessor string) bool { return rw.past.mounts.checkAuthAccessor(accessor) == nil }
	rw.changeIdentities(func(s *identity.Store, stamp identity.Stamp) {
		for _, e := range rw.past.mfa.Enforcements {
			for _, id := range e.Entities {
				if entity, stored := present.OfToken(id); stored {
					s.KeepAccounts(entity, stamp)
				}
			}
			for _, text := range e.Groups {
				if id, ok := identity.ParseID(text); ok {
					s.KeepBareGroup(present, id, hasMount, stamp)
				}
			}
		}
	})
	for name, e := range rw.past.mfa.Enforcements {
		there, _ := rw.history.mfa.Enforcement(name)
		if rw.keepEnforcedAccounts(e, hasMount) && demandOf(e) == demandOf(there) {
			kept.add(changeOfEnforcement, RestoreKeeps, name)
		}
	}
	return kept
}

// keepEnforcedAccounts extends e to the accounts that it selects in the history, but not in the copy: later
// members of its groups, and later aliases of its entities. It names their entities, because a membership
// or an alias would grant rights. If its list is full, it names their login method.
func (rw *Rewind) keepEnforcedAccounts(e mfa.Enforcement, hasMount func(accessor string) bool) (extended bool) {
	if rw.cfg.Mode == RewindExactly {
		return false
	}
	rw.changeIdentities(func(s *identity.Store, stamp identity.Stamp) {
		for _, entity := range selectedEntities(rw.history.Identities(), &e) {
			for a := range entity.Aliases.All {
				if !hasMount(a.Mount) {
					continue
				}
				switch holder := s.KeepAccount(entity, a, stamp); {
				case e.Selects(loginOf(s, &holder, a.Mount)):
				case len(e.Entities) < mfa.MaxTargets:
					e.Entities, extended = mfa.SortedSet(append(slices.Clone(e.Entities), holder.ID.String())), true
				default:
					e.MountAccessors, extended = mfa.SortedSet(append(slices.Clone(e.MountAccessors), a.Mount)), true
				}
			}
		}
	})
	if extended {
		rw.putEnforcement(e, rw.history.mfa)
	}
	return extended
}

// selectedEntities returns the entities that e names, and the direct and indirect members of its groups.
func selectedEntities(s *identity.Store, e *mfa.Enforcement) (selected []identity.Entity) {
	ids, seen := slices.Clone(e.Entities), map[identity.ID]bool{}
	var addMembers func(identity.ID)
	addMembers = func(id identity.ID) {
		if g := s.Group(id); g != nil && !seen[id] {
			seen[id] = true
			for _, member := range s.Members(g) {
				ids = append(ids, member.String())
			}
			for _, sub := range s.Subgroups(g) {
				addMembers(sub)
			}
		}
	}
	for _, text := range e.Groups {
		if id, ok := identity.ParseID(text); ok {
			addMembers(id)
		}
	}
	for _, id := range mfa.SortedSet(ids) {
		if entity, stored := s.OfToken(id); stored {
			selected = append(selected, entity)
		}
	}
	return selected
}

// loginOf describes a login of the entity, without the type of its mount.
func loginOf(s *identity.Store, e *identity.Entity, mountAccessor string) *mfa.Login {
	l := &mfa.Login{MountAccessor: mountAccessor, Entities: append(e.Merged.Strings(), e.ID.String())}
	for _, g := range s.Groups(e) {
		l.Groups = append(l.Groups, g.ID.String())
	}
	return l
}
