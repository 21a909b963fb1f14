package incidentapi

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// An incident ends only what the accounts of its source, and their deleted entities, have made. The history links
// more to an owner, such as an account that has left it. That may be the thief's or another user's, so it is undecided.

// login stands for the tokens that an entity has received for its account at the method with an accessor.
type login struct{ entity, accessor string }

// linkedLogins returns the owners that the history links to an owner, and the test for their linked logins. The
// test is nil if there are none.
func linkedLogins(n request.Cluster, s *token.Source) (owners token.Source, _ stepTest) {
	if len(s.Owners) == 0 {
		return owners, nil
	}
	linked := followLinks(n, s)
	for l := range linked {
		owners.Owners = append(owners.Owners, l.entity)
	}
	slices.Sort(owners.Owners)
	owners.Owners = slices.DeleteFunc(slices.Compact(owners.Owners), func(id string) bool { return slices.Contains(s.Owners, id) })
	if len(owners.Owners) == 0 {
		return owners, nil
	}
	accessors := map[string]string{} // by the Mount of a step, which is "" for the method token
	n.View(func(v fsm.ClusterView) {
		for _, mt := range v.MountTable().All() {
			if accessors[mt.UUID] = mt.Accessor; mt.Type == "token" {
				accessors[""] = mt.Accessor
			}
		}
	})
	return owners, func(line token.Line, i int) bool {
		step := &line[i]
		return linked[login{step.Owner, accessors[step.Mount]}] && (step.Kind == token.LoginStep || hasEntityAlias(line, i))
	}
}

// hasEntityAlias reports whether step i is a token that a role has given another owner than that of its maker.
func hasEntityAlias(line token.Line, i int) bool {
	return strings.HasPrefix(namespace.NameOf(line[i].Path), "auth/token/create/") && (i == 0 || line[i-1].Owner != line[i].Owner)
}

// followLinks starts from the accounts that an owner has or had. It returns their logins under every entity, and
// goes on with the other names that such an entity had at the same method.
func followLinks(n request.Cluster, s *token.Source) map[login]bool {
	var pending []fsm.FormerAccount
	n.View(func(v fsm.ClusterView) { // no LoginSet selects a token with an entity_alias
		pending = slices.DeleteFunc(accountsOf(v, s), func(a fsm.FormerAccount) bool {
			mt, _ := v.MountTable().ByAccessor(a.Accessor)
			return mt.Type != "token"
		})
	})
	entities, names := map[identity.Account][]string{}, map[login][]fsm.FormerAccount{}
	for _, c := range historyOf(n).Departures() {
		if slices.Contains(s.Owners, c.Entities[0]) {
			pending = append(pending, c.Accounts...)
		}
		for _, a := range c.Accounts {
			key := accountKey(a)
			for _, id := range c.Entities {
				l := login{id, a.Accessor}
				entities[key], names[l] = append(entities[key], id), append(names[l], a)
			}
		}
	}
	linked, seen := map[login]bool{}, map[identity.Account]bool{}
	for ; len(pending) > 0; pending = pending[1:] {
		a, key := pending[0], accountKey(pending[0])
		if seen[key] {
			continue
		}
		seen[key] = true
		for _, l := range presentLogins(n, pending[:1]) {
			entities[key] = append(entities[key], l.Owner)
		}
		for _, id := range entities[key] {
			if l := (login{id, a.Accessor}); !linked[l] {
				linked[l], pending = true, append(pending, names[l]...)
			}
		}
	}
	return linked
}
