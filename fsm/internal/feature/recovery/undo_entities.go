package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mfa"
)

// entityLoss has the entities that one command has deleted.
//
// A restriction can miss a deleted entity in many ways, and the log often does not show what it would have done. So
// an entity works again only if nothing since could have concerned it. Otherwise it returns disabled.
type entityLoss struct {
	lost []*lostEntity
	// These indexes keep the cost of a later login independent of the number of entities.
	byID      map[identity.ID]*lostEntity // also by the IDs of its aliases and of merged entities
	byAccount map[identity.Account]*lostEntity
	// rewritten has the groups whose members a later request has replaced.
	rewritten map[identity.ID]bool
}

// lostEntity is an entity without the parts that later commands would have taken from it.
type lostEntity struct {
	identity.Entity
	secrets []mfa.Secret
	groups  []namedGroup    // at its deletion
	dropped []restore.Thing // those parts
	later   verdict
	doubts  []string // tell the operator of the later commands that could have concerned it
}

type namedGroup struct {
	id   identity.ID
	name string
}

func newEntityLoss(u *undoNotes, ids []identity.ID) loss {
	l := &entityLoss{
		byID: map[identity.ID]*lostEntity{}, byAccount: map[identity.Account]*lostEntity{}, rewritten: map[identity.ID]bool{},
	}
	for _, id := range ids {
		if e, stored := u.History.Identities().Entity(id); stored && l.byID[id] == nil {
			l.byID[id] = &lostEntity{Entity: e, secrets: loginmfa.Of(u.History).Table.SecretsOf(id.String())}
			l.lost = append(l.lost, l.byID[id])
			for _, g := range u.History.Identities().DirectGroups(&e) {
				l.byID[id].groups = append(l.byID[id].groups, namedGroup{g.ID, g.Name})
			}
		}
	}
	return l
}

func (l *entityLoss) settle(u *undoNotes) {
	l.lost = slices.DeleteFunc(l.lost, func(e *lostEntity) bool { return u.History.HasEntity(e.ID.String()) })
	for _, e := range l.lost {
		for id := range e.Merged.All {
			l.byID[id] = e
		}
		for a := range e.Aliases.All {
			l.byID[a.ID], l.byAccount[accountOf(a.Mount, a.Name)] = e, e
		}
	}
}

func accountOf(accessor, name string) identity.Account {
	return identity.AccountAt(accessor, accessor, name)
}

func (l *entityLoss) follow(u *undoNotes, c core.Command) {
	switch c := c.(type) {
	case *entity.ReturnEntities:
		for _, row := range c.Entities {
			l.followReturn(u, row.Entity())
		}
	case *entity.EntityLogin:
		l.followClaim(u, &c.Claim)
	case *entity.EntityRenewal:
		l.followClaim(u, &c.Claim)
	case *entity.ImportLogin:
		l.followClaim(u, &c.Claim)
	case *entity.PutEntityAlias:
		l.byAccount[accountOf(c.Change.Mount, c.Change.Name)].suspect(wasReplaced)
	case *entity.PutEntity:
		if c.Change.Name != nil {
			l.withName(*c.Change.Name).suspect(wasReplaced)
		}
	case *entity.PutGroup:
		if c.Change.Members != nil && !c.Change.Create {
			l.followMembers(u.History.Identities().Group(c.Change.ID))
		}
	case *entity.ReturnGroup:
		if c.Empty {
			l.followMembers(u.History.Identities().Group(c.Deleted.Group.ID))
		}
		for _, id := range c.Deleted.Members {
			if e := l.byID[id]; e != nil && !e.Lists(c.Deleted.Group.ID) {
				e.suspect(fmt.Sprintf("The group %q has returned without it.", c.Deleted.Group.Name))
			}
		}
	case *entity.DeleteEntityAlias:
		l.byID[c.ID].dropAlias(u, c.ID)
	case *loginmfa.DestroyMFASecret:
		l.withID(c.Entity).dropSecret(c.Method)
	default:
		if !u.Step.Undone {
			l.followRestriction(u, c)
		}
	}
}

// maxDoubts bounds the text of the report.
const maxDoubts = 20

