package httpapi

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/request"
)

// These names are for the tests in package httpapi_test.
const MaxConcurrentLists = maxConcurrentLists

var RouteTable = routeTable

func NodeOf(h http.Handler) *request.Node { return h.(Handler).router.node }
