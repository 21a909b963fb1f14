package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gorilla/mux"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/searchapi"
)

// access is a request with the expected status for three callers: no token, the default policy, and
// everything but sudo. The statuses are Vault's where it has the route. Names in capitals are
// placeholders that accessServer fills in.
type access struct {
	request, body         string
	none, byDefault, most int
}

// accesses covers every route. A 400 or 404 means that the request was authorized.
var accesses = []access{
	// Namespaces.
	{"LIST sys/namespaces", ``, 403, 403, 404},
	{"GET sys/namespaces/team", ``, 403, 403, 404},
	{"POST sys/namespaces/sys", ``, 403, 403, 400},
	{"PATCH sys/namespaces/team", `{}`, 403, 403, 404},
	{"DELETE sys/namespaces/team", ``, 403, 403, 200},
	{"GET sys/grove/namespace-limits", ``, 403, 403, 400},
	{"LIST sys/grove/namespace-limits", ``, 403, 403, 404},
	{"GET sys/grove/namespace-limits/team", ``, 403, 403, 404},
	{"POST sys/grove/namespace-limits/team", ``, 403, 403, 404},
	{"DELETE sys/grove/namespace-limits/team", ``, 403, 403, 404},
	{"POST sys/namespaces/api-lock/lock", ``, 403, 403, 400},
	{"POST sys/namespaces/api-lock/lock/team", ``, 403, 403, 400},
	{"POST sys/namespaces/api-lock/unlock", ``, 403, 403, 400},
	{"POST sys/namespaces/api-lock/unlock/team", ``, 403, 403, 400},
	{"LIST sys/grove/namespace-allowances", ``, 403, 403, 403},
	{"GET sys/grove/namespace-allowances/team", ``, 403, 403, 403},
	{"POST sys/grove/namespace-allowances/team", ``, 403, 403, 403},
	{"DELETE sys/grove/namespace-allowances/team", ``, 403, 403, 403},
	// Migration.
	{"GET sys/grove/migration/adoption", ``, 403, 403, 403},
	{"POST sys/grove/migration/adoption", ``, 403, 403, 403},
	{"DELETE sys/grove/migration/adoption", ``, 403, 403, 403},
	{"DELETE sys/grove/migration/hold", ``, 403, 403, 403},
	{"POST sys/grove/migration/entity", ``, 403, 403, 403},
	{"POST sys/grove/migration/group", ``, 403, 403, 403},
	{"POST sys/grove/migration/login", ``, 403, 403, 403},
	{"POST sys/grove/migration/entity-alias", ``, 403, 403, 403},
	{"POST sys/grove/migration/group-alias", ``, 403, 403, 403},
	{"POST sys/grove/migration/secret", ``, 403, 403, 403},
	{"GET sys/grove/migration/inventory", ``, 403, 403, 403},
	{"POST sys/grove/migration/inventory", ``, 403, 403, 403},
	{"DELETE sys/grove/migration/inventory", ``, 403, 403, 403},
	{"GET sys/grove/migration/dependents", ``, 403, 403, 403},

	// Plugins.
	{"GET sys/plugins/catalog", ``, 403, 403, 200},
	{"LIST sys/plugins/catalog/auth", ``, 403, 403, 403},
	{"GET sys/plugins/catalog/auth/x", ``, 403, 403, 403},
	{"POST sys/plugins/catalog/auth/x", `{}`, 403, 403, 403},
	{"DELETE sys/plugins/catalog/auth/x", ``, 403, 403, 403},
	{"GET sys/plugins/catalog/x", ``, 403, 403, 403},
	{"POST sys/plugins/catalog/x", `{}`, 403, 403, 403},
	{"DELETE sys/plugins/catalog/x", ``, 403, 403, 403},
	{"GET sys/plugins/pins", ``, 403, 403, 200},
	{"GET sys/plugins/pins/auth/x", ``, 403, 403, 404},
	{"POST sys/plugins/pins/auth/x", `{}`, 403, 403, 400},
	{"DELETE sys/plugins/pins/auth/x", ``, 403, 403, 204},
	{"POST sys/plugins/reload/backend", `{"plugin":"userpass"}`, 403, 403, 200},
	{"POST sys/plugins/reload/auth/userpass", ``, 403, 403, 200},
	{"GET sys/grove/plugins", ``, 403, 403, 403},

	// Restores to a moment.
	{"POST sys/storage/raft/archive/restore", `{}`, 403, 403, 403},
	{"POST sys/storage/raft/archive/recover/secrets", `{}`, 403, 403, 403},
	{"POST sys/storage/raft/archive/recover/policy", `{}`, 403, 403, 403},
	{"POST sys/storage/raft/archive/recover/role", `{}`, 403, 403, 403},
	{"POST sys/storage/raft/archive/recover/mount", `{}`, 403, 403, 403},
	{"GET sys/storage/raft/archive/drill", ``, 403, 403, 403},
	{"POST sys/storage/raft/archive/drill", `{}`, 403, 403, 403},
	{"POST sys/storage/raft/archive/drill-schedule", `{}`, 403, 403, 403},
	{"DELETE sys/storage/raft/archive/drill-schedule", ``, 403, 403, 403},

	// API keys.
	{"POST sys/grove/keys/rotate-self", `{"reissue":true}`, 403, 403, 400},
	{"POST sys/grove/keys/rotate", `{}`, 403, 403, 403},
	{"POST sys/grove/own/tokens/x/rotate", `{}`, 403, 404, 404},
	{"POST sys/grove/keys/revoke-previous", `{}`, 403, 403, 403},
	{"POST sys/grove/keys/report-leak", `{}`, 400, 400, 400},

	// Tokens.
	{"GET auth/token/lookup-self", ``, 403, 200, 200},
	{"POST auth/token/lookup-self", ``, 403, 403, 200},
	{"POST auth/token/create", `{}`, 403, 403, 200},
	{"POST auth/token/renew-self", `{}`, 403, 200, 200},
	{"POST auth/token/revoke", `{"token":"TOKEN"}`, 403, 403, 204},
	{"GET auth/token/lookup?token=TOKEN", ``, 403, 403, 200},
	{"POST auth/token/lookup", `{"token":"TOKEN"}`, 403, 403, 200},
	{"POST auth/token/create-orphan", `{}`, 403, 403, 200},
	{"POST auth/token/create/role", `{}`, 403, 403, 200},
	{"POST auth/token/renew", `{"token":"TOKEN"}`, 403, 403, 200},
	{"POST auth/token/revoke-self", ``, 403, 204, 204},
	{"POST auth/token/lookup-accessor", `{"accessor":"ACCESSOR"}`, 403, 403, 200},
	{"POST auth/token/renew-accessor", `{"accessor":"ACCESSOR"}`, 403, 403, 200},
	{"POST auth/token/revoke-accessor", `{"accessor":"ACCESSOR"}`, 403, 403, 204},
	{"POST auth/token/revoke-orphan", `{"token":"TOKEN"}`, 403, 403, 403},
	{"LIST auth/token/accessors", ``, 403, 403, 403},
	{"LIST auth/token/roles", ``, 403, 403, 200},
	{"GET auth/token/roles/role", ``, 403, 403, 200},
	{"POST auth/token/roles/role", `{}`, 403, 403, 204},
	{"DELETE auth/token/roles/role", ``, 403, 403, 204},
	{"POST auth/token/tidy", ``, 403, 403, 202},

	// Lease count quotas.
	{"LIST sys/quotas/lease-count", ``, 403, 403, 404},
	{"GET sys/quotas/lease-count/x", ``, 403, 403, 404},
	{"POST sys/quotas/lease-count/x", `{}`, 403, 403, 400},
	{"DELETE sys/quotas/lease-count/x", ``, 403, 403, 204},

	// Owners of tokens.
	{"GET identity/search/entity", ``, 403, 403, 200},
	{"GET identity/search/group", ``, 403, 403, 200},
	{"GET sys/grove/entities/x", ``, 403, 403, 403},
	{"POST sys/grove/entities/x/offboard", `{}`, 403, 403, 403},
	{"POST sys/grove/entities/prune", `{}`, 403, 403, 403},
	{"GET sys/grove/access/holders?path=secret/a", ``, 403, 403, 403},
	{"GET sys/grove/policy-holders/default", ``, 403, 403, 403},
	{"GET sys/grove/inactive-templates", ``, 403, 403, 200},

	// Certificates.
	{"GET sys/grove/certificates", ``, 403, 403, 403},
	{"POST sys/grove/certificates/revoke", `{}`, 403, 403, 403},
	{"POST sys/grove/descendants", `{}`, 403, 403, 403},
	{"LIST sys/grove/incidents", ``, 403, 403, 403},
	{"GET sys/grove/incidents", ``, 403, 403, 403},
	{"GET sys/grove/incidents/x", ``, 403, 403, 403},
	{"POST sys/grove/incidents/x", `{}`, 403, 403, 403},
	{"POST sys/grove/incidents/x/end", `{}`, 403, 403, 403},
	{"POST sys/grove/incidents/x/release", `{}`, 403, 403, 403},

	// MFA. The second phase of a login needs no token.
	{"LIST identity/mfa/method", ``, 403, 403, 404},
	{"GET identity/mfa/method/x", ``, 403, 403, 404},
	{"LIST identity/mfa/method/totp", ``, 403, 403, 404},
	{"POST identity/mfa/method/totp", `{"issuer":"x"}`, 403, 403, 200},
	{"GET identity/mfa/method/totp/x", ``, 403, 403, 404},
	{"POST identity/mfa/method/totp/x", `{}`, 403, 403, 404},
	{"DELETE identity/mfa/method/totp/x", ``, 403, 403, 204},
	{"LIST identity/mfa/method/totp/x/entities", ``, 403, 403, 404},
	{"POST identity/mfa/method/totp/generate", `{}`, 403, 403, 400},
	{"POST identity/mfa/method/totp/admin-generate", `{}`, 403, 403, 400},
	{"POST identity/mfa/method/totp/admin-destroy", `{}`, 403, 403, 400},
	{"POST identity/mfa/method/totp/admin-unlock", `{}`, 403, 403, 400},
	{"GET identity/mfa/self", ``, 403, 403, 400},
	{"LIST identity/mfa/login-enforcement", ``, 403, 403, 404},
	{"GET identity/mfa/login-enforcement/x", ``, 403, 403, 404},
	{"POST identity/mfa/login-enforcement/x", `{}`, 403, 403, 400},
	{"DELETE identity/mfa/login-enforcement/x", ``, 403, 403, 204},
	{"POST identity/mfa/method/totp/self-enroll", `{}`, 400, 400, 400},
	{"POST sys/mfa/validate", `{}`, 400, 400, 400},

	// Token budgets.
	{"GET sys/grove/plans", ``, 403, 403, 403},
	{"GET sys/grove/plans/x", ``, 403, 403, 403},
	{"POST sys/grove/plans/x", `{"requests":1}`, 403, 403, 403},
	{"DELETE sys/grove/plans/x", ``, 403, 403, 403},
	{"LIST sys/grove/access/offers", ``, 403, 403, 403},
	{"GET sys/grove/access/offers/x", ``, 403, 403, 403},
	{"POST sys/grove/access/offers/x", `{"policies":"p","max_ttl":"1h"}`, 403, 403, 403},
	{"DELETE sys/grove/access/offers/x", ``, 403, 403, 403},
	{"POST sys/grove/access/request/x", `{"reason":"r"}`, 403, 403, 403},
	{"POST sys/grove/access/approve/x", `{"id":"x"}`, 403, 403, 403},
	{"GET sys/grove/access/requests", ``, 403, 200, 200},
	{"GET sys/grove/access/requests/x", ``, 403, 404, 404},
	{"DELETE sys/grove/access/requests/x", ``, 403, 404, 404},
	{"POST sys/grove/access/requests/x/collect", ``, 403, 404, 404},
	{"GET sys/grove/customers", ``, 403, 403, 403},
	{"GET sys/grove/customers/x", ``, 403, 403, 403},
	{"POST sys/grove/customers/x", `{"plan":"x"}`, 403, 403, 403},
	{"DELETE sys/grove/customers/x", ``, 403, 403, 403},
	{"POST sys/grove/customer-keys", `{"accessor":"x"}`, 403, 403, 403},
	{"GET sys/grove/customer-usage", ``, 403, 403, 403},
	{"GET sys/grove/budgets/self", ``, 403, 404, 404},
	{"GET sys/grove/budgets/0123456789abcdef", ``, 403, 403, 403},
	{"POST sys/grove/budgets/0123456789abcdef", `{"requests":1}`, 403, 403, 403},

	// Folders of secrets need rights on their keys, and none on these routes.
	{"POST sys/grove/kv/copy", `{}`, 403, 400, 400},
	{"POST sys/grove/kv/move", `{}`, 403, 400, 400},
	{"POST sys/grove/kv/delete", `{}`, 403, 400, 400},

	// Unseal keys, which the test server lacks.
	{"POST sys/seal", ``, 403, 403, 403},
	{"POST sys/rekey/init", ``, 404, 404, 404},
	{"GET sys/rekey/init", ``, 404, 404, 404},
	{"DELETE sys/rekey/init", ``, 404, 404, 404},
	{"POST sys/rekey/update", ``, 404, 404, 404},
	{"GET sys/rekey/verify", ``, 404, 404, 404},
	{"POST sys/rekey/verify", ``, 404, 404, 404},
	{"DELETE sys/rekey/verify", ``, 404, 404, 404},
	{"POST sys/rekey-recovery-key/init", ``, 404, 404, 404},
	{"GET sys/rekey-recovery-key/init", ``, 404, 404, 404},
	{"DELETE sys/rekey-recovery-key/init", ``, 404, 404, 404},
	{"POST sys/rekey-recovery-key/update", ``, 404, 404, 404},
	{"GET sys/rekey-recovery-key/verify", ``, 404, 404, 404},
	{"POST sys/rekey-recovery-key/verify", ``, 404, 404, 404},
	{"DELETE sys/rekey-recovery-key/verify", ``, 404, 404, 404},
	{"POST sys/rotate/root/init", ``, 403, 403, 404},
	{"GET sys/rotate/root/init", ``, 403, 403, 404},
	{"DELETE sys/rotate/root/init", ``, 403, 403, 404},
	{"POST sys/rotate/root/update", ``, 403, 403, 404},
	{"GET sys/rotate/root/verify", ``, 403, 403, 404},
	{"POST sys/rotate/root/verify", ``, 403, 403, 404},
	{"DELETE sys/rotate/root/verify", ``, 403, 403, 404},
	{"POST sys/rotate/recovery/init", ``, 403, 403, 404},
	{"GET sys/rotate/recovery/init", ``, 403, 403, 404},
	{"DELETE sys/rotate/recovery/init", ``, 403, 403, 404},
	{"POST sys/rotate/recovery/update", ``, 403, 403, 404},
	{"GET sys/rotate/recovery/verify", ``, 403, 403, 404},
	{"POST sys/rotate/recovery/verify", ``, 403, 403, 404},
	{"DELETE sys/rotate/recovery/verify", ``, 403, 403, 404},
	{"GET sys/generate-root-token/attempt", ``, 403, 403, 200},
	{"POST sys/generate-root-token/attempt", `{}`, 403, 403, 200},
	{"DELETE sys/generate-root-token/attempt", ``, 403, 403, 204},
	{"POST sys/generate-root-token/update", `{"nonce":"x","key":"x"}`, 403, 403, 400},
	{"POST sys/decode-token", `{"encoded_token":"YQ","otp":"b"}`, 200, 200, 200},

	// Seals.
	{"GET sys/grove/seal", ``, 403, 403, 403},
	{"POST sys/grove/rotate-seal-key", ``, 403, 403, 403},
	{"POST sys/grove/rewrap-seal", ``, 403, 403, 403},

	// Cubbyhole and wrapping.
	{"GET cubbyhole/x", ``, 403, 404, 404},
	{"POST cubbyhole/x", `{"a":"b"}`, 403, 204, 204},
	{"DELETE cubbyhole/x", ``, 403, 204, 204},
	{"LIST cubbyhole", ``, 403, 404, 404},
	{"POST sys/wrapping/wrap", `{"a":"b"}`, 403, 400, 400}, // without a TTL
	{"POST sys/wrapping/unwrap", `{"token":"WRAPPING"}`, 403, 200, 200},
	{"POST sys/wrapping/rewrap", `{"token":"WRAPPING"}`, 403, 403, 200},
	{"GET sys/wrapping/lookup?token=WRAPPING", ``, 200, 200, 200},
	{"POST sys/wrapping/lookup", `{"token":"WRAPPING"}`, 200, 200, 200},

	// Policies.
	{"LIST sys/policies/acl", ``, 403, 403, 200},
	{"GET sys/policies/acl/policy", ``, 403, 403, 200},
	{"POST sys/policies/acl/policy", `{"policy":"path \"x\" { capabilities = [\"read\"] }"}`, 403, 403, 204},
	{"DELETE sys/policies/acl/policy", ``, 403, 403, 204},
	{"LIST sys/policies/password", ``, 403, 403, 200},
	{"GET sys/policies/password/policy", ``, 403, 403, 200},
	{"GET sys/policies/password/policy/generate", ``, 403, 403, 200},
	{"POST sys/policies/password/policy", `{"policy":"length = 20 rule \"charset\" { charset = \"ab\" }"}`, 403, 403, 204},
	{"DELETE sys/policies/password/policy", ``, 403, 403, 204},
	{"GET sys/policy", ``, 403, 403, 200},
	{"LIST sys/policy", ``, 403, 403, 200},
	{"GET sys/policy/policy", ``, 403, 403, 200},
	{"POST sys/policy/policy", `{"policy":"path \"x\" { capabilities = [\"read\"] }"}`, 403, 403, 204},
	{"DELETE sys/policy/policy", ``, 403, 403, 204},
	{"POST sys/capabilities-self", `{"paths":["x"]}`, 403, 200, 200},
	{"POST sys/capabilities", `{"paths":["x"],"token":"TOKEN"}`, 403, 403, 200},
	{"POST sys/capabilities-accessor", `{"paths":["x"],"accessor":"ACCESSOR"}`, 403, 403, 200},
	{"POST sys/grove/policy-check", `{}`, 403, 200, 200},
	{"POST sys/grove/why", `{"path":"x","capability":"read"}`, 403, 200, 200},
	{"POST sys/grove/explain", `{"path":"x","capability":"read","accessor":"ACCESSOR"}`, 403, 403, 200},
	{"GET sys/grove/help", ``, 403, 200, 200},
	{"GET sys/grove/help/sys/audit", ``, 403, 200, 200},
	{"GET sys/internal/specs/openapi", ``, 200, 200, 200},
	{"POST sys/internal/specs/openapi", `{}`, 200, 200, 200},
	{"GET sys/grove/schema/audit", ``, 403, 200, 200},
	{"GET sys/grove/schema/auth/ldap", ``, 403, 200, 200},
	{"GET sys/internal/ui/resultant-acl", ``, 403, 200, 200},
	{"GET sys/internal/ui/mounts", ``, 200, 200, 200},
	{"GET sys/internal/ui/mounts/cubbyhole/x", ``, 403, 200, 200},

	// Leases.
	{"POST sys/leases/lookup", `{"lease_id":"x"}`, 403, 400, 400},
	{"LIST sys/leases/lookup", ``, 403, 403, 403},
	{"LIST sys/leases/lookup/auth", ``, 403, 403, 403},
	{"POST sys/leases/renew", `{"lease_id":"x"}`, 403, 400, 400},
	{"POST sys/leases/renew/x", `{}`, 403, 403, 400},
	{"POST sys/leases/revoke", `{"lease_id":"x"}`, 403, 403, 204},
	{"POST sys/leases/revoke/x", `{}`, 403, 403, 204},
	{"POST sys/leases/revoke-prefix/x", ``, 403, 403, 403},
	{"POST sys/leases/revoke-force/x", ``, 403, 403, 403},
	{"POST sys/leases/tidy", ``, 403, 403, 202},
	{"GET sys/leases/count", ``, 403, 403, 200},
	{"GET sys/leases?type=irrevocable", ``, 403, 403, 403},
	{"POST sys/renew", `{"lease_id":"x"}`, 403, 400, 400},
	{"POST sys/renew/x", `{}`, 403, 403, 400},
	{"POST sys/revoke", `{"lease_id":"x"}`, 403, 403, 204},
	{"POST sys/revoke/x", `{}`, 403, 403, 204},
	{"POST sys/revoke-prefix/x", ``, 403, 403, 403},
	{"POST sys/revoke-force/x", ``, 403, 403, 403},
	{"GET sys/grove/plugin-mounts", ``, 403, 403, 403},
	{"GET sys/grove/plugin-intents", ``, 403, 403, 403},
	{"POST sys/grove/plugin-intents/dismiss", ``, 403, 403, 403},
	{"GET sys/grove/revocations", ``, 403, 403, 403},
	{"GET sys/grove/revocations/x", ``, 403, 403, 403},
	{"POST sys/grove/revocations/x/retry", ``, 403, 403, 403},
	{"POST sys/grove/revocations/x/force", ``, 403, 403, 403},

	// The node and its cluster.
	{"GET sys/health", ``, 200, 200, 200},
	{"HEAD sys/health", ``, 200, 200, 200},
	{"GET sys/init", ``, 200, 200, 200},
	{"POST sys/init", `{"secret_shares":1,"secret_threshold":1}`, 400, 400, 400},
	{"GET sys/generate-root/attempt", ``, 200, 200, 200},
	{"POST sys/generate-root/attempt", `{}`, 200, 200, 200},
	{"DELETE sys/generate-root/attempt", ``, 204, 204, 204},
	{"POST sys/generate-root/update", `{"nonce":"x","key":"x"}`, 400, 400, 400}, // a wrong key
	{"GET sys/seal-status", ``, 200, 200, 200},
	{"POST sys/unseal", `{"key":"x"}`, 404, 404, 404}, // the test server has no Admission
	{"POST sys/grove/unseal-keys", `{"secret_shares":1}`, 403, 403, 403},
	{"DELETE sys/grove/unseal-keys", ``, 403, 403, 403},
	{"GET sys/leader", ``, 200, 200, 200},
	{"GET sys/grove/cluster", ``, 200, 200, 200},
	{"POST sys/storage/raft/join", `{"leader_api_addr":"http://127.0.0.1:1"}`, 400, 400, 400},
	{"POST sys/grove/join-token", ``, 403, 403, 403},
	{"GET sys/key-status", ``, 403, 403, 200},
	{"POST sys/rotate", ``, 403, 403, 403},
	{"POST sys/rotate/keyring", ``, 403, 403, 403},
	{"GET sys/rotate/config", ``, 403, 403, 200},
	{"POST sys/rotate/config", `{"enabled":false}`, 403, 403, 204},
	{"GET sys/grove/rotate-ca", ``, 403, 403, 403},
	{"POST sys/grove/rotate-ca", ``, 403, 403, 403},
	{"GET sys/metrics", ``, 403, 403, 200},
	{"GET sys/pprof/heap", ``, 403, 403, 403},
	{"GET sys/ha-status", ``, 403, 403, 200},
	{"POST sys/grove/take-over", ``, 403, 403, 403},
	{"POST sys/step-down", ``, 403, 403, 403},
	{"GET sys/storage/raft/configuration", ``, 403, 403, 200},
	{"GET sys/storage/raft/autopilot/configuration", ``, 403, 403, 200},
	{"POST sys/storage/raft/autopilot/configuration", `{"max_trailing_logs":500}`, 403, 403, 204},
	{"GET sys/storage/raft/autopilot/state", ``, 403, 403, 200},
	{"POST sys/storage/raft/promote", `{"server_id":"n2"}`, 403, 403, 204},
	{"POST sys/storage/raft/demote", `{"server_id":"n2"}`, 403, 403, 204},
	{"POST sys/storage/raft/remove-peer", `{"server_id":"n2"}`, 403, 403, 204},
	{"GET sys/storage/raft/snapshot", ``, 403, 403, 403},
	{"POST sys/storage/raft/snapshot", ``, 403, 403, 403},
	{"POST sys/storage/raft/snapshot-force", ``, 403, 403, 403},
	{"POST sys/storage/raft/snapshot-rehearsal", ``, 403, 403, 403},
	{"LIST sys/storage/raft/snapshot-auto/config", ``, 403, 403, 403},
	{"GET sys/storage/raft/snapshot-auto/config/x", ``, 403, 403, 403},
	{"POST sys/storage/raft/snapshot-auto/config/x", `{}`, 403, 403, 403},
	{"DELETE sys/storage/raft/snapshot-auto/config/x", ``, 403, 403, 403},
	{"GET sys/storage/raft/snapshot-auto/status/x", ``, 403, 403, 403},
	{"GET sys/storage/raft/archive/config", ``, 403, 403, 403},
	{"POST sys/storage/raft/archive/config", `{}`, 403, 403, 403},
	{"DELETE sys/storage/raft/archive/config", ``, 403, 403, 403},
	{"GET sys/storage/raft/archive/status", ``, 403, 403, 404},
	{"GET sys/storage/raft/archive/timelines", ``, 403, 403, 403},
	{"POST sys/storage/raft/archive/timelines", `{}`, 403, 403, 403},
	{"POST sys/storage/raft/standby/follow", `{}`, 403, 403, 403},
	{"POST sys/storage/raft/standby/demote", ``, 403, 403, 403},
	{"POST sys/storage/raft/standby/promote", ``, 403, 403, 403},
	{"POST sys/storage/raft/standby/revoke-roots", ``, 403, 403, 403},
	{"LIST sys/grove/gateways", ``, 403, 403, 403},
	{"GET sys/grove/gateways/x", ``, 403, 403, 403},
	{"POST sys/grove/gateways/x", ``, 403, 403, 403},
	{"DELETE sys/grove/gateways/x", ``, 403, 403, 403},
	{"GET sys/quotas/config", ``, 403, 403, 200},
	{"POST sys/quotas/config", ``, 403, 403, 204},
	{"LIST sys/quotas/rate-limit", ``, 403, 403, 404},
	{"GET sys/quotas/rate-limit/x", ``, 403, 403, 404},
	{"POST sys/quotas/rate-limit/x", ``, 403, 403, 400},
	{"DELETE sys/quotas/rate-limit/x", ``, 403, 403, 204},
	{"LIST sys/grove/notices", ``, 403, 403, 403},
	{"GET sys/grove/notices/x", ``, 403, 403, 403},
	{"POST sys/grove/notices/x", ``, 403, 403, 403},
	{"DELETE sys/grove/notices/x", ``, 403, 403, 403},
	{"GET sys/grove/events", ``, 403, 403, 403},
	{"LIST sys/grove/locks", ``, 403, 403, 403},
	{"GET sys/grove/locks/x", ``, 403, 403, 403},
	{"POST sys/grove/locks/x", `{}`, 403, 403, 403},
	{"DELETE sys/grove/locks/x", ``, 403, 403, 403},
	{"GET sys/grove/switches", ``, 403, 403, 403},
	{"GET sys/grove/switches/delegation", ``, 403, 403, 403},
	{"POST sys/grove/switches/delegation", `{"enforce":true}`, 403, 403, 403},
	{"GET sys/grove/switches/delegation/affected", ``, 403, 403, 403},
	{"GET sys/grove/delegation", ``, 403, 403, 403},
	{"POST sys/grove/delegation", `{"enforce":true}`, 403, 403, 403},
	{"GET sys/grove/delegation/affected", ``, 403, 403, 403},
	{"GET sys/grove/memory", ``, 403, 403, 403},
	{"POST sys/grove/memory", `{"budget":"auto"}`, 403, 403, 403},
	{"GET sys/grove/diagnose", ``, 403, 403, 403},
	{"GET sys/grove/debug", ``, 403, 403, 403},
	{"GET sys/monitor", ``, 403, 403, 403},
	{"GET sys/loggers", ``, 403, 403, 403},
	{"POST sys/loggers", `{"level": "info"}`, 403, 403, 403},
	{"DELETE sys/loggers", ``, 403, 403, 403},
	{"GET sys/loggers/raft", ``, 403, 403, 403},
	{"POST sys/loggers/raft", `{"level": "info"}`, 403, 403, 403},
	{"DELETE sys/loggers/raft", ``, 403, 403, 403},
	{"GET sys/host-info", ``, 403, 403, 403},
	{"GET sys/replication/status", ``, 403, 403, 403},
	{"GET sys/in-flight-req", ``, 403, 403, 403},
	{"GET sys/config/state/sanitized", ``, 403, 403, 403},
	{"GET sys/grove/stats", ``, 403, 403, 403},
	{"GET sys/grove/slow-requests", ``, 403, 403, 403},
	{"GET sys/grove/check", ``, 403, 403, 403},
	{"POST sys/grove/check", ``, 403, 403, 403},
	{"POST sys/grove/token-preview", `{}`, 403, 403, 200},
	{"GET sys/grove/own/tokens", ``, 403, 200, 200},
	{"GET sys/grove/own/forest", ``, 403, 200, 200},
	{"GET sys/grove/own/tokens/ACCESSOR", ``, 403, 404, 404},
	{"GET sys/grove/own/tokens/ACCESSOR/usage", ``, 403, 404, 404},
	{"POST sys/grove/own/tokens/revoke", `{}`, 403, 400, 400},
	{"DELETE sys/grove/own/tokens/ACCESSOR/locks", ``, 403, 404, 404},
	{"LIST sys/grove/own/locks", ``, 403, 404, 404},
	{"POST sys/grove/own/locks/x", `{}`, 403, 400, 400},
	{"DELETE sys/grove/own/locks/x", ``, 403, 404, 404},
	{"GET sys/grove/tokens/ACCESSOR/locks", ``, 403, 403, 403},
	{"DELETE sys/grove/tokens/ACCESSOR/locks", ``, 403, 403, 403},
	{"GET sys/grove/tokens", ``, 403, 403, 403},
	{"LIST sys/grove/tokens", ``, 403, 403, 403},
	{"POST sys/grove/tokens/revoke", ``, 403, 403, 403},
	{"GET sys/grove/tokens/ACCESSOR", ``, 403, 403, 403},
	{"GET sys/grove/tokens/ACCESSOR/tree", ``, 403, 403, 403},
	{"GET sys/grove/tokens/ACCESSOR/ancestors", ``, 403, 403, 403},
	{"GET sys/grove/tokens/ACCESSOR/lineage", ``, 403, 403, 403},
	{"GET sys/grove/tokens/ACCESSOR/leases", ``, 403, 403, 403},
	{"GET sys/grove/tokens/ACCESSOR/usage", ``, 403, 403, 403},
	{"POST sys/grove/undo/x", `{}`, 403, 403, 403},
	{"DELETE sys/grove/undo/x", ``, 403, 403, 403},
	{"GET sys/grove/undo", ``, 403, 403, 403},
	{"GET sys/grove/usage", ``, 403, 200, 200},
	{"POST sys/grove/key-import/r", ``, 403, 403, 403},
	{"GET sys/grove/forest", ``, 403, 403, 403},
	{"GET sys/internal/counters/tokens", ``, 403, 403, 200},
	{"LIST sys/version-history", ``, 403, 403, 200},

	// Entities and groups.
	{"POST identity/entity", `{}`, 403, 403, 200},
	{"LIST identity/entity/id", ``, 403, 403, 404},
	{"GET identity/entity/id/x", ``, 403, 403, 404},
	{"POST identity/entity/id/x", `{}`, 403, 403, 400},
	{"DELETE identity/entity/id/x", ``, 403, 403, 204},
	{"LIST identity/entity/name", ``, 403, 403, 404},
	{"GET identity/entity/name/x", ``, 403, 403, 404},
	{"POST identity/entity/name/x", `{}`, 403, 403, 200},
	{"DELETE identity/entity/name/x", ``, 403, 403, 204},
	{"POST identity/lookup/entity", `{"name":"x"}`, 403, 403, 204},
	{"POST identity/group", `{}`, 403, 403, 200},
	{"LIST identity/group/id", ``, 403, 403, 404},
	{"GET identity/group/id/x", ``, 403, 403, 404},
	{"POST identity/group/id/x", `{}`, 403, 403, 400},
	{"DELETE identity/group/id/x", ``, 403, 403, 204},
	{"LIST identity/group/name", ``, 403, 403, 404},
	{"GET identity/group/name/x", ``, 403, 403, 404},
	{"POST identity/group/name/x", `{}`, 403, 403, 200},
	{"DELETE identity/group/name/x", ``, 403, 403, 204},
	{"POST identity/lookup/group", `{"name":"x"}`, 403, 403, 204},
	{"POST identity/entity/merge", `{}`, 403, 403, 403},
	{"POST identity/entity/batch-delete", `{"entity_ids":"x"}`, 403, 403, 204},
	{"POST identity/entity-alias", `{"name":"x","mount_accessor":"MOUNT"}`, 403, 403, 200},
	{"LIST identity/entity-alias/id", ``, 403, 403, 404},
	{"GET identity/entity-alias/id/x", ``, 403, 403, 404},
	{"POST identity/entity-alias/id/x", `{}`, 403, 403, 400},
	{"DELETE identity/entity-alias/id/x", ``, 403, 403, 204},
	{"POST identity/alias", `{"name":"x","mount_accessor":"MOUNT"}`, 403, 403, 200},
	{"LIST identity/alias/id", ``, 403, 403, 404},
	{"GET identity/alias/id/x", ``, 403, 403, 404},
	{"POST identity/alias/id/x", `{}`, 403, 403, 400},
	{"DELETE identity/alias/id/x", ``, 403, 403, 204},
	{"POST identity/group-alias", `{"name":"x","mount_accessor":"MOUNT"}`, 403, 403, 200},
	{"LIST identity/group-alias/id", ``, 403, 403, 404},
	{"GET identity/group-alias/id/x", ``, 403, 403, 404},
	{"POST identity/group-alias/id/x", `{}`, 403, 403, 400},
	{"DELETE identity/group-alias/id/x", ``, 403, 403, 204},

	// OAuth2 and identity tokens.
	{"GET sys/grove/oauth2/config", ``, 403, 403, 403},
	{"POST sys/grove/oauth2/config", `{}`, 403, 403, 403},
	{"POST sys/grove/oauth2/introspect", `{"token":"TOKEN"}`, 401, 401, 200},
	{"LIST sys/grove/oauth2/resources", ``, 403, 403, 403},
	{"GET sys/grove/oauth2/resources/x", ``, 403, 403, 403},
	{"POST sys/grove/oauth2/resources/x", `{"uri":"https://x.example","policies":"p"}`, 403, 403, 403},
	{"DELETE sys/grove/oauth2/resources/x", ``, 403, 403, 403},
	{"POST sys/grove/oauth2/revoke", `{"token":"TOKEN"}`, 401, 401, 200},
	{"POST sys/grove/oauth2/token", `{"grant_type":"client_credentials"}`, 401, 401, 401},
	{"GET .well-known/oauth-authorization-server", ``, 200, 200, 200},
	{"GET .well-known/oauth-authorization-server/v1/identity/oidc", ``, 200, 200, 200},
	{"GET identity/oidc/.well-known/openid-configuration", ``, 200, 200, 200},
	{"GET identity/oidc/.well-known/keys", ``, 200, 200, 200},
	{"GET identity/oidc/config", ``, 403, 403, 200},
	{"POST identity/oidc/config", `{"issuer":""}`, 403, 403, 204},
	{"LIST identity/oidc/key", ``, 403, 403, 404},
	{"GET identity/oidc/key/x", ``, 403, 403, 404},
	{"POST identity/oidc/key/x", `{"algorithm":"EdDSA"}`, 403, 403, 204},
	{"DELETE identity/oidc/key/x", ``, 403, 403, 204},
	{"POST identity/oidc/key/x/rotate", ``, 403, 403, 400},
	{"LIST identity/oidc/role", ``, 403, 403, 404},
	{"GET identity/oidc/role/x", ``, 403, 403, 404},
	{"POST identity/oidc/role/x", `{}`, 403, 403, 400},
	{"DELETE identity/oidc/role/x", ``, 403, 403, 204},
	{"LIST identity/oidc/provider", ``, 403, 403, 200},
	{"GET identity/oidc/provider/x", ``, 403, 403, 404},
	{"POST identity/oidc/provider/x", `{}`, 403, 403, 204},
	{"DELETE identity/oidc/provider/x", ``, 403, 403, 204},
	{"LIST identity/oidc/client", ``, 403, 403, 404},
	{"GET identity/oidc/client/x", ``, 403, 403, 404},
	{"POST identity/oidc/client/x", `{"key":"x"}`, 403, 403, 400},
	{"DELETE identity/oidc/client/x", ``, 403, 403, 204},
	{"LIST identity/oidc/scope", ``, 403, 403, 404},
	{"GET identity/oidc/scope/x", ``, 403, 403, 404},
	{"POST identity/oidc/scope/x", `{}`, 403, 403, 204},
	{"DELETE identity/oidc/scope/x", ``, 403, 403, 204},
	{"LIST identity/oidc/assignment", ``, 403, 403, 200},
	{"GET identity/oidc/assignment/x", ``, 403, 403, 404},
	{"POST identity/oidc/assignment/x", `{}`, 403, 403, 204},
	{"DELETE identity/oidc/assignment/x", ``, 403, 403, 204},
	{"GET .well-known/oauth-authorization-server/v1/identity/oidc/provider/default", ``, 200, 200, 200},
	{"GET identity/oidc/provider/default/.well-known/openid-configuration", ``, 200, 200, 200},
	{"GET identity/oidc/provider/default/.well-known/keys", ``, 200, 200, 200},
	{"GET identity/oidc/provider/default/check", ``, 400, 400, 400},
	{"POST identity/oidc/provider/default/authorize", ``, 403, 400, 400},
	{"POST identity/oidc/provider/default/register", `{}`, 400, 400, 400},
	{"POST identity/oidc/provider/default/token", ``, 400, 400, 400},
	{"GET identity/oidc/provider/default/userinfo", ``, 401, 401, 401},
	{"POST identity/oidc/provider/default/userinfo", ``, 401, 401, 401},
	{"GET identity/oidc/token/x", ``, 403, 403, 400},
	{"POST identity/oidc/introspect", `{"token":"x"}`, 403, 403, 200},

	// The audit trail.
	{"GET sys/audit", ``, 403, 403, 403},
	{"POST sys/audit/x", `{"type":"file","options":{"file_path":"discard"}}`, 403, 403, 403},
	{"DELETE sys/audit/x", ``, 403, 403, 403},
	{"POST sys/audit-hash/x", `{"input":"x"}`, 403, 403, 400}, // no such device
	{"GET sys/config/auditing/request-headers", ``, 403, 403, 403},
	{"GET sys/config/auditing/request-headers/x", ``, 403, 403, 403},
	{"POST sys/config/auditing/request-headers/x", `{}`, 403, 403, 403},
	{"DELETE sys/config/auditing/request-headers/x", ``, 403, 403, 403},

	// Mounts.
	{"GET sys/auth", ``, 403, 403, 200},
	{"GET sys/auth/users", ``, 403, 403, 403},
	{"POST sys/auth/more", `{"type":"userpass"}`, 403, 403, 403},
	{"DELETE sys/auth/users", ``, 403, 403, 403},
	{"GET sys/auth/users/tune", ``, 403, 403, 403},
	{"POST sys/auth/users/tune", `{}`, 403, 403, 403},
	{"POST sys/remount", `{"from":"auth/users","to":"auth/more"}`, 403, 403, 403},
	{"GET sys/remount/status/x", ``, 403, 403, 404},
	{"GET sys/locked-users", ``, 403, 403, 200},
	{"POST sys/locked-users/MOUNT/unlock/bob", ``, 403, 403, 204},
	{"GET sys/mounts", ``, 403, 403, 200},
	{"GET sys/mounts/auth/users/tune", ``, 403, 403, 403},
	{"POST sys/mounts/auth/users/tune", `{}`, 403, 403, 403},
	{"POST sys/tools/hash", `{"input":""}`, 403, 200, 200},
	{"POST sys/tools/hash/sha1", `{"input":""}`, 403, 200, 200},
	{"POST sys/tools/random", ``, 403, 403, 200},
	{"POST sys/tools/random/8", ``, 403, 403, 200},
	{"POST sys/tools/random/all/8", ``, 403, 403, 200},
	{"GET sys/mounts/hook/tune", ``, 403, 403, 200},
	{"POST sys/mounts/hook/tune", `{"description":"x"}`, 403, 403, 204},
	{"GET sys/mounts/hook", ``, 403, 403, 200},
	{"POST sys/mounts/more", `{"type":"webhook"}`, 403, 403, 204},
	{"DELETE sys/mounts/hook", ``, 403, 403, 204},
}

