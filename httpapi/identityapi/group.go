package identityapi

import (
	"cmp"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var groupFields = engine.Fields{
	"name": engine.Text, "type": engine.Text, "policies": engine.Strings, "metadata": engine.Pairs,
	"member_entity_ids": engine.Strings, "member_group_ids": engine.Strings,
}

func groupRoutes() []request.Route {
	put := write(groupFields, putGroup)
	return []request.Route{
		{Path: "identity/group", Ops: request.Ops{acl.Update: write(groupFields.With(idOnly), putGroup)}},
		listRoute("identity/group/id/", listGroups),
		{
			Path: "identity/group/id/{id}",
			Ops: request.Ops{
				acl.Read: request.Read(readGroup), acl.Delete: write(nil, deleteGroup),
				acl.Update: write(groupFields.With(engine.Fields{"cas": engine.Integer}), putGroup),
			},
		},
		listRoute("identity/group/name/", listGroupNames),
		{Path: "identity/group/name/" + nameVar, Canonicalize: canonicalName, Ops: request.Ops{
			acl.Read: request.Read(readGroup), acl.Update: put, acl.Delete: write(nil, deleteGroupByName),
		}},
	}
}

var groups = namespace{
	byName: func(s fsm.IdentityView, name string) (identity.ID, bool) {
		if g := s.GroupByName(name); g != nil {
			return g.ID, true
		}
		return identity.ID{}, false
	},
	newName:  fsm.IdentityView.NewGroupName,
	notFound: "invalid group ID",
}

func putGroup(rq *request.Context) (*wire.Response, error) {
	t, err := groups.findTarget(rq)
	if err != nil {
		return nil, err
	}
	c := identity.GroupChange{ID: t.id, Create: t.created, Name: t.name, Metadata: pairsField(rq, "metadata")}
	if err := readGroupFields(rq, &c); err != nil {
		return nil, err
	}
	version, err := expectedVersion(rq, c.ID)
	if err != nil {
		return nil, err
	}
	rq.Undo().MissIdentities(namedIDs(&c)...)
	joining := joiningEntities(rq, &c)
	var data map[string]any
	if t.created {
		data = map[string]any{"id": t.id.String(), "name": *t.name}
	}
	rs, err := propose(rq, &fsm.PutGroup{Caller: rq.CommandCaller(), Change: c, IfVersion: version}, data)
	if err == nil {
		adviseOfMissingPolicies(rq, c.Policies)
		adviseOfMissingSecrets(rq, c.ID, joining)
	}
	return rs, err
}

// namedIDs returns the groups and entities that must exist for a change.
func namedIDs(c *identity.GroupChange) (ids []identity.ID) {
	if !c.Create {
		ids = append(ids, c.ID)
	}
	for _, list := range []*[]identity.ID{c.Subgroups, c.Members} {
		if list != nil {
			ids = append(ids, *list...)
		}
	}
	return ids
}

// expectedVersion checks the field "cas", and returns the condition for the command.
func expectedVersion(rq *request.Context, id identity.ID) (uint64, error) {
	if !rq.Fields.Has("cas") {
		return 0, nil
	}
	if err := rq.State.RequireBarrier(); err != nil {
		return 0, err
	}
	var g *identity.Group
	rq.Scope().View(func(v fsm.ScopeView) { g = v.Identities().Group(id) })
	switch {
	case g == nil: // the command is refused
		return 0, nil
	case int64(g.Version) != rq.Fields.Integer("cas"):
		return 0, apierror.New(http.StatusConflict, "cas is not the modify_index of the group: read the group again")
	case !rq.Node.SupportsVersion(fsm.GroupCASVersion):
		rq.Advise("Until all servers are upgraded, simultaneous changes of one group can overwrite each other")
		return 0, nil
	}
	return g.Version, nil
}

// readGroupFields adds the type, the policies and the members to c, and validates it.
func readGroupFields(rq *request.Context, c *identity.GroupChange) error {
	switch kind := rq.Fields.Text("type"); kind {
	case "":
	case internalType, externalType:
		c.External = new(kind == externalType)
	default:
		return apierror.BadRequest("invalid group type %.64q: use %s or %s", kind, internalType, externalType)
	}
	var errs [3]error
	c.Policies, errs[0] = policiesField(rq)
	c.Members, errs[1] = parseIDs(rq, "member_entity_ids")
	c.Subgroups, errs[2] = parseIDs(rq, "member_group_ids")
	return cmp.Or(cmp.Or(errs[:]...), checkMetadataKeys(rq), invalid(c.Check()))
}

func readGroup(rq *request.Context) (*wire.Response, error) {
	d, err := findGroup(rq)
	if err != nil {
		return nil, err
	}
	return show(d)
}

func deleteGroup(rq *request.Context) (*wire.Response, error) {
	return propose(rq, &fsm.DeleteGroup{Caller: rq.CommandCaller(), ID: idField(rq, "id")}, nil)
}

func deleteGroupByName(rq *request.Context) (*wire.Response, error) {
	if err := rq.State.RequireBarrier(); err != nil {
		return nil, err
	}
	id, _ := groups.find(rq)
	return propose(rq, &fsm.DeleteGroup{Caller: rq.CommandCaller(), ID: id, Name: nameForArchive(rq)}, nil)
}
