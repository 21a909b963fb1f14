package incidentapi

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/descendants"
	"github.com/tokengrove/grove/httpapi/request"
)

// A method that replaces another one gives its users new entities. The same name at methods that have shared a path
// may thus be one person or two, so an incident does not end the other entity, and is incomplete without it.

// uncoveredNamesakes describes the entities that have had a name of the source at such a method, or at a disabled one
// of its own. It omits those that this incident covers, or that another one has ended.
func uncoveredNamesakes(n request.Cluster, in *fsm.Incident) (names []string) {
	ended := map[string]bool{}
	for _, other := range wholeIncidents(n, in) {
		for _, id := range other.Source.Owners {
			ended[id] = true
		}
	}
	accounts := map[identity.Account]bool{}
	note := func(v fsm.ClusterView, a fsm.FormerAccount, entity string) {
		if !ended[entity] && !coversLogins(v, &in.Source, a.Accessor, entity) {
			names = append(names, fmt.Sprintf("%.64q of the entity %s", a.Name, entity))
		}
	}
	for _, own := range userNames(n, &in.Source) {
		n.View(func(v fsm.ClusterView) {
			for _, accessor := range v.RelatedMethods(own.Accessor) {
				a := fsm.FormerAccount{Accessor: accessor, Name: own.Name}
				if _, enabled := v.MountTable().ByAccessor(accessor); enabled && a == own && len(in.Source.Owners) > 0 {
					continue // see lineageOf and uncoveredNames
				}
				accounts[accountKey(a)] = true
				if e, stored := v.Identities().EntityByAlias(a.Accessor, a.Name); stored {
					note(v, a, e.ID.String())
				}
			}
		})
	}
	for _, c := range historyOf(n).Departures() {
		for _, a := range c.Accounts {
			if accounts[accountKey(a)] {
				n.View(func(v fsm.ClusterView) { note(v, a, c.Entities[0]) })
			}
		}
	}
	return names
}

// userNames returns the accounts that an owner has or had. For a user's login path, it returns the names of the user
// at one of the methods that have had the path.
func userNames(n request.Cluster, s *token.Source) (accounts []fsm.FormerAccount) {
	if len(s.Owners) > 0 {
		n.View(func(v fsm.ClusterView) { accounts = accountsOf(v, s) })
		for _, c := range historyOf(n).Departures() {
			if slices.Contains(s.Owners, c.Entities[0]) {
				accounts = append(accounts, c.Accounts...)
			}
		}
		return accounts
	}
	mountPath, name, isUser := token.SplitUserPath(s.Path)
	n.View(func(v fsm.ClusterView) {
		methods := v.MethodsAt(mountPath)
		if !isUser || !s.CoversUse || len(methods) == 0 {
			return
		}
		accounts = []fsm.FormerAccount{{Accessor: methods[0], Name: name}}
		related := v.RelatedMethods(methods[0])
		for _, l := range s.Logins {
			for a := range aliasesOf(v, l.Owner).All {
				if l.Until == 0 && slices.Contains(related, a.Mount) {
					accounts = append(accounts, fsm.FormerAccount{Accessor: a.Mount, Name: a.Name})
				}
			}
		}
	})
	return accounts
}

// coversLogins reports whether a source names the logins of an entity at a method. A source knows a method by its
// UUID, which no longer tells the accessor of a disabled one.
func coversLogins(v fsm.ClusterView, s *token.Source, accessor, entity string) bool {
	_, enabled := v.MountTable().ByAccessor(accessor)
	return slices.ContainsFunc(s.Logins, func(l token.LoginSet) bool {
		own := v.MountTable().MountByUUID(l.Mount).Accessor
		return l.Owner == entity && (own == accessor || own == "" && !enabled)
	})
}

// hasUnknownNames reports whether the source is a user's login path whose other names nothing tells. Grove then knows
// no account for the path, or only the stored origins show that a method has left it.
func hasUnknownNames(rq *request.Context, in *fsm.Incident) (unknown bool, _ error) {
	s := &in.Source
	mountPath, _, isUser := token.SplitUserPath(s.Path)
	if !isUser || !s.CoversUse || rq.Cluster().All().MountOf(s.Path+"/").Path == s.Path+"/" {
		return false, nil
	}
	present, vacated := rq.Cluster().All().MountOf(mountPath), len(historyOf(rq.Cluster()).Vacancies(mountPath)) > 0
	if len(s.Logins) == 0 && (present.Type != "userpass" || vacated) {
		return true, nil
	} else if vacated {
		return false, nil
	}
	logins := token.Source{Path: mountPath + "login"}
	isElsewhere := func(step token.Step) bool {
		return step.Kind == token.LoginStep && logins.Names(&step) && step.Mount != present.UUID &&
			!slices.ContainsFunc(s.Logins, func(l token.LoginSet) bool { return l.Mount == step.Mount })
	}
	_, err := descendants.Find(rq, fsm.DescendantQuery{Source: logins, Visit: func(c *fsm.Credential) {
		unknown = unknown || slices.ContainsFunc(slices.Concat(c.Trail...), isElsewhere) && !s.Covers(c.Trail)
	}})
	return unknown, err
}
