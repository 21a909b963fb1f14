package migrationapi

import (
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	importFields = engine.Fields{"id": engine.Text, "name": engine.Text, "policies": engine.Strings}
	entityFields = importFields.With(engine.Fields{"disabled": engine.Boolean})
	groupFields  = importFields.With(engine.Fields{"external": engine.Boolean})
	loginFields  = engine.Fields{
		"mount_accessor": engine.Text, "name": engine.Text, "metadata": engine.Pairs, "groups": engine.Array,
	}
)

// importEntity creates an entity with a given ID. Tokens and the paths of secrets contain the ID.
func importEntity(rq *request.Context) (*wire.Response, error) {
	id, name, err := decodeImport(rq, func(s fsm.IdentityView, id identity.ID, name string) bool {
		_, taken := s.EntityByName(name)
		return taken || s.Used(id)
	})
	if err != nil {
		return nil, err
	}
	change := identity.EntityChange{ID: id, Create: true, Name: &name, Disabled: new(rq.Fields.Boolean("disabled"))}
	if change.Policies, err = decodePolicies(rq); err != nil {
		return nil, err
	}
	return nil, rq.Commit(&fsm.PutEntity{Caller: rq.CommandCaller(), Change: change})
}

// importGroup creates a group with a given ID.
func importGroup(rq *request.Context) (*wire.Response, error) {
	id, name, err := decodeImport(rq, func(s fsm.IdentityView, id identity.ID, name string) bool {
		return s.GroupByName(name) != nil || s.Group(id) != nil
	})
	if err != nil {
		return nil, err
	}
	change := identity.GroupChange{ID: id, Create: true, Name: &name, External: new(rq.Fields.Boolean("external"))}
	if change.Policies, err = decodePolicies(rq); err != nil {
		return nil, err
	}
	return nil, rq.Commit(&fsm.PutGroup{Caller: rq.CommandCaller(), Change: change})
}

// decodePolicies returns the policies of a new entity or group, which so never exists without their denies.
func decodePolicies(rq *request.Context) (*[]string, error) {
	names := request.SanitizePolicies(rq.Fields.Strings("policies"), false)
	if len(names) == 0 {
		return nil, nil
	}
	if slices.ContainsFunc(names, func(name string) bool { return len(name) > request.MaxNameBytes }) {
		return nil, apierror.BadRequest("policies: want names of at most %d bytes", request.MaxNameBytes)
	}
	return &names, request.CheckPolicies(names, true) // the change refuses root
}

func decodeImport(
	rq *request.Context, inUse func(fsm.IdentityView, identity.ID, string) bool,
) (identity.ID, string, error) {
	name := rq.Fields.Text("name")
	id, ok := identity.ParseID(rq.Fields.Text("id"))
	if !ok || id.IsZero() || name == "" {
		return id, name, apierror.BadRequest("want a name, and an id in the form of a lower-case UUID")
	}
	var taken bool
	rq.Scope().View(func(v fsm.ScopeView) { taken = inUse(v.Identities(), id, name) })
	if taken {
		return id, name, apierror.BadRequest("the name %.64q is in use, or the ID %s is or was in use", name, id)
	}
	return id, name, nil
}

// importLogin gives an alias the metadata and the external groups of its last login at the old
// server. Without them, an adopted token would lack the policies of these groups.
func importLogin(rq *request.Context) (*wire.Response, error) {
	f := rq.Fields
	c := identity.Claim{
		Mount: f.Text("mount_accessor"), Name: f.Text("name"), Metadata: f.Pairs("metadata"),
		Groups: f.Strings("groups"),
	}
	var exists bool
	rq.Scope().View(func(v fsm.ScopeView) {
		if _, exists = v.Identities().EntityByAlias(c.Mount, c.Name); exists && c.Check() == nil {
			e := v.Identities().Preview(&c, rq.State.Now).Entity
			c.Entity, c.Policies = e.ID, v.Identities().Policies(&e)
		}
	})
	if !exists {
		return nil, apierror.BadRequest("no entity has the alias %.64q at the login method with the accessor %.64q",
			c.Name, c.Mount)
	}
	return nil, rq.Commit(&fsm.ImportLogin{Caller: rq.CommandCaller(), Claim: c})
}
