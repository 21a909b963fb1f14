package review

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Entity is a present entity.
type Entity struct {
	ID      string
	Name    string
	Merged  []string `json:"merged_entity_ids"`
	Aliases []Alias
}

// Alias is an account of an entity.
type Alias = wire.Alias

func (e *Entity) label() string { return wire.EntityLabel(e.Name, e.Aliases) }

// entities holds the present entities by their IDs, and by the IDs that were merged into them.
type entities map[string]*Entity

// present returns the ID after merges. A deleted entity keeps its own.
func (es entities) present(id string) string {
	if e := es[id]; e != nil {
		return e.ID
	}
	return id
}

// readEntities reads the entities of the reviewed ones among some namespaces. After an error, the
// result has those of the other namespaces.
func (r *reader) readEntities(homes map[namespace.ID]bool) (entities, error) {
	all := entities{}
	var failures []error
	for _, home := range slices.Sorted(maps.Keys(homes)) {
		path, known := r.namespaces[home]
		if !known || !r.includes(home) {
			continue
		}
		list, err := r.Entities(path)
		if err != nil {
			failures = append(failures, fmt.Errorf("the entities of the namespace %s: %w", cmp.Or(path, "root"), err))
		}
		for _, e := range list {
			all[e.ID] = &e
			for _, id := range e.Merged {
				all[id] = &e
			}
		}
	}
	return all, errors.Join(failures...)
}

// readEntitiesOrWarn is readEntities for the analyses that also work without a server.
func (r *reader) readEntitiesOrWarn(homes map[namespace.ID]bool) entities {
	all, err := r.readEntities(homes)
	if err != nil {
		r.basis.Warnings = append(r.basis.Warnings,
			"merged entities count separately, because the command cannot read "+strings.Join(strings.Fields(err.Error()), " "))
	}
	return all
}

// homeOf returns the namespace of the caller's token. Records without an origin only have that of the request.
func homeOf(e *audit.Entry) namespace.ID {
	if path := e.Auth.Origin.Last().Path; path != "" {
		return namespace.Of(path)
	}
	return namespace.ID(e.Request.Namespace.ID)
}

// homeOfOwner returns the namespace of an entity for which the caller counts. That may lie above the
// namespace of the token, where the entity has first appeared in its origin.
func homeOfOwner(e *audit.Entry, owner string) namespace.ID {
	for _, step := range slices.Concat(e.Auth.Origin...) {
		if step.Owner == owner && step.Path != "" {
			return namespace.Of(step.Path)
		}
	}
	return homeOf(e)
}

// sinceLogin returns the steps from the caller's nearest login to its token. Without a login, it
// returns all steps.
func sinceLogin(caller *audit.Auth) token.Line {
	if len(caller.Origin) == 0 {
		return nil
	}
	line := caller.Origin[0]
	for i, step := range slices.Backward(line) {
		if step.Kind == token.LoginStep {
			return line[i:]
		}
	}
	return line
}

// loginNames returns the role or user in the metadata of a login, the most specific one first. It
// ignores the metadata of other tokens, which their creators choose.
func loginNames(caller *audit.Auth) (names []string) {
	if caller.Origin.Last().Kind != token.LoginStep {
		return nil
	}
	for _, key := range []string{"role_name", "role", "cert_name", "username"} {
		if name := caller.Metadata[key]; name != "" {
			names = append(names, name)
		}
	}
	return names
}
