package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

// groupLoss is a deleted group.
//
// Like an entity, a group has its effect again only if nothing since could have concerned it. It cannot be disabled,
// so it otherwise returns without its policies and parents, until the operator writes its policies.
type groupLoss struct {
	identity.DeletedGroup
	names        map[identity.ID]string // of its parents and subgroups
	aliasDeleted bool
	later        verdict
	doubts       []string // tell the operator of the later commands that could have concerned it
	// doubtsMembers makes the group return empty, because membership alone gives access where a rule names the group.
	doubtsMembers bool
	decided       bool // its policies were written after its return
}

func newGroupLoss(u *undoNotes, id identity.ID) loss {
	s := u.History.Identities()
	g := s.Group(id)
	if g == nil {
		return nil
	}
	l := &groupLoss{
		DeletedGroup: identity.DeletedGroup{Group: *g, Members: s.Members(g), Subgroups: s.Subgroups(g)},
		names:        map[identity.ID]string{},
	}
	for _, id := range slices.Concat(g.Parents, l.Subgroups) {
		l.names[id] = s.Group(id).Name
	}
	return l
}

func (*groupLoss) settle(*undoNotes) {}

func (l *groupLoss) follow(u *undoNotes, c core.Command) {
	s, g := u.History.Identities(), &l.Group
	switch c := c.(type) {
	case *entity.ReturnGroup:
		if back := &c.Deleted.Group; back.ID == g.ID { // this version is outdated, whatever happens to the group later
			l.doubts, l.later = l.allDoubts(s), deletedAgain
		} else if slices.Contains(c.MissingSubgroups, g.ID) || c.Empty && slices.Contains(g.Parents, back.ID) {
			l.suspect(fmt.Sprintf("Its parent %q has returned without it.", back.Name))
		}
	case *entity.DeleteGroup:
		if !u.Step.Undone && (c.ID == g.ID || identity.SameName(c.Name, g.Name)) {
			l.later = cmp.Or(l.later, u.endsIdentity())
		}
	case *entity.DeleteGroupAlias:
		l.aliasDeleted = l.aliasDeleted || g.Alias != nil && g.Alias.ID == c.ID
	case *entity.PutGroup:
		l.decided = l.decided || c.Change.ID == g.ID && c.Change.Policies != nil
		if c.Change.Subgroups != nil && slices.Contains(g.Parents, c.Change.ID) {
			l.suspect(fmt.Sprintf("The subgroups of its parent %q were written since.", l.names[c.Change.ID]))
		}
	case *RecordMiss:
		if !u.Step.Undone && c.Target == MissedIdentity && l.isNamedBy(c) {
			l.suspectMembers(wasMissed)
		}
	}
	if s.GroupOccupant(g) != nil {
		l.suspectMembers("Another group has had its name or its alias since. Members and policies that were " +
			"removed from that group, and restrictions that were added, have missed this one.")
	}
	for _, condition := range selectingConditions(u, c) {
		if !u.Step.Undone && l.wasMissedBy(s, condition) {
			l.suspectMembers(wasMissedByRevocation)
		}
	}
}

// suspect notes a doubt, unless the group has returned or ended by now.
func (l *groupLoss) suspect(doubt string) {
	if l.later == returns && !slices.Contains(l.doubts, doubt) && len(l.doubts) < maxDoubts {
		l.doubts = append(l.doubts, doubt)
	}
}

// suspectMembers notes a doubt that also concerns the members.
func (l *groupLoss) suspectMembers(doubt string) {
	l.suspect(doubt)
	l.doubtsMembers = l.doubtsMembers || l.later == returns
}

// allDoubts adds a parent that is missing when the group returns. An earlier deletion of it may have been undone.
func (l *groupLoss) allDoubts(s *identity.Store) []string {
	i := slices.IndexFunc(l.Group.Parents, func(id identity.ID) bool { return s.Group(id) == nil })
	if i < 0 || l.later != returns {
		return l.doubts
	}
	return append(slices.Clone(l.doubts), fmt.Sprintf("Its parent %q was deleted since.", l.names[l.Group.Parents[i]]))
}

func (l *groupLoss) isNamedBy(c *RecordMiss) bool {
	g := &l.Group
	return identity.SameName(c.Path, g.Name) || strings.Contains(c.Path, g.ID.String()) ||
		g.Alias != nil && accountOf(g.Alias.Mount, g.Alias.Name) == accountOf(c.Accessor, c.Path)
}

// wasMissedBy reports whether a condition may select more tokens once the group is back.
func (l *groupLoss) wasMissedBy(s *identity.Store, c *filter.Condition) bool {
	g, value := &l.Group, valueFor(c, l.Group.Name)
	return c.Field == filter.Group && (value == "" || value == g.ID.String() || identity.SameName(value, g.Name) ||
		slices.Contains(s.WithAncestors(g.Parents), s.FindGroup(value)))
}

