package httpapi

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/httpapi/request"
)

// namespacedRoutes lists the routes that work outside of the root namespace. All others refuse there. Before
// a route is added, each command that it proposes needs the method Qualify, and each query that it makes must
// tell namespaces apart.
var namespacedRoutes = map[request.Reach][]string{
	request.OfCaller: {
		"auth/token/lookup-self", "auth/token/renew-self", "auth/token/revoke-self", "sys/grove/budgets/self",

		"sys/grove/why", "sys/grove/usage", "sys/grove/own/tokens", "sys/grove/own/forest", "sys/grove/own/tokens/revoke",
		"sys/grove/own/tokens/{accessor:[^/]+}", "sys/grove/own/tokens/{accessor:[^/]+}/locks",
		"sys/grove/own/tokens/{accessor}/usage", "sys/grove/own/locks{_:/?}", "sys/grove/own/locks/{name:[^/]+}",
	},
	request.OfNamedToken: {
		"auth/token/lookup", "auth/token/renew", "auth/token/revoke", "auth/token/revoke-orphan",
		"sys/wrapping/unwrap", "sys/wrapping/rewrap",
	},
	request.OfNamedAccessor: {
		"auth/token/lookup-accessor", "auth/token/renew-accessor", "auth/token/revoke-accessor",
	},
	request.OfNamedLease: {
		"sys/leases/lookup", "sys/leases/renew", "sys/leases/renew/{url_lease_id:.+}", "sys/leases/revoke",
		"sys/leases/revoke/{url_lease_id:.+}", "sys/renew", "sys/renew/{url_lease_id:.+}", "sys/revoke",
		"sys/revoke/{url_lease_id:.+}",
	},
	request.AllFromRoot: {
		"sys/grove/revocations", "sys/grove/revocations/{revocation:.+}", "sys/grove/revocations/{revocation:.+}/retry",
		"sys/grove/revocations/{revocation:.+}/force", "sys/leases", "sys/leases/count",
	},
	request.OfNamedMount:         {"sys/internal/ui/mounts/{path:.+}"},
	request.AddressedDespiteLock: {"sys/namespaces/api-lock/unlock"},
	request.Addressed: {
		"auth/token/create", "auth/token/create-orphan", `auth/token/create/{role_name:\w(?:[\w.-]*\w)?}`,
		"auth/token/accessors{_:/?}", "auth/token/roles{_:/?}", `auth/token/roles/{role_name:\w(?:[\w.-]*\w)?}`,
		"auth/token/tidy", "cubbyhole/{_:.*}", "sys/wrapping/wrap", "sys/wrapping/lookup",

		"sys/namespaces{_:/?}", "sys/namespaces/{path:.+}", "sys/namespaces/api-lock/lock",
		"sys/namespaces/api-lock/lock/{path:.+}", "sys/namespaces/api-lock/unlock/{path:.+}",
		"sys/grove/namespace-limits{_:/?}", "sys/grove/namespace-limits/{path:.+}",

		"sys/policies/acl{_:/?}", "sys/policies/acl/{name:.+}", "sys/policy{_:/?}", "sys/policy/{name:.+}",
		"sys/capabilities", "sys/capabilities-self", "sys/capabilities-accessor", "sys/internal/ui/resultant-acl",
		"sys/grove/policy-check", "sys/grove/policy-holders/{name:.+}", "sys/grove/explain",
		"sys/grove/inactive-templates", "sys/grove/access/holders",
		"sys/policies/password{_:/?}", "sys/policies/password/{name:.+}", "sys/policies/password/{name:.+}/generate",

		"sys/grove/tokens", "sys/grove/tokens/", "sys/grove/tokens/revoke", "sys/grove/forest",
		"sys/grove/tokens/{accessor:[^/]+}", "sys/grove/tokens/{accessor:[^/]+}/tree",
		"sys/grove/tokens/{accessor:[^/]+}/ancestors", "sys/grove/tokens/{accessor:[^/]+}/lineage",
		"sys/grove/tokens/{accessor:[^/]+}/leases", "sys/grove/tokens/{accessor:[^/]+}/locks",
		"sys/grove/tokens/{accessor}/usage", "sys/grove/token-preview", "sys/grove/budgets/{id}",

		"identity/search/entity", "identity/search/group", "sys/grove/entities/prune",
		"sys/grove/entities/{id:[^/]+}", "sys/grove/entities/{id:[^/]+}/offboard",

		"sys/grove/access/offers/", "sys/grove/access/offers/{name}", "sys/grove/access/request/{name}",
		"sys/grove/access/approve/{name}", "sys/grove/access/requests", "sys/grove/access/requests/{id}",
		"sys/grove/access/requests/{id}/collect",

		"sys/grove/help", "sys/grove/help/{path:.*}", "sys/internal/specs/openapi",

		"sys/auth", "sys/auth/{path:.+}", "sys/auth/{path:.+}/tune", "sys/mounts", "sys/mounts/{path:.+}",
		"sys/mounts/{path:.+}/tune", "sys/mounts/auth/{path:.+}/tune", "sys/remount",
		"sys/remount/status/{migration_id:.+}", "sys/internal/ui/mounts",
		"sys/locked-users", "sys/locked-users/{mount_accessor}/unlock/{alias_identifier:.+}",
		"sys/grove/kv/copy", "sys/grove/kv/move", "sys/grove/kv/delete",
		"sys/grove/schema/{table}", "sys/grove/schema/{table}/{type}",

		"sys/leases/tidy", "sys/leases/lookup/", "sys/leases/lookup/{prefix:.+}",
		"sys/leases/revoke-prefix/{prefix:.+}", "sys/leases/revoke-force/{prefix:.+}",
		"sys/revoke-prefix/{prefix:.+}", "sys/revoke-force/{prefix:.+}",

		"identity/entity", "identity/entity/id/", "identity/entity/id/{id}", "identity/entity/name/",
		"identity/entity/name/{name:.+}", "identity/entity/batch-delete", "identity/entity/merge",
		"identity/entity-alias", "identity/entity-alias/id/", "identity/entity-alias/id/{id}",
		"identity/alias", "identity/alias/id/", "identity/alias/id/{id}",
		"identity/group", "identity/group/id/", "identity/group/id/{id}", "identity/group/name/",
		"identity/group/name/{name:.+}", "identity/group-alias", "identity/group-alias/id/",
		"identity/group-alias/id/{id}", "identity/lookup/entity", "identity/lookup/group",

		"identity/mfa/method/", "identity/mfa/method/{method_id}", "identity/mfa/method/totp",
		"identity/mfa/method/totp/", "identity/mfa/method/totp/{method_id}",
		"identity/mfa/method/totp/{method_id}/entities/", "identity/mfa/method/totp/generate",
		"identity/mfa/method/totp/admin-generate", "identity/mfa/method/totp/admin-destroy",
		"identity/mfa/method/totp/admin-unlock", "identity/mfa/method/totp/self-enroll", "identity/mfa/self",
		"identity/mfa/login-enforcement/", "identity/mfa/login-enforcement/{name}", "sys/mfa/validate",

		"sys/grove/migration/entity", "sys/grove/migration/entity-alias", "sys/grove/migration/group",
		"sys/grove/migration/group-alias", "sys/grove/migration/login", "sys/grove/migration/secret",

		"sys/tools/hash", "sys/tools/hash/{algorithm}", "sys/tools/random", "sys/tools/random/{source}",
		"sys/tools/random/{source}/{bytes}",
	},
}

// declareReaches sets Route.Reach. It panics if namespacedRoutes has a path that does not belong to
// a scoped route.
func declareReaches(routes []request.Route) {
	for reach, paths := range namespacedRoutes { // order: each route has one entry
		for _, path := range paths {
			i := slices.IndexFunc(routes, func(rt request.Route) bool { return rt.Path == path })
			if i < 0 || !routes[i].Scoped {
				panic(fmt.Sprintf("namespacedRoutes has %q, which is no scoped route", path))
			}
			routes[i].Reach = reach
		}
	}
}
