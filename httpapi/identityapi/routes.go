// Package identityapi serves Vault's routes for entities, groups and their aliases below identity/.
//
// A handler turns a request into a change, which package fsm/identity validates and applies. The
// handler only decides whether the request creates an object or updates one, and which. A creation
// is proposed optimistically, and is stale if the object exists by then. Any other decision that
// depends on a name is made after a read barrier.
package identityapi

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Routes returns the routes of this package.
func Routes() []request.Route {
	return slices.Concat(
		entityRoutes(), groupRoutes(), aliasRoutes("identity/entity-alias"), groupAliasRoutes(), lookupRoutes(),
		aliasRoutes("identity/alias"), // Vault's former name
	)
}

// nameVar is the end of a path that names an entity or a group, which may contain slashes.
const nameVar = "{name:.+}"

// canonicalName makes a rule for one spelling of a name apply to all of them.
func canonicalName(_ *request.Context, name string) (string, int) { return strings.ToLower(name), 0 }

// listRoute declares a list that reads a frozen copy of all entities or groups.
func listRoute(path string, list func(*request.Context, *listing) (*wire.Response, error)) request.Route {
	h := request.With(newListing, list)
	return request.Route{
		Path: path, Workload: request.LargeList, Ops: request.Ops{acl.List: request.Query(engine.PageFields, h)},
	}
}
