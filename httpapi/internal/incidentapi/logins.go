package incidentapi

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/descendants"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
)

// loginsAt returns the logins that a path stands for although they may have another path. For a login method,
// those are its logins from before a move. For a user, they also include the other names of the account.
func loginsAt(rq *request.Context, path string) ([]token.LoginSet, error) {
	mountPath, name, isUser := token.SplitUserPath(path)
	if !isUser || rq.Cluster().All().MountOf(path+"/").Path == path+"/" {
		return methodsBelow(rq.Cluster(), path), nil
	}
	logins, err := tracedLogins(rq, path)
	if mt := rq.Cluster().All().MountOf(mountPath); mt.Path == mountPath {
		alias := aliasOf(rq, &mt, name)
		rq.Cluster().View(func(v fsm.ClusterView) {
			e, stored := v.Identities().EntityByAlias(mt.Accessor, alias)
			if !stored {
				return
			}
			logins = slices.DeleteFunc(logins, func(l token.LoginSet) bool { // a former owner of the alias
				other, _ := v.Identities().OfToken(l.Owner)
				_, hasOtherAccount := other.Aliases.On(mt.Accessor)
				return l.Mount == mt.UUID && other.ID != e.ID && hasOtherAccount
			})
			a, _ := e.Aliases.On(mt.Accessor)
			for _, owner := range append(a.MergedFrom.Strings(), e.ID.String()) {
				logins = append(logins, token.LoginSet{Mount: mt.UUID, Owner: owner})
			}
		})
		if len(logins) == 0 && mt.Type == "ldap" {
			rq.Warn("Grove knows no account with the name %.64q, so logins under its other names may not match: "+
				"name the account as `grove identity entity list` shows it", name)
		}
	}
	slices.SortFunc(logins, func(a, b token.LoginSet) int {
		return cmp.Or(cmp.Compare(a.Mount, b.Mount), cmp.Compare(a.Owner, b.Owner))
	})
	return slices.Compact(logins), err
}

// aliasOf returns the alias for a name in a login path. It asks the directory unless the name is a stored alias.
func aliasOf(rq *request.Context, mt *mount.Mount, name string) string {
	var stored bool
	rq.Cluster().View(func(v fsm.ClusterView) { _, stored = v.Identities().EntityByAlias(mt.Accessor, name) })
	if stored || !namespace.Root.Owns(mt.Path) { // a namespace's settings must not be used with the rights of this request
		return name
	}
	alias, err := enginecall.AliasOf(rq, mt, name)
	if err != nil {
		rq.Warn("the directory of %s has not told the account of the name %.64q", mt.Path, name)
	}
	return cmp.Or(alias, name)
}

// methodsBelow returns the logins of the methods at and below a path. No move leaves the path auth.
func methodsBelow(n request.Cluster, path string) (logins []token.LoginSet) {
	n.View(func(v fsm.ClusterView) {
		for _, mt := range v.MountTable().All() {
			if mt.Auth() && path != "auth" && strings.HasPrefix(mt.Path, path+"/") {
				logins = append(logins, token.LoginSet{Mount: mt.UUID})
			}
		}
	})
	return logins
}

// formerLogins returns the logins that the accounts of an entity have made under other entities than the owners.
// It needs no history, but only a method with the user's name in its login path records them.
func formerLogins(rq *request.Context, e *identity.Entity, owners []string) (all []token.LoginSet, _ error) {
	var paths []string
	enabled := map[string]bool{} // by UUID
	rq.Cluster().View(func(v fsm.ClusterView) {
		recording := map[string]string{} // paths by accessor
		for _, mt := range v.MountTable().All() {
			enabled[mt.UUID] = true
			if mt.Type == "userpass" || mt.Type == "ldap" {
				recording[mt.Accessor] = mt.Path
			}
		}
		for a := range e.Aliases.All {
			if path, records := recording[a.Mount]; records {
				paths = append(paths, path+"login/"+a.Name)
			}
		}
	})
	for _, path := range paths {
		path = recordedPath(rq, rq.Names().Show(path))
		logins, err := loginsAt(rq, path)
		if err != nil {
			return nil, err
		}
		own := rq.Cluster().All().MountOf(path).UUID
		all = append(all, slices.DeleteFunc(logins, func(l token.LoginSet) bool {
			return slices.Contains(owners, l.Owner) || l.Mount != own && enabled[l.Mount] // a namesake at a moved method
		})...)
	}
	return all, nil
}

// hasLostAccounts reports whether a source is an entity that is deleted, or has no alias.
func hasLostAccounts(n request.Cluster, s *token.Source) (lost bool) {
	if len(s.Owners) > 0 {
		n.View(func(v fsm.ClusterView) {
			e, _ := v.Identities().OfToken(s.Owners[0])
			lost = len(slices.Collect(e.Aliases.All)) == 0
		})
	}
	return lost
}

// tracedLogins returns the accounts that the origins of the stored credentials show for a login path. They tell the
// account of a name that is not its alias, such as a mail address, also if the directory does not.
func tracedLogins(rq *request.Context, path string) (logins []token.LoginSet, _ error) {
	source := token.Source{Path: path}
	_, err := descendants.Find(rq, fsm.DescendantQuery{Source: source, Visit: func(c *fsm.Credential) {
		for _, step := range slices.Concat(c.Trail...) {
			l := token.LoginSet{Mount: step.Mount, Owner: step.Owner}
			if step.Kind == token.LoginStep && step.Owner != "" && source.Names(&step) && !slices.Contains(logins, l) {
				logins = append(logins, l)
			}
		}
	}})
	return logins, err
}
