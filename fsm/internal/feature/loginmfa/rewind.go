package loginmfa

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/ordered"
)

// rewind repeats the stricter demands and the last secrets in a restore to a moment.
type rewind struct {
	restore.Part
	// enforcedMethods has the methods that each enforcement has had since the moment, by its name.
	enforcedMethods ordered.Tree[[]string]
	// secrets has the last TOTP secrets of the history, by their keys. A destroyed one has no ID.
	secrets      ordered.Tree[mfa.Secret]
	endedMethods []endedMethod // their removal follows all others
}

// enforcementTargets returns the lists by which e selects logins.
func enforcementTargets(e *mfa.Enforcement) [4]*[]string {
	return [4]*[]string{&e.MountAccessors, &e.MountTypes, &e.Groups, &e.Entities}
}

// keepEnforcement notes what the write of an enforcement takes away: the logins without a passcode of
// its targets, and the methods that it does not accept.
func (rw *rewind) keepEnforcement(name string, earlier MFA) {
	written := *Of(rw.History)
	before, _ := earlier.Enforcement(name)
	after, _ := written.Enforcement(name)
	target := "MFA enforcement " + name
	for i, list := range enforcementTargets(&after) {
		for _, added := range *list {
			_, rw.Step.Repeats = slices.BinarySearch(*enforcementTargets(&before)[i], added)
			element := restore.ListElement{"targets " + strconv.Itoa(i), name, added}
			rw.TakeElement(element, restore.LaterEnforcement, target, func(m *core.Machine) bool {
				e, _ := Of(m).Enforcement(name)
				_, listed := slices.BinarySearch(*enforcementTargets(&e)[i], added)
				return !listed
			}, func() {
				e, stored := Of(rw.Past).Enforcement(name)
				if !stored {
					e = mfa.Enforcement{ID: after.ID, Name: name, Methods: after.Methods, Version: after.Version}
				}
				list := enforcementTargets(&e)[i]
				*list = mfa.SortedSet(append(slices.Clone(*list), added))
				rw.putEnforcement(e, written)
			})
		}
	}
	own, _ := Of(rw.Past).Enforcement(name)
	methods := mfa.SortedSet(slices.Concat(ordered.At(rw.enforcedMethods, name), own.Methods, before.Methods))
	rw.enforcedMethods = ordered.Put(rw.enforcedMethods, name, methods, 0)
	for _, method := range methods {
		rw.Step.Repeats = !slices.Contains(before.Methods, method)
		element := restore.ListElement{"methods", name, method}
		rw.TakeElement(element, restore.LaterEnforcement, target, func(m *core.Machine) bool {
			e, stored := Of(m).Enforcement(name)
			return !stored || slices.Contains(e.Methods, method)
		}, func() {
			if e, stored := Of(rw.Past).Enforcement(name); stored {
				if e.Methods = restore.Without(e.Methods, method); len(e.Methods) == 0 {
					e.Methods = after.Methods
				}
				rw.putEnforcement(e, written)
			}
		})
	}
}

// putEnforcement stores e in the copy. written is the history after the write that e follows from. It
// provides the missing methods, and its own enforcement if e has too many targets.
func (rw *rewind) putEnforcement(e mfa.Enforcement, written MFA) {
	t := &Of(rw.Past).Table
	if e.Check() != nil {
		e, _ = written.Enforcement(e.Name)
	}
	for _, id := range e.Methods {
		if method, _ := written.Method(id); !t.HasMethod(id) {
			if _, taken := t.MethodIn(method.Home(), method.Name); taken {
				method.Name = ""
			}
			present, _ := Of(rw.History).Method(id)
			method.SelfEnrollment = method.SelfEnrollment && present.SelfEnrollment
			_ = t.PutMethod(method) // the history has accepted it, and the bound is for version 0
		}
	}
	_ = t.PutEnforcementWithin(e, Bounds(rw.History)) // likewise
}

// keepSelfEnrollmentEnd notes that a method does not let a password alone enroll.
func (rw *rewind) keepSelfEnrollmentEnd(id string, earlier MFA) {
	before, _ := earlier.Method(id)
	if own, _ := Of(rw.Past).Method(id); !before.SelfEnrollment && !own.SelfEnrollment {
		return
	}
	rw.Step.Repeats = !before.SelfEnrollment
	element := restore.ListElement{"self-enrollment", id, ""}
	rw.TakeElement(element, restore.LaterEnforcement, "end of self-enrollment for MFA method "+id, func(m *core.Machine) bool {
		method, stored := Of(m).Method(id)
		return !stored || method.SelfEnrollment
	}, func() { rw.endSelfEnrollment(id) })
}

func (rw *rewind) endSelfEnrollment(id string) {
	if method, _ := Of(rw.Past).Method(id); method.SelfEnrollment {
		method.SelfEnrollment = false
		_ = Of(rw.Past).Table.PutMethod(method) // it was valid before
	}
}

// endedMethod is an MFA method whose deletion holds, with the name of that change.
type endedMethod struct{ id, change string }

// keepMethodDeletion also handles a later method, which an enforcement may bring into the copy.
func (rw *rewind) keepMethodDeletion(id string, earlier MFA) {
	ended := endedMethod{id, rw.StepName().String()}
	exists := func(m *core.Machine) bool { return Of(m).Table.HasMethod(id) }
	remove := func() { rw.endedMethods = append(rw.endedMethods, ended) }
	if method, _ := Of(rw.Past).Method(id); exists(rw.Past) {
		rw.TakeAway(restore.LaterDeletion, "MFA method "+method.Label(), exists, remove)
	} else if earlier.Table.HasMethod(id) {
		rw.AddRemoval(exists, remove)
	}
}

