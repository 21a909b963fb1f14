package httpapi

import (
	"slices"

	"github.com/tokengrove/grove/httpapi/apidoc"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/explainapi"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/helpapi"
	"github.com/tokengrove/grove/httpapi/identityapi"
	"github.com/tokengrove/grove/httpapi/internal/certificateapi"
	"github.com/tokengrove/grove/httpapi/internal/customerapi"
	"github.com/tokengrove/grove/httpapi/internal/diagnoseapi"
	"github.com/tokengrove/grove/httpapi/internal/incidentapi"
	"github.com/tokengrove/grove/httpapi/internal/journalapi"
	"github.com/tokengrove/grove/httpapi/internal/recoveryapi"
	"github.com/tokengrove/grove/httpapi/internal/switchapi"
	"github.com/tokengrove/grove/httpapi/internal/undoapi"
	"github.com/tokengrove/grove/httpapi/kvapi"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/mfaapi"
	"github.com/tokengrove/grove/httpapi/migrationapi"
	"github.com/tokengrove/grove/httpapi/mounts"
	"github.com/tokengrove/grove/httpapi/oauthapi"
	"github.com/tokengrove/grove/httpapi/ownerapi"
	"github.com/tokengrove/grove/httpapi/quotaapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/searchapi"
	"github.com/tokengrove/grove/httpapi/sysapi"
	"github.com/tokengrove/grove/httpapi/tokenapi"
	"github.com/tokengrove/grove/httpapi/usageapi"
)

// routeTable returns all routes except those of mounted engines, in matching order.
func routeTable(
	cluster *clusterapi.API, search *searchapi.API, migration *migrationapi.API, slots *limit.Concurrency,
) []request.Route {
	routes := slices.Concat(tokenapi.Routes(), sysapi.Routes(slots, tokenapi.RoleSchema), cluster.Routes(),
		search.Routes(), oauthapi.Routes(), gatewayapi.Routes(), identityapi.Routes())
	routes = append(routes, tokenapi.KeyRoutes()...)
	routes = append(routes, migration.Routes()...)
	routes = append(routes, tokenapi.DelegationRoutes()...)
	routes = append(routes, switchapi.Routes(switchTable())...)
	routes = append(routes, diagnoseapi.Routes(cluster.Cluster)...)
	routes = append(routes, kvapi.Routes()...)
	routes = append(routes, quotaapi.Routes()...)
	routes = append(routes, tokenapi.BudgetRoutes()...)
	routes = append(routes, journalapi.Routes()...)
	routes = append(routes, undoapi.Routes()...)
	routes = append(routes, customerapi.Routes()...)
	routes = append(routes, ownerapi.Routes()...)
	routes = append(routes, incidentapi.Routes()...)
	routes = append(routes, certificateapi.Routes()...)
	routes = append(routes, recoveryapi.Routes()...)
	routes = append(routes, usageapi.Routes()...)
	routes = append(routes, mounts.LoginStepRoutes()...) // before the patterns of mfaapi
	routes = append(routes, mfaapi.Routes()...)
	describe := func(engines *request.Engines) (*apidoc.Catalog, error) { return describeRoutes(routes, engines) }
	routes = append(routes, helpapi.Routes(describe, cluster.Version)...)
	routes = append(routes, explainapi.Routes(routes)...)
	return routes
}