// accessServer creates the objects that accesses refers to, and returns a replacer for their
// placeholders.
func accessServer(t *testing.T, change ...func(*httpapi.Config)) (*apitest.Server, *strings.Replacer) {
	t.Helper()
	s := apitest.NewServer(t, apitest.AllEngines, func(c *httpapi.Config) {
		c.Voters = &apitest.Cluster{}
		c.Autopilot, c.RootKeyFile = &apitest.Autopilot{}, filepath.Join(t.TempDir(), "key")
		for _, f := range change {
			f(c)
		}
	})
	s.RaiseClusterVersion()
	s.Post(rootID, "auth/token/roles/role", obj{}).Want(204)
	s.Put(rootID, "sys/policies/acl/policy", obj{"policy": `path "x" { capabilities = ["read"] }`}).Want(204)
	s.Put(rootID, "sys/policies/password/policy", obj{"policy": `length = 20 rule "charset" { charset = "ab" }`}).Want(204)
	s.Post(rootID, "sys/auth/users", obj{"type": "userpass"}).Want(204)
	s.Post(rootID, "sys/mounts/hook", obj{"type": "webhook"}).Want(204)
	s.Post(rootID, "identity/oidc/config", obj{"issuer": "https://grove.example"}).Want(200)
	made := s.Post(rootID, "auth/token/create", obj{"ttl": "1h"}).Want(200)
	return s, strings.NewReplacer(
		"TOKEN", made.Text("auth.client_token"), "ACCESSOR", made.Text("auth.accessor"), "MOUNT", s.Get(rootID, "sys/auth/users").Want(200).Text("data.accessor"),
		"WRAPPING", s.Call("POST", rootID, "sys/wrapping/wrap", obj{"a": "b"}, apitest.WrapHeader, "60").Want(200).Text("wrap_info.token"),
	)
}

