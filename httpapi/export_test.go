package httpapi

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/internal/combinedapi"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/migrationapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/searchapi"
)

// These names are for the tests in package httpapi_test.
const MaxConcurrentLists = maxConcurrentLists

func RouteTable(
	cluster *clusterapi.API, search *searchapi.API, migration *migrationapi.API, slots *limit.Concurrency,
) []request.Route {
	return routeTable(cluster, search, migration, nil, slots)
}

// UnlistedRoutes returns the routes that the router serves without the table.
func UnlistedRoutes() []request.Route { return append(combinedapi.Routes(), checkRoute) }

func NodeOf(h http.Handler) *request.Node { return h.(Handler).router.node }
