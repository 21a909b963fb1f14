// Package migrationapi serves the routes that a migration from Vault, OpenBao or another Grove
// needs, and adopts the living tokens, passwords and secret IDs of the old server.
//
// Contract: a node asks the old server only about credentials that the cluster lacks after a read
// barrier, and within fixed bounds. Package fsm decides whether a token is adopted. Revocations and
// renewals succeed without the old server.
package migrationapi

import (
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var migrationFeature = request.Feature{Name: "a migration", Since: fsm.AdoptionVersion}

const basePath = "sys/grove/migration/"

// Routes returns the routes of this package.
func (a *API) Routes() []request.Route {
	return []request.Route{
		{Path: basePath + "adoption", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Read(a.readAdoption),
			acl.Update: request.Write(adoptionFields, startAdoption).Needs(migrationFeature),
			acl.Delete: request.Write(stopFields, stopAdoption).Needs(migrationFeature),
		}},
		{Path: basePath + "hold", Entrance: request.BySudo, Ops: request.Ops{
			acl.Delete: request.Write(nil, releaseHold).Needs(holdFeature),
		}},
		importRoute("entity", entityFields, importEntity),
		importRoute("group", groupFields, importGroup),
		importRoute("entity-alias", entityAliasFields, importEntityAlias),
		importRoute("group-alias", groupAliasFields, importGroupAlias),
		{Path: basePath + "inventory", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Read(readInventory),
			acl.Update: request.Write(inventoryFields, updateInventory).Needs(inventoryFeature),
			acl.Delete: request.Write(nil, deleteInventory).Needs(migrationFeature),
		}},
		{
			Path: basePath + "dependents", Entrance: request.BySudo,
			Ops: request.Ops{acl.Read: request.Read(a.listDependents)},
		},
		importRoute("login", loginFields, importLogin),
	}
}

// importRoute returns a route that writes identities with chosen IDs. Those are unique in the cluster, so only a token
// of the root namespace may choose them, also in another namespace.
func importRoute(name string, fields engine.Fields, write request.Handler) request.Route {
	checked := func(rq *request.Context) (*wire.Response, error) {
		if rq.Caller.Namespace() != namespace.Root {
			return nil, apierror.New(http.StatusForbidden, "permission denied: a migration needs a token of the root namespace")
		}
		return write(rq)
	}
	return request.Route{Path: basePath + name, Entrance: request.BySudo, Scoped: true, Ops: request.Ops{
		acl.Update: request.Write(fields, checked).Needs(migrationFeature),
	}}
}
