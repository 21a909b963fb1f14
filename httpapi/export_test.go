package httpapi

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/internal/combinedapi"
	"github.com/tokengrove/grove/httpapi/request"
)

// These names are for the tests in package httpapi_test.
const MaxConcurrentLists = maxConcurrentLists

var RouteTable = routeTable

// UnlistedRoutes returns the routes that the router serves without the table.
func UnlistedRoutes() []request.Route { return append(combinedapi.Routes(), checkRoute) }

func NodeOf(h http.Handler) *request.Node { return h.(Handler).router.node }
