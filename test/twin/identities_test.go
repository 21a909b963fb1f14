package twin

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
)

// The group staff of the twins may be a subgroup of company, and may have the subgroup interns.
var (
	companyID, internsID = entityID("company"), entityID("interns")
	groupIDs             = map[string]identity.ID{"a": groupID, "b": companyID, "c": internsID}
)

func TestTwinsWithDeletedIdentities(t *testing.T) {
	runTwins(t, (*twins).deleteIdentityByMistake,
		slices.Concat(building, mistakes, arranging, arranging, arranging, identityMistakes, []action{mergeEntities}))
}

// arranging has the actions that give entities and groups their rights.
var arranging = []action{
	{"set members of any group", func(m *fsm.Machine, s *subject) fsm.Command {
		members := []identity.ID{entityID(s.fresh.Meta["team"])}
		if s.flag {
			members = append(members, entityID(s.name))
		}
		return &fsm.PutGroup{Caller: as(m, rootHash), Change: identity.GroupChange{ID: groupIDs[s.name], Members: &members}}
	}},
	{"add or remove one member", func(m *fsm.Machine, s *subject) fsm.Command {
		group, member := groupIDs[s.name], entityID(s.fresh.Meta["team"])
		return setMembership(m, group, member, s.flag || s.name == "a")
	}},
	{"add a subgroup", func(m *fsm.Machine, _ *subject) fsm.Command { return setSubgroup(m, companyID, internsID, true) }},
	{"set subgroups", func(m *fsm.Machine, s *subject) fsm.Command {
		parent, subgroups := companyID, []identity.ID{groupID}
		if s.flag {
			parent, subgroups = groupID, []identity.ID{internsID}
		}
		if s.name == "a" {
			subgroups = []identity.ID{}
		}
		return &fsm.PutGroup{Caller: as(m, rootHash), Change: identity.GroupChange{ID: parent, Subgroups: &subgroups}}
	}},
	{"set policies", func(m *fsm.Machine, s *subject) fsm.Command {
		policies := &[]string{string(s.fresh.Accessor)}
		if s.flag {
			return &fsm.PutGroup{Caller: as(m, rootHash), Change: identity.GroupChange{ID: groupIDs[s.name], Policies: policies}}
		}
		return &fsm.PutEntity{Caller: as(m, rootHash), Change: identity.EntityChange{ID: entityID(s.name), Policies: policies}}
	}},
}

// setMembership writes the list that it has read with one change, as `grove identity group add` does.
func setMembership(m *fsm.Machine, group, member identity.ID, in bool) fsm.Command {
	members := listWith(m, group, (*identity.Store).Members, member, in)
	return &fsm.PutGroup{Caller: as(m, rootHash), Change: identity.GroupChange{ID: group, Members: &members}}
}

func setSubgroup(m *fsm.Machine, group, subgroup identity.ID, in bool) fsm.Command {
	subgroups := listWith(m, group, (*identity.Store).Subgroups, subgroup, in)
	return &fsm.PutGroup{Caller: as(m, rootHash), Change: identity.GroupChange{ID: group, Subgroups: &subgroups}}
}

func listWith(m *fsm.Machine, group identity.ID, list func(*identity.Store, *identity.Group) []identity.ID, id identity.ID, in bool) []identity.ID {
	ids := []identity.ID{}
	if g := m.Identities().Group(group); g != nil {
		ids = slices.DeleteFunc(append(ids, list(m.Identities(), g)...), func(other identity.ID) bool { return other == id })
	}
	if in {
		ids = append(ids, id)
	}
	return ids
}

// noteWithheldAccess remembers the entities and groups that the operator has to look at.
func (w *twins) noteWithheldAccess(r *fsm.UndoReport) {
	for _, g := range r.StaysAway {
		if g.Kind != "access" {
			continue
		} else if !w.wroteList || r.Shortfall() == "" {
			w.failf("access is withheld: a list was written: %v, shortfall %q", w.wroteList, r.Shortfall())
		}
		w.withheld = append(w.withheld, g.Names...)
	}
}