func (l *groupLoss) plan(u *undoNotes) []restore.Thing {
	s := u.History.Identities()
	step, dropped := l.remainder(u)
	v := l.later
	switch other := s.GroupOccupant(&step.Deleted.Group); {
	case s.Group(l.Group.ID) != nil:
		v = alreadyBack
	case v != returns:
	case other != nil:
		v = verdict{restore.AwayTaken, fmt.Sprintf("The group %q has its name or its alias by now. If that one may go, "+
			"with its members and the locks and MFA enforcements that name its ID, this one can return "+
			"without members, policies and parents: grove delete identity/group/id/%s && grove undo %s", other.Name, other.ID, u.Config.Before)}
	case !u.History.Meta.Supports(core.IdentityUndoVersion):
		v = needsUpgrade
	}
	things := []restore.Thing{v.on(kindGroup, l.Group.Name)}
	things[0].ID = l.Group.ID.String()
	if doubts := l.allDoubts(s); len(doubts) > 0 && (v == returns || v == alreadyBack && !l.decided) {
		step.Deleted.Group.Policies, step.Deleted.Group.Parents = nil, nil
		things = append(things, l.withheldAccess(doubts))
		if l.doubtsMembers {
			step.Empty, step.Deleted.Members, step.Deleted.Subgroups, step.Deleted.Group.Alias = true, nil, nil, nil
			things = append(things, l.withheldMembers(s)...)
		}
	}
	if v != returns {
		return things
	}
	return append(withSteps(things, []string{anyIdentity}, step), dropped...)
}

// withheldAccess reports the doubts, which keep the undo incomplete until the operator has written the policies.
func (l *groupLoss) withheldAccess(doubts []string) restore.Thing {
	var parents []string
	for _, id := range l.Group.Parents {
		parents = append(parents, l.names[id])
	}
	return verdict{restore.AwayUnknown, fmt.Sprintf("The group returns without its parents %q and its policies %q, so "+
		"their denies do not restrict its members either. %s Check its members, add it to the parents where it belongs, "+
		"and then write its policies, even if it has none: grove write identity/group/id/%s policies=POLICIES",
		parents, l.Group.Policies, strings.Join(doubts, " "), l.Group.ID)}.on(kindAccess, l.Group.Name)
}

// withheldMembers reports the members and subgroups of a group that returns empty, or its alias.
func (l *groupLoss) withheldMembers(s *identity.Store) (things []restore.Thing) {
	if a := l.Group.Alias; a != nil {
		detail := fmt.Sprintf("Write this alias at the method %s again if its logins may join the group.", a.Mount)
		return []restore.Thing{verdict{restore.AwayUnknown, detail}.on("group_alias", a.Name)}
	}
	v := verdict{restore.AwayUnknown, "The group returns empty. Add this member again if it belongs there."}
	for _, id := range l.Members {
		if e, stored := s.OfToken(id.String()); stored {
			things = append(things, v.on(kindMembership, membershipName(e.Name, l.Group.Name)))
		}
	}
	for _, id := range l.Subgroups {
		if sub := s.Group(id); sub != nil {
			things = append(things, v.on(kindMembership, membershipName(sub.Name, l.Group.Name)))
		}
	}
	return things
}

// remainder returns the step for the group without the parts that later commands have ended, and those parts.
func (l *groupLoss) remainder(u *undoNotes) (step *entity.ReturnGroup, dropped []restore.Thing) {
	step = &entity.ReturnGroup{Deleted: l.DeletedGroup}
	s, back, g := u.History.Identities(), &step.Deleted, &step.Deleted.Group
	back.Subgroups = nil
	for _, id := range l.Subgroups {
		if s.Group(id) != nil {
			back.Subgroups = append(back.Subgroups, id)
			continue
		}
		step.MissingSubgroups = append(step.MissingSubgroups, id)
		dropped = append(dropped, listWritten.on(kindMembership, membershipName(l.names[id], g.Name)))
	}
	if a := g.Alias; a != nil {
		if back.Members = nil; l.aliasDeleted {
			g.Alias, dropped = nil, append(dropped, deletedAgain.on("group_alias", a.Name))
		} else if u.History.Mounts.CheckAuthAccessor(a.Mount) != nil {
			g.Alias, dropped = nil, append(dropped, verdict{restore.AwayEnded, "Its method was disabled since."}.on("group_alias", a.Name))
		} else if !l.doubtsMembers {
			dropped = append(dropped, l.unlistedMembers(s)...)
		}
	}
	return step, dropped
}

// unlistedMembers returns the members of an external group that no longer list it.
func (l *groupLoss) unlistedMembers(s *identity.Store) (things []restore.Thing) {
	v := verdict{restore.AwayUnknown, "The entity has changed or logged in since. Its next login decides about the membership."}
	listed := s.Members(&l.Group)
	for _, id := range l.Members {
		_, isListed := slices.BinarySearchFunc(listed, id, identity.ID.Compare)
		if e, stored := s.OfToken(id.String()); stored && !isListed {
			things = append(things, v.on(kindMembership, membershipName(e.Name, l.Group.Name)))
		}
	}
	return things
}
