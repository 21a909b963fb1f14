package fsm

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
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
	if rw.record(kind, target); rw.step.Undone {
		return false
	}
	rw.removals = append(rw.removals, removal{exists: exists, remove: remove, change: rw.stepName()})
	return true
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
	rw.keepEnforcedIdentities()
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

// keepDisabledMount disables the mount wherever the copy has it. If the history had none at path, the
// request meant the one whose earlier disabling is undone. The tokens and the group aliases end at once,
// because no recovery brings them back.
func (rw *Rewind) keepDisabledMount(path string) {
	past := rw.past
	mt := past.mounts.byPath.At(path)
	if uuid := rw.step.mount.UUID; uuid != "" {
		mt = past.mounts.mountByUUID(uuid)
	}
	if mt.Path == "" || rw.cfg.Mode == RewindForRecovery {
		return
	}
	if rw.takeAway(LaterDisable, "mount "+mt.Path,
		func(m *Machine) bool { return m.mounts.mountByUUID(mt.UUID).Path != "" },
		func() { rw.countEnded(func() { new(DisableMount{Path: mt.Path}).apply(past, nil) }) }) {
		rw.countEnded(func() { past.revokeTokensBelow(strings.TrimSuffix(mt.Path, "/")) })
		rw.changeIdentities(func(s *identity.Store, stamp identity.Stamp) { s.RemoveMount(mt.Accessor, stamp) })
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
