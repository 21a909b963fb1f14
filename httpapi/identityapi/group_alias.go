package identityapi

import (
	"cmp"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var groupAliasFields = engine.Fields{"name": engine.Text, "mount_accessor": engine.Text, "canonical_id": engine.Text}

func groupAliasRoutes() []request.Route {
	return []request.Route{
		{
			Path: "identity/group-alias",
			Ops:  request.Ops{acl.Update: write(groupAliasFields.With(idOnly), putGroupAlias)},
		},
		listRoute("identity/group-alias/id/", listGroupAliases),
		{Path: "identity/group-alias/id/{id}", Ops: request.Ops{
			acl.Read: request.Read(readGroupAlias), acl.Update: write(groupAliasFields, putGroupAlias),
			acl.Delete: write(nil, deleteGroupAlias),
		}},
	}
}

func putGroupAlias(rq *request.Context) (*wire.Response, error) {
	var c *identity.GroupAliasChange
	var err error
	var changes bool
	rq.Scope().View(func(v fsm.ScopeView) { c, changes, err = groupAliasChange(rq, v) })
	if err == nil && !c.Create {
		err = rq.State.RequireBarrier()
	}
	switch {
	case err != nil || !changes && !rq.Node.Archives():
		return nil, err
	case !changes:
		return propose(rq, &fsm.PutGroupAlias{Caller: rq.CommandCaller(), Change: *c, Repeats: true}, nil)
	}
	return propose(rq, &fsm.PutGroupAlias{Caller: rq.CommandCaller(), Change: *c}, map[string]any{
		"id": c.ID.String(), "canonical_id": c.Group.String(),
	})
}

// groupAliasChange returns the change of the alias with the field "id", or of a new one. It reports
// whether anything changes, because the group then loses its members.
func groupAliasChange(rq *request.Context, v fsm.ScopeView) (*identity.GroupAliasChange, bool, error) {
	s, text := v.Identities(), rq.Fields.Text("id")
	c := &identity.GroupAliasChange{
		ID: idField(rq, "id"), Create: text == "", Mount: rq.Fields.Text("mount_accessor"),
		Name: rq.Fields.Text("name"),
	}
	former := s.GroupByAliasID(c.ID)
	switch {
	case !c.Create && former == nil:
		return nil, false, apierror.BadRequest("invalid group alias ID %.64q", text)
	case c.Name == "":
		return nil, false, apierror.BadRequest("missing alias name")
	case c.Mount == "":
		return nil, false, apierror.BadRequest("missing mount_accessor")
	case rq.Fields.Text("canonical_id") != "":
		if c.Group = idField(rq, "canonical_id"); s.Group(c.Group) == nil {
			return nil, false, apierror.BadRequest("invalid group ID given in 'canonical_id': %.64q",
				rq.Fields.Text("canonical_id"))
		}
	case former != nil:
		c.Group = former.ID
	}
	if former != nil && former.ID == c.Group && former.Alias.Name == c.Name && former.Alias.Mount == c.Mount {
		return c, false, nil
	}
	_, err := mountTypeOf(v, c.Mount)
	c.CreateGroup = c.Group.IsZero()
	return c, true, cmp.Or(err, invalid(c.Check()), fillIDs(rq, &c.ID, &c.Group, &c.Key))
}

// fillIDs replaces the IDs that are zero with new ones.
func fillIDs(rq *request.Context, ids ...*identity.ID) (err error) {
	for _, id := range ids {
		if id.IsZero() && err == nil {
			*id, err = identity.NewID(rq.Node.Rand)
		}
	}
	return err
}

func readGroupAlias(rq *request.Context) (*wire.Response, error) {
	var d *aliasData
	rq.Scope().View(func(v fsm.ScopeView) {
		if g := v.Identities().GroupByAliasID(idField(rq, "id")); g != nil {
			d = newAliasData(v, g.ID, aliasOf(g))
		}
	})
	return show(d)
}

func deleteGroupAlias(rq *request.Context) (*wire.Response, error) {
	return propose(rq, &fsm.DeleteGroupAlias{Caller: rq.CommandCaller(), ID: idField(rq, "id")}, nil)
}
