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

var lookupFields = engine.Fields{
	"id": engine.Text, "name": engine.Text, "alias_id": engine.Text, "alias_name": engine.Text,
	"alias_mount_accessor": engine.Text, "for_change": engine.Boolean,
}

func lookupRoutes() []request.Route {
	return []request.Route{
		{Path: "identity/lookup/entity", Ops: request.Ops{acl.Update: request.Query(lookupFields, lookUpEntity)}},
		{Path: "identity/lookup/group", Ops: request.Ops{acl.Update: request.Query(lookupFields, lookUpGroup)}},
	}
}

func lookUpEntity(rq *request.Context) (*wire.Response, error) {
	if err := checkCriteria(rq); err != nil {
		return nil, err
	}
	if d := findEntity(rq); d != nil {
		return show(d)
	}
	return nil, commitMiss(rq)
}

func lookUpGroup(rq *request.Context) (*wire.Response, error) {
	if err := checkCriteria(rq); err != nil {
		return nil, err
	}
	d, err := findGroup(rq)
	switch {
	case err != nil:
		return nil, err
	case d == nil:
		return nil, commitMiss(rq)
	}
	return show(d)
}

// commitMiss logs a lookup that was to precede a change. Its client cannot send that change without an ID, and an
// undo must not bring the object back as if nobody had wanted one.
func commitMiss(rq *request.Context) error {
	f := rq.Fields
	if !f.Boolean("for_change") {
		return nil
	}
	return rq.Undo().CommitMiss(&fsm.RecordMiss{
		Target: fsm.MissedIdentity, Accessor: f.Text("alias_mount_accessor"),
		Path: cmp.Or(f.Text("id"), f.Text("name"), f.Text("alias_id"), f.Text("alias_name")),
	})
}

// checkCriteria requires exactly one way to name the object.
func checkCriteria(rq *request.Context) error {
	given := func(name string) bool { return rq.Fields.Text(name) != "" }
	n := 0
	for _, set := range []bool{given("id"), given("name"), given("alias_id"), given("alias_name") ||
		given("alias_mount_accessor")} {
		if set {
			n++
		}
	}
	switch {
	case n == 0:
		return apierror.BadRequest("query parameter not supplied: set id, name, alias_id, " +
			"or alias_name with alias_mount_accessor")
	case n > 1:
		return apierror.BadRequest("query parameter conflict; please supply distinct set of query parameters")
	case given("alias_name") != given("alias_mount_accessor"):
		return apierror.BadRequest("both 'alias_name' and 'alias_mount_accessor' needs to be set")
	}
	return nil
}

// findEntity describes the entity that one of the lookupFields names, or returns nil.
func findEntity(rq *request.Context) (d *entityData) {
	rq.Scope().View(func(v fsm.ScopeView) {
		var e identity.Entity
		switch s, f := v.Identities(), rq.Fields; {
		case f.Text("id") != "":
			e, _ = s.Entity(idField(rq, "id"))
		case f.Text("name") != "":
			e, _ = s.EntityByName(f.Text("name"))
		case f.Text("alias_id") != "":
			e, _ = s.EntityByAliasID(idField(rq, "alias_id"))
		default:
			e, _ = s.EntityByAlias(f.Text("alias_mount_accessor"), f.Text("alias_name"))
		}
		if !e.ID.IsZero() {
			d = newEntityData(v, &e)
		}
	})
	return d
}

// largeGroup is the number of members above which findGroup reads a frozen copy.
const largeGroup = 16384

// findGroup describes the group that one of the lookupFields names, or returns nil. The members of
// a very large group come from a frozen copy, so that writes do not wait for them.
func findGroup(rq *request.Context) (d *groupData, err error) {
	var g *identity.Group
	var members []identity.ID
	large := false
	rq.Scope().View(func(v fsm.ScopeView) {
		s := v.Identities()
		if g = namedGroup(rq, s); g == nil {
			return
		}
		if d, large = newGroupData(v, g), s.MemberCount(g) > largeGroup; !large {
			members = s.Members(g)
		}
	})
	if large {
		f, err := rq.Scope().Freeze()
		if err != nil {
			return nil, err
		}
		members = f.Identities().Members(g)
	}
	if d != nil {
		d.Members = idTexts(members)
	}
	return d, nil
}

func namedGroup(rq *request.Context, s fsm.IdentityView) *identity.Group {
	switch f := rq.Fields; {
	case f.Text("id") != "":
		return s.Group(idField(rq, "id"))
	case f.Text("name") != "":
		return s.GroupByName(f.Text("name"))
	case f.Text("alias_id") != "":
		return s.GroupByAliasID(idField(rq, "alias_id"))
	default:
		return s.GroupByAlias(f.Text("alias_mount_accessor"), f.Text("alias_name"))
	}
}
