package fsm

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// removal is a right or an object of the moment that a later command has taken away. The copy loses
// it only in Merge, because a still later command may give it again. A restore must not remove what
// both the moment and the present have.
type removal struct {
	exists func(*Machine) bool
	remove func() // from the copy
	change string // the name of the command
	// final reports that the command which gave it again is undone.
	final bool
}

// takeAway notes a removal if the copy has something that the history lacks after the step. It
// reports whether that removal holds.
func (rw *Rewind) takeAway(kind LaterChangeKind, target string, exists func(*Machine) bool, remove func()) bool {
	if exists(rw.history) || !exists(rw.past) {
		return false
	}
	if s := &rw.step; s.Kind == kind && !strings.Contains(s.Target, target) {
		s.Target = shortTarget(s.Target + "; " + target)
	}
	rw.record(kind, target)
	return rw.addRemoval(exists, remove)
}

// addRemoval notes a removal of the step, and reports whether it holds.
func (rw *Rewind) addRemoval(exists func(*Machine) bool, remove func()) bool {
	if !rw.step.Undone {
		rw.removals = append(rw.removals, removal{exists: exists, remove: remove, change: rw.stepName().String()})
	}
	return !rw.step.Undone
}

// listElement identifies a right in a list that each write replaces, such as the members of a group.
type listElement struct{ list, owner, element string }

// takeElement is takeAway for an element of a list. Each later write of that list repeats the removal, which
// matters only if the first one is undone. All those repeats are then listed, so that the operator can name
// them at once. The exception are logins, and the writes that no longer fit into the list of changes.
func (rw *Rewind) takeElement(
	e listElement, kind LaterChangeKind, target string, exists func(*Machine) bool, remove func(),
) {
	s := &rw.step
	if s.repeats && rw.taken[e] {
		return
	}
	holds := rw.takeAway(kind, target, exists, remove)
	if holds && (!s.repeats || s.isLogin || rw.listed[laterList{kind: s.Kind}] == maxLaterChanges) {
		rw.taken[e] = true
	}
}

// dropGivenAgain forgets the removals that the history has made good, and says so in their changes.
func (rw *Rewind) dropGivenAgain() {
	const note = " (given again later, and stays)"
	const partly = " (partly given again later)"
	dropped, left := map[string]bool{}, map[string]bool{}
	rw.removals = slices.DeleteFunc(rw.removals, func(r removal) bool {
		if r.final || !r.exists(rw.history) {
			return false
		}
		dropped[r.change] = true
		return true
	})
	if len(dropped) == 0 {
		return
	}
	clear(rw.taken)
	for _, r := range rw.removals {
		left[r.change] = true
	}
	for i := range rw.later.Listed {
		if c := &rw.later.Listed[i]; dropped[c.Name] && left[c.Name] {
			c.Target = strings.TrimSuffix(c.Target, partly) + partly
		} else if dropped[c.Name] {
			c.Target = strings.TrimSuffix(c.Target, partly) + note
		}
	}
}

// confirmRemovals follows an undone command, which must not make a removal good.
func (rw *Rewind) confirmRemovals() {
	for i := range rw.removals {
		r := &rw.removals[i]
		r.final = r.final || r.exists(rw.history)
	}
}

// applyRemovals takes from the copy what stays removed.
func (rw *Rewind) applyRemovals() {
	rw.dropGivenAgain()
	rw.step = rewindStep{}
	for _, r := range rw.removals {
		r.remove()
	}
	rw.keepLastSecrets()
	rw.endMethods()
	rw.endCustomers()
}

func (rw *Rewind) keepPolicyDeletion(name string) {
	rw.takeAway(LaterDeletion, "policy "+name,
		func(m *Machine) bool { _, ok := m.rules.Policy(name); return ok },
		func() { new(DeletePolicy{Name: name}).apply(rw.past, nil) })
}

func (rw *Rewind) keepRoleDeletion(name string) {
	rw.takeAway(LaterDeletion, "token role "+name,
		func(m *Machine) bool { _, ok := m.rules.Role(name); return ok },
		func() { new(DeleteRole{Name: name}).apply(rw.past, nil) })
}

func (rw *Rewind) keepNoticeDeletion(name string) {
	rw.takeAway(LaterDeletion, "notice "+name,
		func(m *Machine) bool { _, ok := m.Notices().Get(name); return ok },
		func() { new(DeleteNotice{Name: name}).apply(rw.past, nil) })
}