// endMethods deletes methods from the copy, whose enforcements must have their final methods.
func (rw *rewind) endMethods() {
	for _, m := range rw.endedMethods {
		if names := rw.deleteMethod(m.id); len(names) > 0 {
			rw.Annotate(m.change, " (stays without secrets for the enforcement "+strings.Join(names, ", ")+")")
		}
	}
}

// deleteMethod deletes a method from the copy, with its secrets, and makes no enforcement weaker. The
// enforcements that name it lose it. Their methods lose self-enrollment, which would be open to the users
// who have no secret now. An enforcement without another method is returned: it keeps this one, and admits
// nobody.
func (rw *rewind) deleteMethod(id string) (dependents []string) {
	t := &Of(rw.Past).Table
	for name, e := range Of(rw.Past).Enforcements {
		if !slices.Contains(e.Methods, id) {
			continue
		}
		for _, other := range e.Methods {
			rw.endSelfEnrollment(other)
		}
		if e.Methods = restore.Without(e.Methods, id); t.PutEnforcementWithin(e, Bounds(rw.History)) != nil {
			dependents = append(dependents, name)
		}
	}
	t.DeleteSecretsOfMethod(id)
	_ = t.DeleteMethod(id) // it is refused if there are dependents
	return dependents
}

// followSecret notes the secret that an entity has in the history, or that it has none.
func (rw *rewind) followSecret(method, entity string) {
	if rw.Step.Undone {
		return
	}
	if s, stored := Of(rw.History).Secret(method, entity); stored {
		rw.secrets = ordered.Put(rw.secrets, s.Key(), s, 0)
		return
	}
	for _, id := range rw.History.Identities().AllIDs(entity) { // a merge may have moved the secret
		rw.secrets = ordered.Put(rw.secrets, mfa.SecretKey(method, id), mfa.Secret{Method: method, Entity: id}, 0)
	}
}

// keepLastSecrets gives the entities and methods that return their last secrets instead of those of the
// moment. The merge takes all other secrets from the history.
func (rw *rewind) keepLastSecrets() {
	for _, s := range ordered.All(rw.secrets) {
		switch {
		case hasMFAMethodAndEntity(rw.History, &s) || !hasMFAMethodAndEntity(rw.Past, &s):
		case s.ID == "":
			Of(rw.Past).Table.DeleteSecret(s.Method, s.Entity)
		default:
			Of(rw.Past).Table.PutSecret(s)
		}
	}
}

// keepEnforcedIdentities adds the later entities and groups that the enforcements of the copy name,
// without their rights. Their users would otherwise log in without a passcode. It lists the enforcements
// that differ from the present ones only by these additions.
func (rw *rewind) keepEnforcedIdentities() {
	if !Of(rw.Past).Enforced() {
		return
	}
	present := rw.History.Identities()
	hasMount := func(accessor string) bool { return rw.Past.Mounts.CheckAuthAccessor(accessor) == nil }
	rw.ChangeIdentities(func(s *identity.Store, stamp identity.Stamp) {
		for _, e := range Of(rw.Past).Enforcements {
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
	for name, e := range Of(rw.Past).Enforcements {
		there, _ := Of(rw.History).Enforcement(name)
		if rw.keepEnforcedAccounts(e, hasMount) && demandOf(e) == demandOf(there) {
			rw.Changes.Add(ChangeOfEnforcement, core.RestoreKeeps, name)
		}
	}
}

// keepEnforcedAccounts extends e to the accounts that it selects in the history, but not in the copy: later
// members of its groups, and later aliases of its entities. It names their entities, because a membership
// or an alias would grant rights. If its list is full, it names their login method.
func (rw *rewind) keepEnforcedAccounts(e mfa.Enforcement, hasMount func(accessor string) bool) (extended bool) {
	if rw.Config.Mode == restore.RewindExactly {
		return false
	}
	e.Entities = slices.Clone(e.Entities)
	rw.ChangeIdentities(func(s *identity.Store, stamp identity.Stamp) {
		for _, entity := range selectedEntities(rw.History.Identities(), &e) {
			for a := range entity.Aliases.All {
				if !hasMount(a.Mount) {
					continue
				}
				switch holder := s.KeepAccount(entity, a, stamp); {
				case e.Selects(LoginOf(s, &holder, a.Mount)):
				case len(e.Entities) < Bounds(rw.History).Targets:
					i, _ := slices.BinarySearch(e.Entities, holder.ID.String())
					e.Entities, extended = slices.Insert(e.Entities, i, holder.ID.String()), true
				default:
					e.MountAccessors, extended = mfa.SortedSet(append(slices.Clone(e.MountAccessors), a.Mount)), true
				}
			}
		}
	})
	if extended {
		rw.putEnforcement(e, *Of(rw.History))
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

// LoginOf describes a login of the entity, without the type of its mount.
func LoginOf(s *identity.Store, e *identity.Entity, mountAccessor string) *mfa.Login {
	l := &mfa.Login{MountAccessor: mountAccessor, Entities: append(e.Merged.Strings(), e.ID.String())}
	for _, g := range s.Groups(e) {
		l.Groups = append(l.Groups, g.ID.String())
	}
	return l
}