// grantWithheldAccess plays an operator who knows what the twin has. It leaves working entities alone, so these must
// have the groups of their twins already.
func (w *twins) grantWithheldAccess() {
	if len(w.withheld) == 0 {
		return
	}
	m, twin := w.mistaken, w.twin.Identities()
	must := func(c fsm.Command) { w.check(new(w.apply(m, c)).Err()) }
	groups := slices.DeleteFunc([]identity.ID{groupID, companyID, internsID}, func(id identity.ID) bool { return m.Identities().Group(id) == nil })
	for _, name := range names {
		if e, _ := m.Identities().Entity(entityID(name)); e.Disabled {
			want, _ := twin.Entity(e.ID)
			for _, id := range groups {
				must(setMembership(m, id, e.ID, want.Lists(id)))
			}
			must(&fsm.PutEntity{Change: identity.EntityChange{ID: e.ID, Disabled: &want.Disabled}})
		}
	}
	for _, id := range groups {
		if want := twin.Group(id); want != nil && slices.Contains(w.withheld, want.Name) {
			for _, parent := range want.Parents {
				must(setSubgroup(m, parent, id, true))
			}
			must(&fsm.PutGroup{Change: identity.GroupChange{ID: id, Policies: new(append([]string{}, want.Policies...))}})
		}
	}
	w.script, w.withheld = append(w.script, "ADVICE grant access"), nil
}

var identityMistakes = []action{
	{"delete group", func(m *fsm.Machine, s *subject) fsm.Command {
		return &fsm.DeleteGroup{Caller: as(m, rootHash), ID: groupIDs[s.name]}
	}},
	{"delete entities", func(m *fsm.Machine, s *subject) fsm.Command {
		return &fsm.DeleteEntities{Caller: as(m, rootHash), IDs: []identity.ID{entityID(s.name), entityID(s.fresh.Meta["team"])}}
	}},
}

var mergeEntities = action{"merge", func(m *fsm.Machine, s *subject) fsm.Command {
	return &fsm.MergeEntities{
		Caller: as(m, rootHash), Merge: identity.Merge{To: entityID(s.name), From: []identity.ID{entityID(s.fresh.Meta["team"])}},
	}
}}

func (w *twins) deleteIdentityByMistake() {
	for _, m := range []*fsm.Machine{w.mistaken, w.twin} {
		for _, id := range []identity.ID{companyID, internsID} {
			w.check(new(w.apply(m, &fsm.PutGroup{Change: identity.GroupChange{ID: id, Create: true}})).Err())
		}
	}
	w.play(12, arranging)
	w.before, w.deletesIdentity = w.mistaken.Freeze(), true
	a, s := pick(w, identityMistakes...), w.newSubject()
	c, err := fsm.NewForRequest(mistakeID, a.command(w.mistaken, s))
	w.check(err)
	w.script = append(w.script, fmt.Sprintf("MISTAKE %s %v %s", a.name, s, w.apply(w.mistaken, c).Message))
}

// dependsOnIdentity reports a revocation by group while something is deleted. It revokes other tokens in the
// twin, so the undo keeps the entity or group away; package recovery tests that.
func (w *twins) dependsOnIdentity(c fsm.Command) bool {
	revocation, ok := c.(*fsm.RevokeByFilter)
	return ok && w.deletesIdentity && strings.Contains(revocation.Filter, "group")
}

func describeIdentities(b *strings.Builder, m *fsm.Machine) {
	s := m.Identities()
	for _, name := range names {
		e, _ := s.OfToken(entityID(name).String())
		fmt.Fprintf(b, "entity %s is %q with standing %d and %q; ", name, e.Name, s.Standing(entityID(name).String()), s.Policies(&e))
		if g := s.Group(groupIDs[name]); g != nil {
			fmt.Fprintf(b, "group %s has %q, %v and %v; ", g.Name, g.Policies, s.Members(g), s.Subgroups(g))
		}
	}
}
