package httpapi

import (
	"slices"

	"github.com/tokengrove/grove/httpapi/apidoc"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/explainapi"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/helpapi"
	"github.com/tokengrove/grove/httpapi/identityapi"
	"github.com/tokengrove/grove/httpapi/internal/approvalapi"
	"github.com/tokengrove/grove/httpapi/internal/certificateapi"
	"github.com/tokengrove/grove/httpapi/internal/customerapi"
	"github.com/tokengrove/grove/httpapi/internal/debugapi"
	"github.com/tokengrove/grove/httpapi/internal/diagnoseapi"
	"github.com/tokengrove/grove/httpapi/internal/hostingapi"
	"github.com/tokengrove/grove/httpapi/internal/incidentapi"
	"github.com/tokengrove/grove/httpapi/internal/journalapi"
	"github.com/tokengrove/grove/httpapi/internal/namespaceapi"
	"github.com/tokengrove/grove/httpapi/internal/pluginapi"
	"github.com/tokengrove/grove/httpapi/internal/recoveryapi"
	"github.com/tokengrove/grove/httpapi/internal/reviewapi"
	"github.com/tokengrove/grove/httpapi/internal/slowapi"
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

// routeTable returns all routes except those of mounted engines, in matching order. A family that has
// both scoped routes and routes of the cluster sets Route.Scoped itself.
func routeTable(
	cluster *clusterapi.API, search *searchapi.API, migration *migrationapi.API, debugging *debugapi.API,
	slots *limit.Concurrency,
) []request.Route {
	routes := slices.Concat(
		request.Scoped(tokenapi.Routes()),
		sysapi.Routes(slots, tokenapi.RoleSchema),
		cluster.Routes(),
		search.Routes(),
		request.Scoped(oauthapi.Routes()),
		request.Scoped(gatewayapi.Routes()),
		request.Scoped(identityapi.Routes()),
		request.Scoped(tokenapi.KeyRoutes()),
		migration.Routes(),
		tokenapi.DelegationRoutes(),
		switchapi.Routes(switchTable()),
		diagnoseapi.Routes(cluster.Cluster),
		slowapi.Routes(cluster.Cluster),
		debugging.Routes(),
		kvapi.Routes(),
		quotaapi.Routes(),
		pluginapi.Routes(),
		request.Scoped(tokenapi.BudgetRoutes()),
		journalapi.Routes(),
		undoapi.Routes(),
		request.Scoped(customerapi.Routes()),
		request.Scoped(approvalapi.Routes(search.Events)),
		request.Scoped(ownerapi.Routes()),
		incidentapi.Routes(),
		hostingapi.Routes(),
		request.Scoped(certificateapi.Routes()),
		recoveryapi.Routes(),
		request.Scoped(usageapi.Routes()),
		request.Scoped(namespaceapi.Routes()),
		request.Scoped(namespaceapi.AllowanceRoutes()),
		request.Scoped(mounts.LoginStepRoutes()), // before the patterns of mfaapi
		request.Scoped(mfaapi.Routes()),
	)
	describe := func(engines *request.Engines) (*apidoc.Catalog, error) { return describeRoutes(routes, engines) }
	routes = append(routes, request.Scoped(helpapi.Routes(describe, cluster.Version))...)
	routes = append(routes, explainapi.Routes(func() []request.Route { return routes })...)
	routes = append(routes, request.Scoped(reviewapi.Routes(func() []request.Route { return routes }))...)
	declareReaches(routes)
	return routes
}
