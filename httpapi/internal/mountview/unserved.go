package mountview

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// unservedPaths is a group of paths that Vault or OpenBao serves, and Grove does not.
type unservedPaths struct {
	mountTypes []string // of the mounts that have the paths; nil for paths that always exist
	paths      []string // each includes the paths below it
	hint       string
}

// unserved omits the paths of Vault Enterprise. Vault's free edition answers them
// with 404, and clients rely on that to detect the edition.
var unserved = []unservedPaths{
	{nil, []string{"sys/plugins/runtimes"}, "plugins run as child processes, and not in containers"},
	{nil, []string{"sys/plugins/reload/backend/status"}, "a reload reaches all nodes, and sys/grove/diagnose reports failures"},
	{nil, []string{"sys/plugins/catalog"}, "a plugin has the type auth, database or secret, and a name without slashes"},
	{nil, []string{"sys/raw"}, "a snapshot has the stored data"},
	{nil, []string{"sys/policies/detailed"}, "list sys/policies/acl, and read each policy"},
	{nil, []string{"sys/rotate/keyring/config"}, "use sys/rotate/config"},
	{nil, []string{"sys/generate-root"}, "use sys/generate-root/attempt"},
	{nil, []string{"sys/wrapping/pubkey"}, "there are no JWT wrapping tokens"},
	{nil, []string{"identity/persona"}, "use identity/entity-alias"},
	{nil, []string{"sys/internal/counters/activity"}, "`grove operator usage` counts the clients in the audit files"},
	{nil, []string{
		"sys/internal/inspect",
		"sys/internal/counters/config", "sys/internal/counters/entities", "sys/internal/counters/requests",
	}, "sys/metrics has the figures of a node"},
	{nil, []string{
		"sys/config/cors", "sys/config/reload", "sys/config/state", "sys/config/ui", "sys/workflows",
	}, "see docs/api-differences.md"},
	{nil, []string{
		"identity/mfa/method/duo", "identity/mfa/method/okta", "identity/mfa/method/pingid",
	}, "the only type of MFA is totp"},
	{[]string{"jwt", "oidc"}, []string{"cel"}, "use a role with bound_claims"},
	{[]string{"jwt", "oidc"}, []string{"oidc/poll"}, "use a login with a callback to the client"},
	{[]string{"transit"}, []string{"derive-key"}, "see docs/api-differences.md"},
	{[]string{"pki"}, []string{"acme", "eab", "config/acme", "config/est", "config/scep", "cel"}, "use issue or sign"},
	{[]string{"pki"}, []string{"unified-crl"}, "the CRL covers the whole cluster"},
	{[]string{"ldap"}, []string{"config/rotate-root"}, "write a new bindpass instead"},
}

// keyBackups are the paths of unseal keys that a rekey has encrypted with PGP. Their read is a 400, as
// in a Vault without such a backup.
var keyBackups = []string{
	"sys/rekey/backup", "sys/rekey/recovery-key-backup", "sys/rotate/root/backup", "sys/rotate/recovery/backup",
}

// unservedError explains a path of unserved, and returns nil for any other. A read or a list gets
// 405, because Vault's clients drop the text of a 404 and report an empty result.
func unservedError(rq *request.Context) error {
	if slices.Contains(keyBackups, rq.Path) {
		return apierror.BadRequest("no backed-up keys found: Grove stores no copy of unseal keys")
	}
	status := http.StatusNotFound
	if rq.Op == acl.Read || rq.Op == acl.List {
		status = http.StatusMethodNotAllowed
	}
	mount, mountType := "", ""
	if rq.Mount != nil {
		mount, mountType = rq.Mount.Entry.Path, rq.Mount.Entry.Type
	}
	for _, u := range unserved {
		if (u.mountTypes != nil || mount != "") && !slices.Contains(u.mountTypes, mountType) {
			continue
		}
		for _, path := range u.paths {
			if strings.HasPrefix(rq.Path+"/", mount+path+"/") {
				text := fmt.Sprintf("unsupported path: Grove does not serve %s%s: %s", mount, path, u.hint)
				return apierror.New(status, apierror.Multi(text))
			}
		}
	}
	return nil
}
