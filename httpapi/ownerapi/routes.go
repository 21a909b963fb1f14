// Package ownerapi serves the routes for entities and groups that Vault lacks: searches in pages,
// the tokens and leases of an entity, offboarding, and pruning.
//
// Contract: scans read a frozen copy, so they delay no other request. The routes that show or end
// tokens, or delete many entities, lie below sys/grove and require sudo.
package ownerapi

import (
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// Routes returns the routes of this package.
func Routes() []request.Route {
	const entity = "sys/grove/entities/{id:[^/]+}"
	return []request.Route{
		{
			Path: "identity/search/entity", Workload: request.LargeList,
			Ops: request.Ops{acl.Read: request.Query(entitySearchFields, searchEntities)},
		},
		{
			Path: "identity/search/group", Workload: request.LargeList,
			Ops: request.Ops{acl.Read: request.Query(groupSearchFields, searchGroups)},
		},
		{Path: "sys/grove/entities/prune", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.WriteWithReplay(pruneFields, prune, showPruned).Needs(pruneFeature),
		}},
		{
			Path: entity, Entrance: request.BySudo, Workload: request.LargeList,
			Ops: request.Ops{acl.Read: request.Read(readHoldings)},
		},
		{Path: entity + "/offboard", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.WriteWithReplay(offboardFields, offboard, replayOffboard).WithDryRun(offboardTargets),
		}},
	}
}

// parseID parses the ID in a field.
func parseID(rq *request.Context, field string) (identity.ID, error) {
	id, ok := identity.ParseID(rq.Fields.Text(field))
	if !ok {
		return id, apierror.BadRequest("%s %.64q: want an ID in the form of a lower-case UUID; "+
			"identity/lookup finds the ID for a name", field, rq.Fields.Text(field))
	}
	return id, nil
}
