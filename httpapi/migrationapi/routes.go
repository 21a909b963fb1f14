// Package migrationapi serves the routes that a migration from Vault, OpenBao or another Grove
// needs, and adopts the living tokens of the old server.
//
// Contract: a node asks the old server only about tokens that the cluster lacks after a read
// barrier, and within fixed bounds. Package fsm decides whether a token is adopted.
package migrationapi

import (
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

const basePath = "sys/grove/migration/"

// Routes returns the routes of this package.
func (a *API) Routes() []request.Route {
	return []request.Route{
		{Path: basePath + "adoption", Sudo: true, Ops: request.Ops{
			acl.Read: request.Read(a.readAdoption), acl.Update: request.Write(adoptionFields, startAdoption), acl.Delete: request.Write(nil, stopAdoption),
		}},
		{Path: basePath + "entity", Sudo: true, Ops: request.Ops{acl.Update: request.Write(entityFields, importEntity)}},
		{Path: basePath + "group", Sudo: true, Ops: request.Ops{acl.Update: request.Write(groupFields, importGroup)}},
		{Path: basePath + "login", Sudo: true, Ops: request.Ops{acl.Update: request.Write(loginFields, importLogin)}},
	}
}