// The doubts that do not depend on a group.
const (
	wasReplaced = "Another entity has had its name or its account since. Locks, incidents and other " +
		"restrictions of that entity do not apply to this one."
	wasMissed             = "A later request for it has failed while it was deleted. Send that request again."
	wasMissedByRevocation = "A later revocation may have missed its tokens. Send that revocation again."
)

// followRestriction follows the requests that have found nothing to end or change.
func (l *entityLoss) followRestriction(u *undoNotes, c core.Command) {
	for _, condition := range selectingConditions(u, c) {
		for _, e := range l.lost {
			if e.wasMissedBy(u.History.Identities(), condition) {
				e.suspect(wasMissedByRevocation)
			}
		}
	}
	switch c := c.(type) {
	case *entity.DeleteEntities:
		for _, id := range c.IDs {
			if e := l.byID[id]; e != nil && e.ID == id {
				e.judge(u.endsIdentity())
			}
		}
		l.withName(c.Name).judge(u.endsIdentity())
	case *RecordMiss:
		if c.Target == MissedIdentity {
			l.byAccount[accountOf(c.Accessor, c.Path)].suspect(wasMissed)
			l.withName(c.Path).suspect(wasMissed)
			for id := range strings.FieldsSeq(c.Path) {
				l.withID(id).suspect(wasMissed)
			}
		}
	}
}

func (l *entityLoss) withID(text string) *lostEntity {
	id, _ := identity.ParseID(text)
	return l.byID[id]
}

func (l *entityLoss) withName(name string) *lostEntity {
	if i := slices.IndexFunc(l.lost, func(e *lostEntity) bool { return name != "" && identity.SameName(e.Name, name) }); i >= 0 {
		return l.lost[i]
	}
	return nil
}

// followReturn follows an entity that any undo has brought back. The lost version of it is outdated, whatever
// happens to the entity later.
func (l *entityLoss) followReturn(u *undoNotes, back identity.Entity) {
	if e := l.byID[back.ID]; e != nil {
		e.suspectMissingGroups(u)
		e.judge(deletedAgain)
		return
	}
	l.withName(back.Name).suspect(wasReplaced)
	for a := range back.Aliases.All {
		l.byAccount[accountOf(a.Mount, a.Name)].suspect(wasReplaced)
	}
}

func (l *entityLoss) followClaim(u *undoNotes, c *identity.Claim) {
	if e := l.byAccount[accountOf(c.Mount, c.Name)]; e != nil {
		u.History.Identities().LeaveUnclaimed(&e.Entity, c)
		e.suspect(wasReplaced)
	}
}

// followMembers follows a write of all members of g. No such list can have a deleted entity, so the log does not
// tell a removal from the addition of somebody else. Either guess could give access, because groups also restrict.
func (l *entityLoss) followMembers(g *identity.Group) {
	if g.External || l.rewritten[g.ID] {
		return
	}
	l.rewritten[g.ID] = true
	for _, e := range l.lost {
		if e.Lists(g.ID) {
			e.suspect(fmt.Sprintf("The members of its group %q were written since. Add it again if it belongs there.", g.Name))
		}
	}
}

// judge, suspect, dropAlias and dropSecret do nothing if e is nil.
func (e *lostEntity) judge(v verdict) {
	if e != nil {
		e.later = cmp.Or(e.later, v)
	}
}

// suspect notes a doubt, unless the entity has returned or ended by now.
func (e *lostEntity) suspect(doubt string) {
	if e != nil && e.later == returns && !slices.Contains(e.doubts, doubt) && len(e.doubts) < maxDoubts {
		e.doubts = append(e.doubts, doubt)
	}
}

// suspectMissingGroups notes the groups that were deleted since, because their successors may restrict.
func (e *lostEntity) suspectMissingGroups(u *undoNotes) {
	for _, g := range e.groups {
		if e.Lists(g.id) && u.History.Identities().Group(g.id) == nil {
			e.suspect(fmt.Sprintf("Its group %q was deleted since. Add it to any group that has taken its place.", g.name))
		}
	}
}

