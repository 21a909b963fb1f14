package migrationapi

import (
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	groupAliasFields = engine.Fields{
		"id": engine.Text, "name": engine.Text, "mount_accessor": engine.Text, "canonical_id": engine.Text,
		"replaces": engine.Text,
	}
	entityAliasFields = groupAliasFields.With(engine.Fields{"custom_metadata": engine.Pairs})
)

var replacementFeature = request.Feature{Name: "replaces", Since: fsm.MigrationVersion}

// importedAlias holds the fields that the aliases of entities and groups share.
type importedAlias struct {
	id, owner identity.ID
	replaces  identity.ID // of the alias that gives way in the same command, or zero
	name      string
	mount     mount.Mount
}

// importEntityAlias creates an alias with a given ID. Terraform finds an alias by its ID.
func importEntityAlias(rq *request.Context) (*wire.Response, error) {
	a, err := decodeAlias(rq)
	if err != nil {
		return nil, err
	}
	c := identity.AliasChange{ID: a.id, Create: true, Mount: a.mount.Accessor, Name: a.name, Entity: a.owner}
	if !a.replaces.IsZero() {
		c.ID, c.NewID, c.Create = a.replaces, a.id, false
	}
	if custom := rq.Fields.Pairs("custom_metadata"); len(custom) > 0 {
		c.Custom = &custom
	} else if !c.Create {
		c.Custom = &map[string]string{}
	}
	if a.mount.Type == "userpass" { // its logins use names in lower case
		a.name = strings.ToLower(a.name)
	}
	var taken bool
	rq.Scope().View(func(v fsm.ScopeView) {
		_, taken = v.Identities().EntityByAlias(c.Mount, c.Name)
		c.Derived = rq.Entities().UnusedDerivedID(v.Identities(), c.Mount, a.name)
	})
	if taken && c.Create { // the command would be stale in every attempt
		return nil, apierror.BadRequest("another alias has the name %.64q at this login method", c.Name)
	}
	return nil, rq.Commit(&fsm.PutEntityAlias{Caller: rq.CommandCaller(), Change: c})
}

// importGroupAlias creates the alias of a group with a given ID.
func importGroupAlias(rq *request.Context) (*wire.Response, error) {
	a, err := decodeAlias(rq)
	if err != nil {
		return nil, err
	}
	c := identity.GroupAliasChange{ID: a.id, Create: true, Mount: a.mount.Accessor, Name: a.name, Group: a.owner}
	if !a.replaces.IsZero() {
		c.ID, c.NewID, c.Create = a.replaces, a.id, false
	}
	if c.Key, err = identity.NewID(rq.Node.Rand); err == nil {
		_, err = rq.Propose(&fsm.PutGroupAlias{Caller: rq.CommandCaller(), Change: c})
	}
	return nil, err
}

func decodeAlias(rq *request.Context) (a importedAlias, err error) {
	f := rq.Fields
	id, validID := identity.ParseID(f.Text("id"))
	owner, validOwner := identity.ParseID(f.Text("canonical_id"))
	replaces, validReplaced := identity.ParseID(f.Text("replaces"))
	a = importedAlias{id: id, owner: owner, replaces: replaces, name: f.Text("name")}
	rq.Scope().View(func(v fsm.ScopeView) { a.mount, _ = v.MountTable().ByAccessor(f.Text("mount_accessor")) })
	switch {
	case !validID || !validOwner || id.IsZero() || owner.IsZero() || a.name == "":
		return a, apierror.BadRequest("want a name, and an id and a canonical_id in the form of lower-case UUIDs")
	case f.Text("replaces") != "" && !validReplaced:
		return a, apierror.BadRequest("replaces: want the ID of an alias")
	case !replaces.IsZero() && replacementFeature.Missing(rq.Node):
		return a, replacementFeature.Refusal()
	case !a.mount.Auth():
		return a, apierror.BadRequest("mount_accessor: no login method has the accessor %.64q",
			f.Text("mount_accessor"))
	}
	return a, nil
}
