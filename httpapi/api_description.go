package httpapi

import (
	"context"
	"slices"

	"github.com/tokengrove/grove/httpapi/apidoc"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/internal/combinedapi"
	"github.com/tokengrove/grove/httpapi/kvapi"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/mounts"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/searchapi"
	"github.com/tokengrove/grove/httpapi/sysapi"
	"github.com/tokengrove/grove/httpapi/tokenapi"
)

// Describe returns the description of the API that New serves with the given engines.
func Describe(e Engines) (*apidoc.Catalog, error) {
	metrics := metric.New(func(func(metric.Metric)) {})
	engines := mounts.Compile(e.Methods, e.Secrets, "", metrics)
	mounts.AddLeaseless(&engines, e.Leaseless, metrics)
	kvapi.New(context.Background()).Register(&engines, metrics)
	return describeRoutes(routeTable(&clusterapi.API{}, &searchapi.API{}, nil, nil, nil), &engines)
}

func describeRoutes(routes []request.Route, engines *request.Engines) (*apidoc.Catalog, error) {
	schemas := sysapi.Schemas()
	schemas["token-role"] = tokenapi.RoleSchema
	routes = slices.Concat(routes, gatewayapi.CheckRoutes(), combinedapi.Routes())
	return apidoc.Build(apidoc.Tables{Routes: routes, Schemas: schemas, Engines: engines})
}