// TestAccess: every route answers each caller as it must. All requests start from the same state.
func TestAccess(t *testing.T) {
	t.Parallel()
	s, names := accessServer(t)
	callers := []struct{ name, id string }{
		{"none", ""},
		{"default", s.Token(obj{"policies": arr{"default"}, "ttl": "1h"})},
		{"everything but sudo", s.TokenWithPolicy(apitest.EverythingButSudo, obj{"ttl": "1h"})},
	}
	start := s.Store.Index
	for _, tc := range accesses {
		method, path, _ := strings.Cut(names.Replace(tc.request), " ")
		var headers []string
		if method == "PATCH" {
			headers = []string{"Content-Type", "application/merge-patch+json"}
		}
		for i, want := range []int{tc.none, tc.byDefault, tc.most} {
			if got := s.Call(method, callers[i].id, path, names.Replace(tc.body), headers...); got.Status != want {
				t.Errorf("%s by %s: %d %s, want %d", tc.request, callers[i].name, got.Status, strings.TrimSpace(got.Raw), want)
			}
			if s.Store.Index != start {
				s.Store.Truncate(start)
			}
			if path == apitest.RootAttemptPath { // the attempt is not part of the replicated state
				s.Delete("", path).Want(204)
			}
		}
	}
}

// TestAccessIsComplete: a new route, or operation of a route, needs a line in accesses.
func TestAccessIsComplete(t *testing.T) {
	t.Parallel()
	methods := map[acl.Operation]string{acl.Read: "GET", acl.Update: "POST", acl.Delete: "DELETE", acl.List: "LIST", acl.Patch: "PATCH", request.Head: "HEAD"}
	router := mux.NewRouter().SkipClean(true)
	missing := map[string]bool{}
	for _, rt := range httpapi.RouteTable(&clusterapi.API{}, &searchapi.API{}, nil, nil) {
		router.Handle("/"+rt.Path, http.NotFoundHandler())
		for op := range rt.Ops {
			missing[methods[op]+" /"+rt.Path] = true
		}
	}
	for _, tc := range accesses {
		method, path, _ := strings.Cut(tc.request, " ")
		r := httptest.NewRequest(method, "/"+path, nil)
		if method == "LIST" {
			r.URL.Path += "/"
		}
		var found mux.RouteMatch
		if !router.Match(r, &found) || found.Route == nil {
			t.Errorf("%s: no route", tc.request)
			continue
		}
		template, err := found.Route.GetPathTemplate()
		if err != nil {
			t.Fatal(err)
		}
		delete(missing, method+" "+template)
	}
	for name := range missing {
		t.Errorf("%s has no line in accesses", name)
	}
}

