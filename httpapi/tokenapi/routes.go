// Package tokenapi serves the token store (auth/token/) and the cubbyhole.
package tokenapi

import (
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
)

const createPath = "auth/token/create"

// roleNameVar matches the role names that Vault accepts.
const roleNameVar = `{role_name:\w(?:[\w.-]*\w)?}`

// Routes returns the routes of this package, the most frequently used first.
func Routes() []request.Route {
	return []request.Route{
		{Path: "auth/token/lookup-self", Ops: request.Ops{
			acl.Read:   request.QueryCaller(tokenField, lookupSelf).AlsoLocally(),
			acl.Update: request.QueryCaller(tokenField, lookupSelf).AlsoLocally(),
		}},
		{Path: createPath, Ops: request.Ops{acl.Update: createOperation(createToken)}},
		{
			Path: "auth/token/renew-self",
			Ops:  request.Ops{acl.Update: request.WriteWithReplay(renewFields, renewSelf, showRenewed).AsFrequent()},
		},
		{Path: "auth/token/revoke", Ops: request.Ops{
			acl.Update: request.WriteWithReplay(tokenField, withSurvivors(revokeToken), showRevoked).AsFrequent().
				WithDryRun(tokenTargets),
		}},
		{Path: "auth/token/lookup", Ops: request.Ops{
			acl.Read:   request.Query(tokenField, lookupToken).AlsoLocally(),
			acl.Update: request.Query(tokenField, lookupToken).AlsoLocally(),
		}},
		{Path: "auth/token/create-orphan", Ops: request.Ops{acl.Update: createOperation(createOrphan)}},
		{Path: "auth/token/create/" + roleNameVar, Ops: request.Ops{
			acl.Update: createOperation(createWithRole),
		}},
		{
			Path: "auth/token/renew",
			Ops:  request.Ops{acl.Update: request.WriteWithReplay(renewFields, renewToken, showRenewed).AsFrequent()},
		},
		{Path: "auth/token/revoke-self", Ops: request.Ops{
			acl.Update: request.WriteWithReplay(nil, revokeSelf, showRevoked).AsFrequent().WithDryRun(selfTargets),
		}},
		{
			Path: "auth/token/lookup-accessor",
			Ops:  request.Ops{acl.Update: request.Query(accessorField, lookupAccessor).AlsoLocally()},
		},
		{Path: "auth/token/renew-accessor", Ops: request.Ops{
			acl.Update: request.WriteWithReplay(renewAccessorFields, renewAccessor, showRenewed).AsFrequent(),
		}},
		{Path: "auth/token/revoke-accessor", Ops: request.Ops{
			acl.Update: request.WriteWithReplay(accessorField, withSurvivors(revokeAccessor), showRevokedAccessor).
				AsFrequent().WithDryRun(accessorTargets),
		}},
		{Path: "auth/token/revoke-orphan", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.WriteWithReplay(tokenField, withSurvivors(revokeOrphan), showRevokedOrphan).AsFrequent().
				WithDryRun(orphanTargets),
		}},
		{Path: "auth/token/accessors" + request.OptionalSlash, Entrance: request.BySudo, Workload: request.LargeList,
			Ops: request.Ops{
				acl.List: request.Read(listAccessors),
			}},
		{Path: "auth/token/roles" + request.OptionalSlash, Ops: request.Ops{acl.List: request.Read(listRoles)}},
		{Path: "auth/token/roles/" + roleNameVar, Exists: roleExists, Ops: request.Ops{
			acl.Read:   request.Query(roleFields, readRole),
			acl.Update: request.Write(roleFields, writeRole).WithDefaults(request.SchemaDefaults(RoleSchema)),
			acl.Delete: request.Write(roleFields, deleteRole),
		}},
		importRoute(),
		previewRoute(),
		{Path: "auth/token/tidy", Ops: request.Ops{acl.Update: request.Query(nil, revocation.Tidy)}},
		{Path: "cubbyhole/{_:.*}", Exists: cubbyholeEntryExists, Ops: request.Ops{
			acl.Read:   request.ReadThenCharge(readCubbyhole).AlsoLocally(),
			acl.Update: request.WriteBody(writeCubbyhole).AsFrequent(),
			acl.Delete: request.Write(nil, deleteCubbyhole),
			acl.List:   request.ReadThenCharge(listCubbyhole).AlsoLocally(),
		}},
	}
}