func (rw *Rewind) keepCustomerDeletion(c *DeleteCustomer) {
	rw.takeAway(LaterDeletion, "customer "+c.Name,
		func(m *Machine) bool { a := m.tokens.budgets.table.Customer(c.ID); return a != nil && a.Name == c.Name },
		func() { rw.endedCustomers = append(rw.endedCustomers, c.ID) })
}

// endCustomers deletes customers from the copy, with the keys that an undone revocation would give them.
func (rw *Rewind) endCustomers() {
	if len(rw.endedCustomers) == 0 {
		return
	}
	ts, ended := &rw.past.tokens, slices.Compact(slices.Sorted(slices.Values(rw.endedCustomers)))
	rw.countEnded(func() {
		for ref := range ts.forest.Walk {
			if c := ts.budgets.Chain(ts.forest.Token(ref).Budget(), 0).Customer(); c != nil {
				if _, found := slices.BinarySearch(ended, c.ID); found {
					ts.forest.Revoke(ref)
				}
			}
		}
	})
	for _, id := range ended {
		ts.budgets.table.DeleteCustomer(id)
	}
}

// grantingSettings has the prefixes of the settings that give access: gateways, and the roles of
// identity tokens.
var grantingSettings = []string{"gateway/", "oidc/role/"}

func (rw *Rewind) keepSettingDeletion(c *PutSetting) {
	key := c.Entry.Key
	if len(c.Entry.Value) == 0 &&
		slices.ContainsFunc(grantingSettings, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
		rw.takeAway(LaterDeletion, "setting "+key,
			func(m *Machine) bool { value, _ := m.settings.Get(key); return value != nil },
			func() { c.apply(rw.past, nil) })
	}
}

// pastMount returns the mount of the copy that a request for a mount of the history means: the same one
// wherever it is, or else a mount of the same type at its path that the history has lost. It may be zero.
func (rw *Rewind) pastMount(path, uuid string) mount.Mount {
	past, history := &rw.past.mounts, &rw.history.mounts
	if mt, ok := past.mountAt(path, uuid); ok {
		return mt
	}
	if mt := past.mountByUUID(uuid); mt.Path != "" {
		return mt
	}
	if mt, ok := ordered.Get(past.byPath, path); ok && mt.Type == ordered.At(history.byPath, path).Type &&
		history.mountByUUID(mt.UUID).Path == "" {
		return mt
	}
	return mount.Mount{}
}

// keepDisabledMount disables the mount wherever the copy has it. It also disables a mount at path that the
// history has lost. The exception is a KV mount whose replacement is disabled: that request takes no access
// away from the secrets of the moment.
func (rw *Rewind) keepDisabledMount(path string) {
	uuid := rw.step.mount.UUID
	if uuid != "" {
		rw.keepDisabling(rw.past.mounts.mountByUUID(uuid))
	}
	if mt := ordered.At(rw.past.mounts.byPath, path); mt.UUID != uuid && (uuid == "" || mt.Type != SecretsMountType) {
		rw.keepDisabling(mt)
	}
}

// keepDisabling disables a mount of the copy, which may be zero. The tokens and the memberships in its
// groups end at once, because no recovery brings them back.
func (rw *Rewind) keepDisabling(mt mount.Mount) {
	past := rw.past
	if mt.Path == "" || rw.cfg.Mode == RewindForRecovery {
		return
	}
	if rw.takeAway(LaterDisable, "mount "+mt.Path,
		func(m *Machine) bool { return m.mounts.mountByUUID(mt.UUID).Path != "" },
		func() { rw.countEnded(func() { new(DisableMount{Path: mt.Path}).apply(past, nil) }) }) {
		rw.countEnded(func() { past.revokeTokensBelow(strings.TrimSuffix(mt.Path, "/")) })
		rw.changeIdentities(func(s *identity.Store, stamp identity.Stamp) {
			for _, g := range s.GroupsOfMount(mt.Accessor) {
				for _, member := range s.Members(g) {
					s.RemoveMember(g.ID, member, stamp)
				}
			}
		})
	}
}

func (rw *Rewind) keepCubbyholeDeletion(c *DeleteCubbyhole) {
	if rw.past.cubbyholes.table.Of(c.Caller.Token).Find(c.Path).Version == 0 {
		return
	}
	if rw.record(LaterDeletion, cubbyholeTarget(rw.step.Caller)); !rw.step.Undone {
		c.apply(rw.past, nil)
	}
}

// cubbyholeTarget omits the path, which only the holder of the token may know.
func cubbyholeTarget(a token.Accessor) string {
	return "a value in the cubbyhole of token " + string(a)
}
