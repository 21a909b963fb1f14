package ownerapi

import (
	"net/http"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	entitySearchFields = pageFields.With(engine.Fields{"group": engine.Text})
	groupSearchFields  = pageFields.With(engine.Fields{
		"entity": engine.Text, "parent": engine.Text, "subgroup": engine.Text,
	})

	errNoEntity = apierror.New(http.StatusNotFound, "no entity has this ID")
	errNoGroup  = apierror.New(http.StatusNotFound, "no group has this ID")
)

// groupField returns the group that a field names, or nil if the request lacks the field.
func groupField(rq *request.Context, all *identity.Frozen, field string) (*identity.Group, error) {
	if !rq.Fields.Has(field) {
		return nil, nil
	}
	id, err := parseID(rq, field)
	if err != nil {
		return nil, err
	}
	if g := all.Group(id); g != nil {
		return g, nil
	}
	return nil, errNoGroup
}

func searchEntities(rq *request.Context) (*wire.Response, error) {
	p, err := newPage[identity.Entity](rq, entitySearchFields)
	if err != nil {
		return nil, err
	}
	state, err := rq.Scope().Freeze()
	if err != nil {
		return nil, err
	}
	group, err := groupField(rq, state.Identities(), "group")
	if err != nil {
		return nil, err
	}
	addEntities(p, state.Identities(), group)
	entities, next := p.finish()
	var paths mountPaths
	rq.Scope().View(func(v fsm.ScopeView) { paths = readMountPaths(v) })
	rows := make([]entityRow, len(entities))
	for i := range entities {
		// A view for each row keeps the lock short, even if the entities have thousands of groups.
		rq.Scope().View(func(v fsm.ScopeView) { rows[i] = paths.entityRow(v, &entities[i]) })
		rows[i].Inherited = group != nil && !entities[i].IsDirectMember(group)
	}
	return &wire.Response{
		Data: map[string]any{"entities": rows, "count": p.count, "next": next}, MountType: "identity",
	}, nil
}

// addEntities adds the matching members of a group, or all matching entities if group is nil.
func addEntities(p *page[identity.Entity], all *identity.Frozen, group *identity.Group) {
	var groups identity.GroupSet
	if group != nil {
		groups = all.WithSubgroups(group)
	}
	for e := range all.Entities {
		if group != nil && !groups.Includes(&e) {
			continue
		}
		matches := p.matchesText(e.Name) || p.matchesID(e.ID)
		for a := range e.Aliases.All {
			matches = matches || p.matchesText(a.Name)
		}
		if matches {
			p.add(e.Name, e)
		}
	}
}

func searchGroups(rq *request.Context) (*wire.Response, error) {
	p, err := newPage[*identity.Group](rq, groupSearchFields)
	if err != nil {
		return nil, err
	}
	state, err := rq.Scope().Freeze()
	if err != nil {
		return nil, err
	}
	r, err := decodeRelations(rq, state.Identities())
	if err != nil {
		return nil, err
	}
	for g := range state.Identities().Groups {
		if r.holdFor(g) &&
			(p.matchesText(g.Name) || p.matchesID(g.ID) || g.Alias != nil && p.matchesText(g.Alias.Name)) {
			p.add(g.Name, g)
		}
	}
	groups, next := p.finish()
	rows := make([]groupRow, len(groups))
	rq.Scope().View(func(v fsm.ScopeView) {
		paths := readMountPaths(v)
		for i, g := range groups {
			rows[i] = paths.groupRow(v.Identities(), g)
			rows[i].Inherited = r.groupsOfEntity != nil && !r.entity.IsDirectMember(g)
		}
	})
	return &wire.Response{
		Data: map[string]any{"groups": rows, "count": p.count, "next": next}, MountType: "identity",
	}, nil
}

// relations restricts a search of groups. A nil field restricts nothing.
type relations struct {
	parent, subgroup *identity.Group
	groupsOfEntity   map[identity.ID]bool
	entity           identity.Entity
}

func decodeRelations(rq *request.Context, all *identity.Frozen) (r relations, err error) {
	if r.parent, err = groupField(rq, all, "parent"); err != nil {
		return r, err
	}
	if r.subgroup, err = groupField(rq, all, "subgroup"); err != nil || !rq.Fields.Has("entity") {
		return r, err
	}
	id, err := parseID(rq, "entity")
	if err != nil {
		return r, err
	}
	var stored bool
	r.groupsOfEntity = map[identity.ID]bool{}
	rq.Scope().View(func(v fsm.ScopeView) {
		r.entity, stored = v.Identities().Entity(id)
		for _, g := range v.Identities().Groups(&r.entity) {
			r.groupsOfEntity[g.ID] = true
		}
	})
	if !stored {
		return r, errNoEntity
	}
	return r, nil
}

func (r *relations) holdFor(g *identity.Group) bool {
	return (r.parent == nil || slices.Contains(g.Parents, r.parent.ID)) &&
		(r.subgroup == nil || slices.Contains(r.subgroup.Parents, g.ID)) &&
		(r.groupsOfEntity == nil || r.groupsOfEntity[g.ID])
}
