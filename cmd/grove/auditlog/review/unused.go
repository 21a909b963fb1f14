package review

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
)

// SecretID is the kind of a Holder that is a secret ID. The other kinds are those of wire.AccessHolder.
const SecretID = "secret_id"

// Inventory lists what exists in the reviewed namespace.
type Inventory struct {
	Holders []*Holder
	Methods map[string]string // the UUIDs of the login methods by their paths, such as auth/ldap/
}

// Holder is an entity, a group, a role, a token or a secret ID.
type Holder struct {
	Kind     string   `json:"kind"`
	ID       string   `json:"id"` // as in wire.AccessHolder; of a secret ID, the accessor
	Name     string   `json:"name"`
	Owner    string   `json:"owner"` // of a token, the name of its entity; of a secret ID, the path of its role
	Policies []string `json:"policies"`
	Groups   []string `json:"-"` // that give policies to an entity
}

// Unused lists the holders without a request. Its period is the time that the files of all nodes cover.
type Unused struct {
	Basis
	// Doubt tells why the files prove no disuse. It is empty if the result is complete.
	Doubt   string `json:"doubt"`
	Holders []Idle `json:"holders"`
}

// Idle is a holder of which the files have no request.
type Idle struct {
	*Holder
	// State is "unused", or "unknown" if the files could lack or hide a request.
	State  string `json:"state"`
	Reason string `json:"reason"` // why it is unknown
}

// FindUnused returns the holders of which the files have no request, successful or not. A request
// also counts for the credentials that its token descends from, because it may depend on them.
func FindUnused(ctx context.Context, files *auditlog.Files, q Query, all Inventory) (*Unused, error) {
	r, tokens, seen := newReader(q), newTokenSet(), newSightings()
	err := r.scan(ctx, files, func(record *auditlog.Record) error {
		if !r.addresses(record) || !tokens.add(record) {
			return nil
		}
		e, err := r.decode(record)
		if err == nil {
			seen.add(e)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := seen.resolve(r, all); err != nil {
		return nil, err
	}
	r.basis.Period = r.summary.Shared(q.Nodes)
	doubt := r.doubt(seen)
	r.basis.Complete = doubt == ""
	r.basis.Unseen = append(r.basis.Unseen,
		"Batch tokens and the holders of the namespaces below are not listed.",
		"An entity is not listed if its policies come only from a directory or from the role of its login.")
	result := &Unused{Basis: r.basis, Doubt: doubt, Holders: []Idle{}}
	for _, h := range all.Holders {
		switch used, unclear := seen.judge(h, all.Methods); {
		case used:
		case doubt != "":
			result.Holders = append(result.Holders, Idle{h, "unknown", doubt})
		case unclear:
			result.Holders = append(result.Holders, Idle{h, "unknown", "its login method has logins that name no role"})
		default:
			result.Holders = append(result.Holders, Idle{h, "unused", ""})
		}
	}
	return result, nil
}

// doubt tells why the files prove no disuse, or returns "".
func (r *reader) doubt(seen *sightings) string {
	switch {
	case r.Nodes == nil:
		return "the members of the cluster are unknown"
	case r.hasGap(auditlog.NoRecords):
		return "a node has no record in them"
	case !r.basis.Complete:
		return "a file is damaged, or records are missing"
	case r.hasGap(auditlog.Interrupted):
		return "a node has interrupted its recording"
	case r.hasGap(auditlog.Unnumbered), seen.lacksOrigins:
		return "some records are of an earlier release"
	case r.basis.Period.First.IsZero():
		return "the files of the nodes have no time in common"
	}
	return ""
}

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
	methods      map[string]bool
	lacksOrigins bool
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

func (s *sightings) add(e *audit.Entry) {
	a, home := e.Auth, homeOf(e)
	if len(a.Origin) == 0 && auditlog.Outcome(e).Status/100 == 2 {
		s.lacksOrigins = true
	}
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
		return s.ownGroups[h.Name], false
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