func (e *lostEntity) dropAlias(u *undoNotes, id identity.ID) {
	if e == nil {
		return
	}
	if a, ok := e.Aliases.WithID(id); ok {
		u.History.Identities().DropAlias(&e.Entity, a)
		e.dropped = append(e.dropped, deletedAgain.on("entity_alias", a.Name))
	}
}

func (e *lostEntity) dropSecret(method string) {
	if e == nil {
		return
	}
	if i := slices.IndexFunc(e.secrets, func(s mfa.Secret) bool { return s.Method == method }); i >= 0 {
		e.secrets, e.dropped = slices.Delete(e.secrets, i, i+1), append(e.dropped, deletedAgain.on("mfa_secret", e.Name))
	}
}

// wasMissedBy reports whether a condition may select more tokens once the entity is back. Its own ID selects
// the tokens that store it, even while the entity is deleted.
func (e *lostEntity) wasMissedBy(s *identity.Store, c *filter.Condition) bool {
	value := valueFor(c, e.Name)
	if c.Field == filter.Group {
		g := s.FindGroup(value)
		return e.HasGroups() && (g == nil || s.InGroup(&e.Entity, g.ID))
	}
	id, isID := identity.ParseID(c.Value)
	return identity.SameName(value, e.Name) || isID && e.Merged != "" && (id == e.ID || e.Merged.Has(id))
}

func (l *entityLoss) plan(u *undoNotes) (things []restore.Thing) {
	var steps batches[entity.ReturnEntities]
	rewritten := slices.SortedFunc(maps.Keys(l.rewritten), identity.ID.Compare)
	for _, followed := range l.lost {
		lost := *followed // a missing group may return before the next plan
		lost.doubts = slices.Clip(lost.doubts)
		lost.suspectMissingGroups(u)
		thing := lost.verdict(u).on(kindEntity, lost.Name)
		thing.ID = lost.ID.String()
		if thing.Away != "" {
			things = append(things, thing)
			if present, _ := u.History.Identities().Entity(lost.ID); present.Disabled {
				things = append(things, lost.withheldAccess()...)
			}
			continue
		}
		e, dropped := lost.Entity, slices.Concat(lost.withheldAccess(), lost.dropped)
		if len(lost.doubts) > 0 {
			e.Disabled, e.Implicit = true, false
		}
		for _, id := range rewritten {
			if g := u.History.Identities().Group(id); e.Leave(id) && g != nil {
				dropped = append(dropped, listWritten.on(kindMembership, membershipName(e.Name, g.Name)))
			}
		}
		row := e.Row()
		step := steps.withRoom(RecoveredSize(len(row.Encoded), 1+len(lost.secrets)))
		if len(step.Entities) == 0 {
			thing.Names, thing.Steps = []string{anyIdentity}, []core.Command{step}
		}
		step.Entities, step.Secrets = append(step.Entities, row), append(step.Secrets, lost.secrets...)
		things = append(append(things, thing), dropped...)
	}
	return things
}

// withheldAccess reports the doubts, which keep the undo incomplete until the operator has enabled the entity.
func (e *lostEntity) withheldAccess() []restore.Thing {
	if len(e.doubts) == 0 {
		return nil
	}
	detail := "The entity returns disabled. " + strings.Join(e.doubts, " ") +
		" If it may work then, run grove identity enable NAME."
	return []restore.Thing{verdict{restore.AwayUnknown, detail}.on(kindAccess, e.Name)}
}

func (e *lostEntity) verdict(u *undoNotes) verdict {
	s := u.History.Identities()
	_, isBack := s.OfToken(e.ID.String())
	switch other, taken := s.Occupant(&e.Entity); {
	case isBack:
		return alreadyBack
	case e.later != returns:
		return e.later
	case taken:
		return verdict{restore.AwayTaken, fmt.Sprintf("The entity %q has its name or one of its accounts by now, perhaps "+
			"from a new login. If that one may go, this one can return disabled: "+
			"grove delete identity/entity/id/%s && grove undo %s",
			other.Name, other.ID, u.Config.Before)}
	case !u.History.Meta.Supports(core.IdentityUndoVersion):
		return needsUpgrade
	}
	return returns
}
