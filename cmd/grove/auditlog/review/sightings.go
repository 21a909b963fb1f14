package review

import (
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
)

// loginRole is a role or a user, in lower case, at the login method with a UUID.
type loginRole struct{ method, name string }

// sightings holds all that the requests have used.
type sightings struct {
	credentials map[token.StepID]bool
	entities    map[string]bool
	homes       map[namespace.ID]bool
	groups      map[namespace.ID]map[string]bool // by name
	ownGroups   map[string]bool                  // those of the reviewed namespace
	tokenPaths  map[string]bool                  // such as auth/token/create/ROLE, as keys of namespaces
	tokenRoles  map[string]bool                  // those of the reviewed namespace, by name
	loginRoles  map[loginRole]bool
	logins      map[token.StepID]login
	// methods holds the UUIDs of the login methods in use: true for one with a login of an unknown role.
	methods     map[string]bool
	omitsGroups bool // a record has only some groups of its entity
}

type login struct {
	method  string
	hasRole bool
}

func newSightings() *sightings {
	return &sightings{
		credentials: map[token.StepID]bool{}, entities: map[string]bool{}, homes: map[namespace.ID]bool{},
		groups: map[namespace.ID]map[string]bool{}, ownGroups: map[string]bool{}, tokenPaths: map[string]bool{},
		tokenRoles: map[string]bool{}, loginRoles: map[loginRole]bool{}, logins: map[token.StepID]login{},
		methods: map[string]bool{},
	}
}

// add notes a token of the namespace home.
func (s *sightings) add(a *audit.Auth, home namespace.ID) {
	s.omitsGroups = s.omitsGroups || a.GroupsOmitted > 0
	s.entities[a.EntityID] = true
	s.homes[home] = true
	if s.groups[home] == nil {
		s.groups[home] = map[string]bool{}
	}
	for _, name := range a.Groups {
		s.groups[home][name] = true
	}
	// A person who has once made a secret ID or a detached token is not active through its requests.
	s.entities[a.Origin.Last().Owner] = true
	for _, id := range a.Creators {
		s.entities[id] = true
	}
	for _, step := range slices.Concat(a.Origin...) {
		s.credentials[step.ID] = true
	}
	for _, step := range sinceLogin(a) {
		if step.Kind == token.LoginStep {
			s.addLogin(step, loginNames(a))
		} else {
			s.tokenPaths[step.Path] = true
		}
	}
}

func (s *sightings) addLogin(step token.Step, names []string) {
	if _, user, isUser := token.SplitUserPath(step.Path); isUser {
		names = append(names, user)
	}
	for _, name := range names {
		s.loginRoles[loginRole{step.Mount, strings.ToLower(name)}] = true
	}
	s.logins[step.ID] = login{step.Mount, len(names) > 0 || s.logins[step.ID].hasRole}
}

// resolve completes the sightings after the scan: it follows merges, and selects the reviewed namespace.
func (s *sightings) resolve(r *reader, all Inventory) error {
	isReviewed := func(id namespace.ID) bool { // in doubt, a request counts as use
		path, known := r.namespaces[id]
		return path == r.Namespace || !known
	}
	for home := range s.homes {
		if !isReviewed(home) {
			delete(s.homes, home)
			continue
		}
		for name := range s.groups[home] {
			s.ownGroups[name] = true
		}
	}
	people, err := r.readEntities(s.homes)
	for id, e := range people {
		s.entities[e.ID] = s.entities[e.ID] || s.entities[id]
	}
	for _, h := range all.Holders { // the records have the names of groups, which may have changed
		if h.Kind == wire.HolderEntity && s.entities[h.ID] {
			for _, name := range h.Groups {
				s.ownGroups[name] = true
			}
		}
	}
	for key := range s.tokenPaths {
		home, name := namespace.Split(key)
		if role, ok := strings.CutPrefix(name, "auth/token/create/"); ok && isReviewed(home) {
			s.tokenRoles[strings.ToLower(role)] = true
		}
	}
	for _, l := range s.logins {
		s.methods[l.method] = s.methods[l.method] || !l.hasRole
	}
	return err
}

// namedFolders are the folders of a login method whose entries a login names. The others, such as
// the groups of a directory, apply without a trace in the records.
var namedFolders = []string{"role/", "roles/", "users/", "certs/"}

// judge reports whether a holder was used, or else whether the records could hide its use.
func (s *sightings) judge(h *Holder, methods map[string]string) (used, unclear bool) {
	switch h.Kind {
	case wire.HolderEntity:
		return s.entities[h.ID], false
	case wire.HolderGroup:
		return s.ownGroups[h.Name], s.omitsGroups
	case wire.HolderToken, SecretID:
		return s.credentials[token.StepIDOf(h.ID)], false
	case wire.HolderTokenRole:
		return s.tokenRoles[strings.ToLower(path.Base(h.ID))], false
	}
	for at, uuid := range methods {
		if rest, ok := strings.CutPrefix(h.ID, at); ok {
			hasUnnamedLogins, inUse := s.methods[uuid]
			folder, name := path.Split(rest)
			if !slices.Contains(namedFolders, folder) {
				return false, inUse
			}
			return s.loginRoles[loginRole{uuid, strings.ToLower(name)}], hasUnnamedLogins
		}
	}
	return false, true
}
