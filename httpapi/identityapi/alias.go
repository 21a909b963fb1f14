package identityapi

import (
	"cmp"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var aliasFields = groupAliasFields.With(engine.Fields{"entity_id": engine.Text, "custom_metadata": engine.Pairs})

func aliasRoutes(path string) []request.Route {
	return []request.Route{
		{Path: path, Ops: request.Ops{acl.Update: write(aliasFields.With(idOnly), putAlias)}},
		listRoute(path+"/id/", listAliases),
		{Path: path + "/id/{id}", Ops: request.Ops{
			acl.Read: request.Read(readAlias), acl.Update: write(aliasFields, putAlias),
			acl.Delete: write(nil, deleteAlias),
		}},
	}
}

func putAlias(rq *request.Context) (*wire.Response, error) {
	var c *identity.AliasChange
	var err error
	var changes bool
	rq.Scope().View(func(v fsm.ScopeView) { c, changes, err = aliasChange(rq, v) })
	if err == nil && !c.Create {
		err = rq.State.RequireBarrier()
	}
	if err != nil {
		return nil, err
	}
	switch err := guardEntities(rq, c.Entity); {
	case !changes && (err != nil || !rq.Node.Archives()):
		return nil, nil
	case !changes:
		return propose(rq, &fsm.PutEntityAlias{Caller: rq.CommandCaller(), Change: *c, Repeats: true}, nil)
	case err != nil:
		return nil, err
	}
	return propose(rq, &fsm.PutEntityAlias{Caller: rq.CommandCaller(), Change: *c}, map[string]any{
		"id": c.ID.String(), "canonical_id": c.Entity.String(),
	})
}

// aliasChange returns the change of the alias with the field "id", or else with the mount and the
// name, or of a new one. It reports whether anything changes.
func aliasChange(rq *request.Context, v fsm.ScopeView) (*identity.AliasChange, bool, error) {
	s := v.Identities()
	owner, old, err := findAliasForWrite(rq, s)
	if err != nil {
		return nil, false, err
	}
	c := &identity.AliasChange{
		ID: old.ID, Create: old.ID.IsZero(), Entity: owner, Custom: pairsField(rq, "custom_metadata"),
		Mount: cmp.Or(rq.Fields.Text("mount_accessor"), old.Mount), Name: cmp.Or(rq.Fields.Text("name"), old.Name),
	}
	if text := cmp.Or(rq.Fields.Text("canonical_id"), rq.Fields.Text("entity_id")); text != "" {
		c.Entity, _ = identity.ParseID(text)
		if _, ok := s.Entity(c.Entity); !ok {
			return nil, false, apierror.BadRequest(
				"invalid canonical ID %.64q: it is not associated with an entity", text)
		}
	}
	if c.Entity == owner && c.Mount == old.Mount && c.Name == old.Name &&
		(c.Custom == nil || identity.PackPairs(*c.Custom) == old.AllCustom()) {
		return c, false, nil
	}
	kind, err := mountTypeOf(v, c.Mount)
	if err := cmp.Or(err, invalid(c.Check())); err != nil {
		return nil, false, err
	}
	loginName := c.Name
	if kind == "userpass" {
		loginName = strings.ToLower(loginName)
	}
	c.Derived = rq.Entities().UnusedDerivedID(s, c.Mount, loginName)
	if c.CreateEntity = c.Entity.IsZero(); c.CreateEntity {
		c.Entity = c.Derived
	}
	return c, true, fillIDs(rq, &c.ID, &c.Entity)
}

// findAliasForWrite returns the alias that a write names, with its entity. Both are zero for a new one.
func findAliasForWrite(rq *request.Context, s fsm.IdentityView) (identity.ID, identity.Alias, error) {
	if text := rq.Fields.Text("id"); text != "" {
		e, ok := s.EntityByAliasID(idField(rq, "id"))
		a, _ := e.Aliases.WithID(idField(rq, "id"))
		if !ok {
			return e.ID, a, apierror.BadRequest("invalid alias ID provided: %.64q", text)
		}
		return e.ID, a, nil
	}
	accessor, name := rq.Fields.Text("mount_accessor"), rq.Fields.Text("name")
	e, _ := s.EntityByAlias(accessor, name)
	a, _ := e.Aliases.On(accessor)
	if accessor == "" || name == "" {
		return e.ID, a, apierror.BadRequest("'id' or 'mount_accessor' and 'name' must be provided")
	}
	return e.ID, a, nil
}

// mountTypeOf returns the type of the login method with that accessor.
func mountTypeOf(v fsm.ScopeView, accessor string) (string, error) {
	mt, ok := v.MountTable().ByAccessor(accessor)
	if !ok || !mt.Auth() {
		return "", apierror.BadRequest("invalid mount accessor %.64q: "+
			"`grove auth list` shows the accessors of the login methods", accessor)
	}
	return mt.Type, nil
}

func readAlias(rq *request.Context) (*wire.Response, error) {
	var d *aliasData
	id := idField(rq, "id")
	rq.Scope().View(func(v fsm.ScopeView) {
		e, _ := v.Identities().EntityByAliasID(id)
		if a, ok := e.Aliases.WithID(id); ok {
			d = newAliasData(v, e.ID, &a)
		}
	})
	return show(d)
}

func deleteAlias(rq *request.Context) (*wire.Response, error) {
	return propose(rq, &fsm.DeleteEntityAlias{Caller: rq.CommandCaller(), ID: idField(rq, "id")}, nil)
}
