package httpapi

import (
	"slices"

	"github.com/tokengrove/grove/httpapi/apidoc"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/mounts"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/searchapi"
	"github.com/tokengrove/grove/httpapi/sysapi"
)

// Describe returns the description of the API that New serves with the given engines.
func Describe(e Engines) (*apidoc.Catalog, error) {
	engines := mounts.Compile(e.Methods, e.Secrets, "", metric.New(func(func(metric.Metric)) {}))
	return describeRoutes(routeTable(&clusterapi.API{}, &searchapi.API{}, nil), &engines)
}

func describeRoutes(routes []request.Route, engines *request.Engines) (*apidoc.Catalog, error) {
	return apidoc.Build(apidoc.Tables{Routes: slices.Concat(routes, gatewayapi.CheckRoutes()), Schemas: sysapi.Schemas(), Engines: engines})
}