// TestAccessBelowMounts: all engine paths except logins and public ones need a token and a granting policy.
func TestAccessBelowMounts(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	weak := s.Token(obj{"policies": arr{"default"}})
	verbs := map[engine.Operation]string{
		engine.Read: "GET", engine.Write: "POST", engine.Delete: "DELETE", engine.List: "LIST", engine.Patch: "PATCH",
	}
	check := func(mount string, paths []engine.Path) {
		for _, p := range paths {
			path := mount + strings.NewReplacer("{", "", "}", "", "...", "").Replace(p.Pattern)
			for op := range p.Ops {
				if p.Login || p.Public {
					continue
				}
				for _, id := range []string{"", weak} {
					s.Call(verbs[op], id, path, obj{}, "Content-Type", "application/merge-patch+json").Refused(403, "permission denied")
				}
			}
		}
	}
	for kind, m := range registry.Methods() {
		s.Post(rootID, "sys/auth/"+kind, obj{"type": kind}).Want(204)
		check("auth/"+kind+"/", m.Paths())
	}
	withLeases, all := registry.SecretsEngines()
	for kind, e := range withLeases {
		all[kind] = e
	}
	for kind, e := range all {
		s.Post(rootID, "sys/mounts/"+kind, obj{"type": kind}).Want(204)
		check(kind+"/", e.Paths())
	}
}
