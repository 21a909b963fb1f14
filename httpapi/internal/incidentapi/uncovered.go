package incidentapi

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/request"
)

// uncoveredNames describes the accounts and entities that the owner of an incident has or had, and whose tokens the
// incident may not cover. They count even without a stored credential, because a thief may hold batch tokens or
// log in again.
func uncoveredNames(n request.Cluster, in *fsm.Incident) (names []string) {
	if len(in.Source.Owners) == 0 {
		return nil
	}
	refused, owners := refusedAccounts(n, in), in.Source.Owners
	var present []identity.Account
	n.View(func(v fsm.ClusterView) {
		for _, a := range accountsOf(v, &in.Source) {
			present = append(present, accountKey(a))
		}
		id, _ := identity.ParseID(owners[0])
		e, _ := v.Identities().Entity(id)
		for _, merged := range e.Merged.Strings() {
			if !slices.Contains(owners, merged) {
				names = append(names, "the merged entity "+merged)
			}
		}
	})
	for _, c := range historyOf(n).Departures() {
		fromOwner, earlier := slices.Contains(owners, c.Entities[0]), c.At <= in.ContainedAt
		for _, a := range c.Accounts {
			left, came := fromOwner && earlier, !fromOwner && slices.Contains(present, accountKey(a))
			if !left && !came {
				continue
			}
			n.View(func(v fsm.ClusterView) {
				mt, enabled := v.MountTable().ByAccessor(a.Accessor)
				if enabled && (came && !earlier || left && mt.Type != "token" && !refused[accountKey(a)]) {
					names = append(names, fmt.Sprintf("%.64q at %s", a.Name, mt.Path))
				}
			})
		}
	}
	return names
}

// wholeIncidents returns an incident, and the others that have ended all that their sources have made.
func wholeIncidents(n request.Cluster, in *fsm.Incident) fsm.Incidents {
	return slices.DeleteFunc(slices.Clone(incidentsOf(n)), func(other *fsm.Incident) bool {
		return other.Name != in.Name && (other.EndedAt == 0 || other.ReleasedAt != 0 || other.Source.Since != 0)
	})
}

// refusedAccounts returns the accounts of wholeIncidents.
func refusedAccounts(n request.Cluster, in *fsm.Incident) map[identity.Account]bool {
	refused := map[identity.Account]bool{}
	for _, other := range wholeIncidents(n, in) {
		for _, a := range other.Accounts {
			refused[a] = true
		}
	}
	return refused
}

func accountKey(a fsm.FormerAccount) identity.Account {
	return identity.AccountAt(a.Accessor, a.Accessor, a.Name)
}
