package incidentapi

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

func historyOf(n request.Cluster) (h fsm.NameHistory) {
	n.View(func(v fsm.ClusterView) { h = v.NameHistory() })
	return h
}

// addLineage adds to an owner or to a user's login path what the history knows of its accounts. A lineage that
// does not fit loses its oldest names, which findDoubtful then reports.
func addLineage(n request.Cluster, s *token.Source) {
	owners, logins := lineageOf(n, s)
	room := func() int { return max(0, fsm.MaxSourceNames-len(s.Owners)-len(s.Logins)) }
	s.Logins = append(s.Logins, logins[:min(len(logins), room())]...)
	s.Owners = append(s.Owners, owners[:min(len(owners), room())]...)
}

// lineageOf returns the deleted entities and the logins that belong to the accounts of a source. The accounts of a
// deleted owner are its last ones, whichever entities have them now.
func lineageOf(n request.Cluster, s *token.Source) (owners []string, logins []token.LoginSet) {
	isStored := func(entity string) (stored bool) {
		n.View(func(v fsm.ClusterView) { _, stored = v.Identities().OfToken(entity) })
		return stored
	}
	history := historyOf(n)
	var accounts []fsm.FormerAccount
	if len(s.Owners) > 0 && !isStored(s.Owners[0]) {
		accounts = history.LastAccounts(s.Owners[0])
		logins = presentLogins(n, accounts)
	} else {
		n.View(func(v fsm.ClusterView) { accounts = accountsOf(v, s) })
	}
	lineage := history.TraceAccounts(accounts, s.Owners, isStored)
	logins = withMountUUIDs(n, append(logins, lineage.Logins...))
	return lineage.Owners, slices.DeleteFunc(logins, func(l token.LoginSet) bool { return slices.Contains(s.Logins, l) })
}

// presentLogins returns the logins of accounts under the entities that have them now. The Mount of each is an accessor.
func presentLogins(n request.Cluster, accounts []fsm.FormerAccount) (logins []token.LoginSet) {
	n.View(func(v fsm.ClusterView) {
		for _, a := range accounts {
			if e, stored := v.Identities().EntityByAlias(a.Accessor, a.Name); stored {
				alias, _ := e.Aliases.On(a.Accessor)
				for _, id := range append(alias.MergedFrom.Strings(), e.ID.String()) {
					logins = append(logins, token.LoginSet{Mount: a.Accessor, Owner: id})
				}
			}
		}
	})
	return logins
}

// withMountUUIDs replaces the accessors in logins by UUIDs. It omits the logins at disabled methods.
func withMountUUIDs(n request.Cluster, logins []token.LoginSet) (found []token.LoginSet) {
	n.View(func(v fsm.ClusterView) {
		for _, l := range logins {
			if mt, enabled := v.MountTable().ByAccessor(l.Mount); enabled {
				l.Mount = mt.UUID
				found = append(found, l)
			}
		}
	})
	return found
}

// accountsOf returns the present accounts of an owner or of a user's login path.
func accountsOf(v fsm.ClusterView, s *token.Source) (accounts []fsm.FormerAccount) {
	if len(s.Owners) > 0 {
		for a := range aliasesOf(v, s.Owners[0]).All {
			accounts = append(accounts, fsm.FormerAccount{Accessor: a.Mount, Name: a.Name})
		}
	}
	mountPath, name, isUser := token.SplitUserPath(s.Path)
	mt, enabled := v.MountTable().Get(mountPath)
	if !isUser || !enabled {
		return accounts
	}
	accounts = append(accounts, fsm.FormerAccount{Accessor: mt.Accessor, Name: name})
	for _, l := range s.Logins { // the name may be a mail address
		if a, has := aliasesOf(v, l.Owner).On(mt.Accessor); has && l.Mount == mt.UUID && l.Until == 0 {
			accounts = append(accounts, fsm.FormerAccount{Accessor: a.Mount, Name: a.Name})
		}
	}
	return accounts
}

// aliasesOf returns nothing for an entity that was merged into another, whose own accounts are not the source's.
func aliasesOf(v fsm.ClusterView, owner string) identity.Aliases {
	id, _ := identity.ParseID(owner)
	e, _ := v.Identities().Entity(id)
	return e.Aliases
}
