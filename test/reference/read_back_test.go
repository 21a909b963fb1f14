package reference

import (
	"encoding/json"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apidoc"
)

// readBackRoutes maps the routes that store settings to a smallest valid body.
var readBackRoutes = map[string]object{
	"auth/token/roles/{role_name}":  {},
	"auth/approle/role/{role_name}": {},
	"auth/aws/config/client":        {},
	"auth/aws/config/identity":      {},
	"auth/aws/role/{role}":          {"bound_iam_principal_arn": "arn:aws:iam::111122223333:*", "resolve_aws_unique_ids": false},
	"auth/jwt/role/{name}":          {"role_type": "jwt", "user_claim": "sub", "bound_subject": "a"},
	"auth/kubernetes/role/{name}":   {"bound_service_account_names": "a", "bound_service_account_namespaces": "a"},
	"auth/ldap/config":              {},
	"auth/ldap/groups/{name}":       {},
	"auth/ldap/users/{name}":        {},
	"auth/cert/config":              {},
	"database/roles/{name}":         {"db_name": "a"},
	"identity/entity/name/{name}":   {},
	"identity/group/name/{name}":    {},
	"identity/oidc/key/{name}":      {},
	"kv-v2/config":                  {},
	"kv-v2/metadata/{path}":         {},
	"ssh/roles/{role}":              {"key_type": "ca", "allow_user_certificates": true},
	"pki/roles/{name}":              {},
	"sys/grove/gateways/{name}":     {"preset": "nginx"},
	"sys/quotas/config":             {},
	"sys/quotas/rate-limit/{name}":  {"rate": 1e6},
}

// samples holds a value of each type, and the forms in which a read may show it.
var samples = map[apidoc.ParameterType]struct {
	value any
	shown []string
}{
	apidoc.StringParameter:   {"Ab,é", []string{`"Ab,é"`, `"ab,é"`}},
	apidoc.IntegerParameter:  {7, []string{`7`}},
	apidoc.NumberParameter:   {1000000.5, []string{`1000000.5`}},
	apidoc.BooleanParameter:  {true, []string{`true`}},
	apidoc.DurationParameter: {"500ms", []string{`1`, `"1s"`}},
	apidoc.ListParameter:     {[]string{"a,b", "é"}, []string{`["a,b","é"]`, `"a,b,é"`}},
	apidoc.ArrayParameter:    {"a, b", []string{`["a, b"]`}},
	apidoc.MapParameter:      {object{"Key": " a,\r\n"}, []string{`{"Key":" a,\r\n"}`}},
}

var pathVariable = regexp.MustCompile(`\{\w+\}`)

// TestWrittenValuesReadBack writes each documented parameter. The server must refuse the value, warn
// that it has no effect, or show it in the next read.
func TestWrittenValuesReadBack(t *testing.T) {
	n := startNode(t, "grove1")
	root := n.call(t, "", "POST sys/init", nil).at("root_token")
	pending := maps.Clone(readBackRoutes)
	for _, page := range catalog(t).Pages {
		mounted := page.Mount == ""
		for _, e := range page.At(page.Mount) {
			base, ok := pending[e.FullPath()]
			if !ok || e.Method != apidoc.Post {
				continue
			}
			delete(pending, e.FullPath())
			if !mounted {
				n.call(t, root, "POST "+mountRoute(page.Mount), object{"type": page.Types[0]})
				mounted = true
			}
			for _, p := range e.Parameters {
				checkReadBack(t, n, root, e.FullPath(), base, p)
			}
		}
	}
	for route := range pending {
		t.Errorf("there is no route POST %s", route)
	}
}

// unreadParameters are those that no read shows.
var unreadParameters = []string{"bindpass", "secret_key", "client_tls_cert", "client_tls_key", "role_id", "metadata_cas"}

func checkReadBack(t *testing.T, n *node, root, route string, base object, p apidoc.Parameter) {
	t.Helper()
	sample, ok := samples[p.Type]
	if !ok || p.Compat || p.Parent != "" || slices.Contains(unreadParameters, p.Name) {
		return
	}
	fields := maps.Clone(base)
	fields[p.Name] = sample.value
	body, _ := json.Marshal(fields)
	path := pathVariable.ReplaceAllString(route, strings.ReplaceAll(p.Name, "_", "-"))
	written := n.send(t, "POST", path, http.Header{"X-Vault-Token": {root}}, body)
	if written.status == http.StatusBadRequest ||
		strings.HasPrefix(written.warning, p.Name+" has no effect") {
		return
	}
	var read struct{ Data map[string]json.RawMessage }
	json.Unmarshal(n.call(t, root, "GET "+path, nil).body, &read) // without data, the comparison fails
	if got := string(read.Data[p.Name]); !slices.Contains(sample.shown, got) {
		t.Errorf("POST %s %s: status %d, and a read has %q, want one of %q",
			path, body, written.status, got, sample.shown)
	}
	if path != route {
		n.call(t, root, "DELETE "+path, nil)
	}
}
