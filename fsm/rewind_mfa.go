package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mfa"
)

// enforcementTargets returns the lists by which e selects logins.
func enforcementTargets(e *mfa.Enforcement) [4]*[]string {
	return [4]*[]string{&e.MountAccessors, &e.MountTypes, &e.Groups, &e.Entities}
}

// keepEnforcement notes what the write of an enforcement takes away: the logins without a passcode of
// its new targets, and the methods that it no longer accepts.
func (rw *Rewind) keepEnforcement(name string) {
	written := rw.history.mfa
	before, _ := rw.step.mfa.Enforcement(name)
	after, _ := written.Enforcement(name)
	target := "MFA enforcement " + name
	for i, list := range enforcementTargets(&after) {
		for _, added := range *list {
			if slices.Contains(*enforcementTargets(&before)[i], added) {
				continue
			}
			rw.takeAway(LaterEnforcement, target, func(m *Machine) bool {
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
	for _, method := range before.Methods {
		rw.takeAway(LaterEnforcement, target, func(m *Machine) bool {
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
			_ = t.PutMethod(method) // the history has accepted it, and the bound is for version 0
		}
	}
	_ = t.PutEnforcement(e) // likewise
}

// keepSelfEnrollmentEnd notes that a method no longer lets a password alone enroll.
func (rw *Rewind) keepSelfEnrollmentEnd(id string) {
	if before, _ := rw.step.mfa.Method(id); !before.SelfEnrollment {
		return
	}
	rw.takeAway(LaterEnforcement, "end of self-enrollment for MFA method "+id, func(m *Machine) bool {
		method, stored := m.mfa.Method(id)
		return !stored || method.SelfEnrollment
	}, func() {
		if method, stored := rw.past.mfa.Method(id); stored {
			method.SelfEnrollment = false
			_ = rw.past.mfa.table.PutMethod(method) // it was valid before
		}
	})
}

// keepEnforcedIdentities adds the later entities and groups that the enforcements of the copy name,
// without their rights. Their users would otherwise log in without a passcode.
func (rw *Rewind) keepEnforcedIdentities() {
	if !rw.past.mfa.Enforced() {
		return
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
	for _, e := range rw.past.mfa.Enforcements {
		rw.keepEnforcedAccounts(e, hasMount)
	}
}

// keepEnforcedAccounts extends e to the accounts that it selects in the history, but not in the copy: later
// members of its groups, and later aliases of its entities. It names their entities, because a membership
// or an alias would grant rights. If its list is full, it names their login method.
func (rw *Rewind) keepEnforcedAccounts(e mfa.Enforcement, hasMount func(accessor string) bool) {
	if rw.cfg.Mode == RewindExactly {
		return
	}
	extended := false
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
