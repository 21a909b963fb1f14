package restore

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
)

// removal is a right or an object of the moment that a later command has taken away. The copy loses
// it only in Merge, because a still later command may give it again. A restore must not remove what
// both the moment and the present have.
type removal struct {
	exists func(*core.Machine) bool
	remove func() // from the copy
	change string // the name of the command
	// final reports that the command which gave it again is undone.
	final bool
}

// TakeAway notes a removal if the copy has something that the history lacks after the step. It
// reports whether that removal holds.
func (rw *Rewind) TakeAway(kind LaterChangeKind, target string, exists func(*core.Machine) bool, remove func()) bool {
	if exists(rw.History) || !exists(rw.Past) {
		return false
	}
	if s := &rw.Step; s.Kind == kind && !strings.Contains(s.Target, target) {
		s.Target = shortTarget(s.Target + "; " + target)
	}
	rw.Record(kind, target)
	return rw.AddRemoval(exists, remove)
}

// AddRemoval notes a removal of the step, and reports whether it holds.
func (rw *Rewind) AddRemoval(exists func(*core.Machine) bool, remove func()) bool {
	if !rw.Step.Undone {
		rw.removals = append(rw.removals, removal{exists: exists, remove: remove, change: rw.StepName().String()})
	}
	return !rw.Step.Undone
}

// ListElement identifies a right in a list that each write replaces, such as the members of a group. It has
// the name of the list, its owner, and the element.
type ListElement [3]string

// TakeElement is TakeAway for an element of a list. Each later write of that list repeats the removal, which
// matters only if the first one is undone. All those repeats are then listed, so that the operator can name
// them at once. The exception are logins, and the writes that no longer fit into the list of changes.
func (rw *Rewind) TakeElement(
	e ListElement, kind LaterChangeKind, target string, exists func(*core.Machine) bool, remove func(),
) {
	s := &rw.Step
	if s.Repeats && rw.taken[e] {
		return
	}
	holds := rw.TakeAway(kind, target, exists, remove)
	if holds && (!s.Repeats || s.isLogin || rw.listed[laterList{kind: s.Kind}] == MaxLaterChanges) {
		rw.taken[e] = true
	}
}

// dropGivenAgain forgets the removals that the history has made good, and says so in their changes.
func (rw *Rewind) dropGivenAgain() {
	const note = " (given again later, and stays)"
	const partly = " (partly given again later)"
	dropped, left := map[string]bool{}, map[string]bool{}
	rw.removals = slices.DeleteFunc(rw.removals, func(r removal) bool {
		if r.final || !r.exists(rw.History) {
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
		r.final = r.final || r.exists(rw.History)
	}
}

// applyRemovals takes from the copy what stays removed.
func (rw *Rewind) applyRemovals() {
	rw.dropGivenAgain()
	rw.Step = rewindStep{}
	for _, r := range rw.removals {
		r.remove()
	}
}

// Repeat applies a command to the copy, whether or not the step is undone.
func (rw *Rewind) Repeat(c core.Command) {
	c.Apply(rw.Past, &core.ApplyContext{Index: rw.Past.Meta.Index, At: rw.Past.Meta.At})
}

// KeepDeletion is TakeAway for a command that deletes one object.
func (rw *Rewind) KeepDeletion(deletion core.Command, target string, exists func(*core.Machine) bool) {
	rw.TakeAway(LaterDeletion, target, exists, func() { rw.Repeat(deletion) })
}

// PastMount returns the mount of the copy that a request for a mount of the history means: the same one
// wherever it is, or else a mount of the same type at its path that the history has lost. It may be zero.
func (rw *Rewind) PastMount(path, uuid string) mount.Mount {
	past, history := &rw.Past.Mounts, &rw.History.Mounts
	if mt, ok := past.MountAt(path, uuid); ok {
		return mt
	}
	if mt := past.MountByUUID(uuid); mt.Path != "" {
		return mt
	}
	if mt, ok := ordered.Get(past.Enabled, rw.pastKey(path)); ok && mt.Type == ordered.At(history.Enabled, path).Type &&
		history.MountByUUID(mt.UUID).Path == "" {
		return mt
	}
	return mount.Mount{}
}

// KeepDisabledMount disables the mount wherever the copy has it. It also disables a mount at path that the
// history has lost. The exception is a KV mount whose replacement is disabled: that request takes no access
// away from the secrets of the moment.
func (rw *Rewind) KeepDisabledMount(path, uuid string) {
	if uuid != "" {
		rw.keepDisabling(rw.Past.Mounts.MountByUUID(uuid))
	}
	mt := ordered.At(rw.Past.Mounts.Enabled, rw.pastKey(path))
	if mt.UUID != uuid && (uuid == "" || mt.Type != core.SecretsMountType) {
		rw.keepDisabling(mt)
	}
}

// keepDisabling disables a mount of the copy, which may be zero. The tokens and the memberships in its
// groups end at once, because no recovery brings them back.
func (rw *Rewind) keepDisabling(mt mount.Mount) {
	past := rw.Past
	if mt.Path == "" || rw.Config.Mode == RewindForRecovery {
		return
	}
	if rw.TakeAway(LaterDisable, "mount "+mt.Path,
		func(m *core.Machine) bool { return m.Mounts.MountByUUID(mt.UUID).Path != "" },
		func() { rw.CountEnded(func() { new(core.DisableMount{Path: mt.Path}).Apply(past, nil) }) }) {
		rw.CountEnded(func() { past.RevokeTokensBelow(strings.TrimSuffix(mt.Path, "/")) })
		rw.ChangeIdentities(func(s *identity.Store, stamp identity.Stamp) {
			for _, g := range s.GroupsOfMount(mt.Accessor) {
				for _, member := range s.Members(g) {
					s.RemoveMember(g.ID, member, stamp)
				}
			}
		})
	}
}

// ChangeIdentities changes the entities and groups of the copy.
func (rw *Rewind) ChangeIdentities(change func(*identity.Store, identity.Stamp)) {
	a := &rw.Past.Entities
	a.Write(func(stamp identity.Stamp) error { change(a.Store, stamp); return nil })
}

// Without returns a copy of list that lacks element.
func Without[T comparable](list []T, element T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(e T) bool { return e == element })
}
