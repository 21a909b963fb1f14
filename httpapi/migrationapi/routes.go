// Package migrationapi serves the routes that a migration from Vault, OpenBao or another Grove
// needs, and adopts the living tokens, passwords and secret IDs of the old server.
//
// Contract: a node asks the old server only about credentials that the cluster lacks after a read
// barrier, and within fixed bounds. Package fsm decides whether a token is adopted. Revocations and
// renewals succeed without the old server.
package migrationapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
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
		{Path: basePath + "entity", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.Write(entityFields, importEntity).Needs(migrationFeature),
		}},
		{Path: basePath + "group", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.Write(groupFields, importGroup).Needs(migrationFeature),
		}},
		{Path: basePath + "entity-alias", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.Write(entityAliasFields, importEntityAlias).Needs(migrationFeature),
		}},
		{Path: basePath + "group-alias", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.Write(groupAliasFields, importGroupAlias).Needs(migrationFeature),
		}},
		{Path: basePath + "inventory", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Read(readInventory),
			acl.Update: request.Write(inventoryFields, updateInventory).Needs(inventoryFeature),
			acl.Delete: request.Write(nil, deleteInventory).Needs(migrationFeature),
		}},
		{
			Path: basePath + "dependents", Entrance: request.BySudo,
			Ops: request.Ops{acl.Read: request.Read(a.listDependents)},
		},
		{Path: basePath + "login", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.Write(loginFields, importLogin).Needs(migrationFeature),
		}},
	}
}
