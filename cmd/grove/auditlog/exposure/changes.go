package exposure

import (
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// typedRoute returns the type of the mount, a space, and the path within the mount. All login
// methods have the type "auth" here.
func typedRoute(x *exchange) string {
	switch {
	case strings.HasPrefix(x.Path, "sys/"), strings.HasPrefix(x.Path, "identity/"):
		return strings.Replace(x.Path, "/", " ", 1)
	case x.Class == "auth":
		return "auth " + x.route
	}
	return x.Type + " " + x.route
}

// notChanges matches the writes that only ask something, or make or renew a credential with an origin. Any
// other write is a change, so a new route cannot be missing from the report.
var notChanges = lazyregexp.New(`^(?:cubbyhole .*` +
	`|auth (?:login|create|create-orphan|(?:lookup|renew)(?:-self|-accessor)?|revoke-self|oidc)(?:/.*)?` +
	`|auth role/[^/]+/(?:secret-id|custom-secret-id|secret-id(?:-accessor)?/lookup)` +
	`|sys (?:wrapping|tools|capabilities[a-z-]*|audit-hash|internal|renew|leases/(?:lookup|renew)|mfa/validate)(?:/.*)?` +
	`|sys grove/(?:authorize|explain|why|policy-check|token-preview|descendants|keys/rotate-self)(?:/.*)?` +
	`|sys grove/oauth2/(?:token|introspect)|identity (?:lookup/.*|oidc/introspect)` +
	`|transit (?:hash|random)(?:/.*)?|pki ocsp|ssh (?:lookup|verify)|webhook leases)$`)

// changeKinds names the changes. The first match counts.
var changeKinds = []struct {
	kind    string
	pattern *lazyregexp.Regexp
}{
	{"secret", lazyregexp.New(`^kv |^sys grove/(kv/|migration/secret)|^database rotate-`)},
	{"policy", lazyregexp.New(`^sys (polic(y|ies)/|grove/(switches|delegation))`)},
	{"audit", lazyregexp.New(`^sys (audit|config/auditing)/`)},
	{"mount", lazyregexp.New(`^sys (auth/|mounts/|remount)`)},
	{"MFA", lazyregexp.New(`^identity mfa/`)},
	{"group", lazyregexp.New(`^identity group|^auth (groups|map/teams)/|^sys grove/migration/group`)},
	{"user", lazyregexp.New(`^auth (map/)?users/|^sys locked-users/`)},
	{"entity", lazyregexp.New(`^identity (entity|alias)|^sys grove/(entities|migration/entity)`)},
	{"role", lazyregexp.New(`^\S+ (oidc/|static-)?roles?/|^auth certs/`)},
	{"lock", lazyregexp.New(`^sys grove/(own/)?(locks|incidents)/`)},
	{"revocation", lazyregexp.New(`^(auth|sys|pki|ssh) (.*/)?revoke`)},
	{"login method", lazyregexp.New(`^auth `)},
	{"key", lazyregexp.New(`^(transit|pki|ssh) |^identity oidc/key/`)},
	{"cluster", lazyregexp.New(`^sys (storage/|rotate|rekey|generate-root|seal|grove/(join-token|unseal|rotate-))`)},
}

// changeKind returns "" if the request is no change.
func changeKind(x *exchange) string {
	route := typedRoute(x)
	if !x.writes() || notChanges.MatchString(route) {
		return ""
	}
	for _, k := range changeKinds {
		if k.pattern.MatchString(route) {
			return k.kind
		}
	}
	return "other"
}

// changeDetail names the object and the fields of a change. It shows no values except for paths, because a
// device with log_raw has secrets there.
func changeDetail(x *exchange) string {
	var fields []string
	for _, name := range slices.Sorted(maps.Keys(x.Data)) {
		isPath := x.Point == "sys/" && (name == "from" || name == "to" || name == "path")
		if isPath && x.pathField(name) != "" {
			name += "=" + x.pathField(name)
		}
		fields = append(fields, name)
	}
	if x.outcome.Object != "" {
		return x.outcome.Object + ": " + joinSome(fields)
	}
	return joinSome(fields)
}

// keyUses matches the requests that use a key, with templates for the key and the operation.
var keyUses = []struct {
	pattern        *lazyregexp.Regexp
	key, operation string
}{
	{lazyregexp.New(`^transit (encrypt|decrypt|rewrap|sign|verify|hmac|datakey/[^/]+)/([^/]+).*`), "keys/$2", "$1"},
	{lazyregexp.New(`^transit keys/([^/]+)/csr$`), "keys/$1", "csr"},
	{lazyregexp.New(`^pki (issuer/[^/]+)/((?:issue|sign).*)`), "$1", "$2"},
	{lazyregexp.New(`^(?:pki|ssh) (issue|sign|sign-verbatim)/(.+)`), "roles/$2", "$1"},
	{lazyregexp.New(`^pki (?:root/)?(sign-.*)`), "issuer/default", "$1"},
	{lazyregexp.New(`^identity oidc/token/(.+)`), "oidc/role/$1", "sign"},
}

// usedKey returns the path of the key that a request uses, or of the role that selects it.
func usedKey(x *exchange) (key, operation string) {
	route := typedRoute(x)
	for _, k := range keyUses {
		if x.Operation != "help" && k.pattern.MatchString(route) {
			return x.Point + k.pattern.ReplaceAllString(route, k.key), k.pattern.ReplaceAllString(route, k.operation)
		}
	}
	return "", ""
}
