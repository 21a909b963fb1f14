package undo

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/token"
)

// The names in a Watch. A collision with the name of an object only puts a step off.
func keyName(h token.Hash) string           { return "key " + string(h[:]) }
func lineageName(l token.Lineage) string    { return "lineage " + string(l[:]) }
func accessorName(a token.Accessor) string  { return "accessor " + string(a) }
func pathName(path string) string           { return "path " + strings.TrimRight(path, "/") }
func treeName(top token.Hash) string        { return "tree " + string(top[:]) }
func ownerName(id string) string            { return "owner " + id }
func entityName(id identity.ID) string      { return "entity " + id.String() }
func customerName(id token.BudgetID) string { return "customer " + id.String() }

// These names stand for all commands of a kind.
const (
	anyTree      = "tree"
	anyOrphaning = "orphaning"
	anyGroup     = "group" // a token may have pinned a group that its entity has left
	anyCeilings  = "ceilings"
)

// watchCommand implements Hooks.BeforeCommand.
func watchCommand(m *core.Machine, c core.Command) {
	w := watchOf(m)
	if _, isStep := c.(*UndoStep); isStep || !w.isOpen() {
		return
	}
	reach, c := core.ReachOf(c), core.Innermost(c)
	if names, known := endedNames(m, c); known { // a namespace's writes put off only its own objects
		w.addNames(m.Index(), append(names, reach.Keys(recovery.EndedNames(m, c))...)...)
	} else {
		w.forget(m.Index())
	}
}

// endedNames returns the names of what c would end or restrict if it were back. known is false for a
// revocation that may concern any token.
func endedNames(m *core.Machine, c core.Command) (names []string, known bool) {
	switch c := c.(type) {
	case *core.RevokeToken:
		names = targetNames(c.Target)
	case *core.RevokeOrphan:
		names = append(targetNames(c.Target), anyOrphaning)
	case *core.RevokeKey:
		names = targetNames(core.Target{Token: c.Key, Lineage: c.Lineage})
	case *core.RecordSelfRevocation:
		names = []string{keyName(c.Key)}
	case *recovery.RecordMiss:
		names = []string{accessorName(token.Accessor(c.Accessor))}
	case *leases.RevokeLease:
		if _, h, ok := core.ParseLeaseID(c.ID); ok {
			names = []string{keyName(h)}
		}
	case *holder.RevokeOwn:
		names = selectionNames(m, c)
	case *holder.LockOwn:
		for _, a := range c.Targets[:min(len(c.Targets), core.MaxHolderLocks)] {
			names = append(names, accessorName(a))
		}
	case *incident.PutIncident:
		return nil, !c.End
	case *incident.EndCredentials, *ReturnChildren:
		names = []string{anyOrphaning}
	case *core.DeleteNamespace: // see watchMatches for its tokens
		names = []string{recovery.NamespaceName(c.ID)}
	case *core.DisableMount:
		names = []string{pathName(c.Path)}
	case *core.AddCeilings, *core.PutDelegation, *core.PutSwitch:
		names = []string{anyCeilings}
	case *entity.PutGroup, *entity.DeleteGroup:
		names = []string{anyGroup}
	case *entity.Offboard:
		names = []string{entityName(c.Entity)}
	case *entity.PutEntity:
		names = []string{entityName(c.Change.ID)}
	case *customer.DeleteCustomer:
		names = []string{customerName(c.ID)}
	case *core.RevokePrefix, *core.RevokeForce, *core.MoveMount, *search.RevokeByFilter: // see watchMatches
	case *wrapping.Unwrap: // it is refused for a missing token
	default:
		return nil, !core.RevokesOtherTokens(c)
	}
	return names, true
}

func targetNames(t core.Target) []string {
	if t.Token.IsZero() {
		return []string{accessorName(t.Accessor)}
	}
	return []string{keyName(t.Token), lineageName(t.Lineage)}
}

// selectionNames takes the filter of a holder for all of its tokens, because Apply parses no such filter.
func selectionNames(m *core.Machine, c *holder.RevokeOwn) []string {
	if c.Selection == nil {
		return nil
	} else if c.Selection.Filter == "" {
		return targetNames(c.Selection.Target)
	}
	names := []string{anyTree, treeName(c.Caller.Token)}
	for _, id := range m.Tokens.OwnershipOf(m.Tokens.Forest.Find(c.Caller.Token), c.Entity).Entities {
		names = append(names, ownerName(id))
	}
	return names
}

// watchMatches implements Hooks.RevokingMatches.
func watchMatches(m *core.Machine, r core.RecentRevocation) {
	switch w := watchOf(m); {
	case !w.isOpen():
	case r.Prefix != "":
		w.addNames(m.Index(), pathName(r.Prefix))
	case r.Bounded != nil:
		r.At = m.Meta.At
		w.addFilter(watchedFilter{r, m.Index(), m.Epoch()})
	}
}

// mayHaveEnded reports whether a command after the index seen may concern t. parent is 0 for an orphan.
func (w *Watch) mayHaveEnded(m *core.Machine, seen uint64, t *ReturningToken, parent forest.Ref) bool {
	if w.sawAfter(seen, t.names()...) {
		return true
	}
	if f := m.Tokens.Forest; w.sawAfter(seen, anyTree) {
		for ; parent != 0; parent = f.Parent(parent) {
			if w.sawAfter(seen, treeName(f.Token(parent).Hash())) {
				return true
			}
		}
	}
	return slices.ContainsFunc(w.filters, func(f watchedFilter) bool { return f.Index > seen && w.mayMatch(m, &f, t) })
}

// names returns all names under which a command can end the token.
func (t *ReturningToken) names() []string {
	rec := &t.Record
	names := append(make([]string, 0, 8), keyName(rec.Hash), accessorName(rec.Accessor), pathName(rec.Path), anyCeilings)
	for i, c := range shortName(rec.Path) {
		if c == '/' {
			names = append(names, pathName(rec.Path[:i]))
		}
	}
	for id := range rec.Login.Entities {
		names = append(names, ownerName(id))
	}
	if r := t.Keys; r != nil {
		names = append(names, keyName(r.Key), keyName(r.Previous))
		if !r.Origin.IsZero() {
			names = append(names, keyName(r.Origin), lineageName(token.LineageOf(r.Origin)))
		}
	}
	return names
}

// mayMatch evaluates a filter at its own time. A condition whose input may have changed since favours a match.
func (w *Watch) mayMatch(m *core.Machine, f *watchedFilter, t *ReturningToken) bool {
	subject := m.Tokens.Detach(&t.Record, t.Parent, f.Revocation.At)
	subject.LastUsed, subject.TrackedSince = t.LastUsed, m.Tokens.TrackedSince()
	subject.Unknown = func(c *filter.Condition) bool {
		switch c.Field {
		case filter.Locked:
			return true
		case filter.Expires:
			return t.Parent != ""
		case filter.Ancestor:
			return w.sawAfter(f.Index-1, anyOrphaning)
		}
		return c.ReadsOwners() && (w.sawAfter(f.Index-1, anyGroup) || ownersChanged(m, t.Record.Login, f.Epoch))
	}
	return subject.Matches(f.Revocation.Bounded)
}

// ownersChanged reports whether a condition on owners, issuers or groups may have had another result at epoch.
func ownersChanged(m *core.Machine, l token.Login, epoch uint64) bool {
	return slices.ContainsFunc(slices.AppendSeq(strings.Fields(l.Issuers), l.Entities), func(id string) bool {
		e, stored := m.Identities().OfToken(id)
		return !stored || m.Identities().ChangedSince(&e, epoch)
	})
}
