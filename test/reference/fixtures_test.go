package reference

import (
	"crypto/rand"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// fixtures prepares what the examples of a page need, by the name of the page.
var fixtures = map[string]func(*lab){
	"mfa":    prepareMFA,
	"tokens": prepareTokens, "wrapping": prepareWrapping, "leases": prepareLeases, "mounts": prepareMounts, "audit": prepareAudit,
	"usage":    prepareUsage,
	"archive":  prepareArchive,
	"identity": prepareIdentity, "search": prepareSearch, "oauth": prepareOAuth, "cluster": prepareCluster, "backup": prepareBackup,
	"unseal":       prepareUnseal,
	"auth-approle": prepareAppRole, "auth-cert": prepareCert, "auth-github": prepareGitHub, "auth-jwt": prepareJWT,
	"auth-kubernetes": prepareKubernetes, "auth-ldap": prepareLDAP, "engine-database": prepareDatabase,
	"auth-aws":       prepareAWS,
	"point-in-time":  preparePointInTime,
	"plugins":        preparePlugins,
	"plugin-mounts":  preparePluginMounts,
	"undo":           prepareUndo,
	"api-keys":       prepareAPIKeys,
	"kv-folders":     prepareKVFolders,
	"migration":      prepareMigration,
	"own-tokens":     prepareOwnTokens,
	"owners":         prepareOwners,
	"engine-pki":     preparePKI,
	"customers":      prepareCustomers,
	"approvals":      prepareApprovals,
	"provider":       prepareProvider,
	"consent":        prepareConsent,
	"budgets":        prepareBudgets,
	"engine-ssh":     prepareSSH,
	"certificates":   prepareCertificates,
	"debug":          func(l *lab) { l.standIns["/var/log/grove"] = filepath.Join(l.dir, "log") },
	"engine-webhook": func(l *lab) { l.standIns["https://ci.example.com"] = l.receiver(http.StatusOK) },
}

// furtherRules holds the further permissions that the reference states in words, by route.
var furtherRules = map[string]string{
	"POST sys/grove/key-import/{role_name}": `path "auth/token/create/keys" { capabilities = ["update"] }`,
	"GET sys/grove/namespace-limits":        `path "red/sys/grove/namespace-limits" { capabilities = ["read"] }`,
	"POST sys/namespaces/api-lock/lock":     `path "red/sys/namespaces/api-lock/lock" { capabilities = ["update"] }`,
	"POST sys/namespaces/api-lock/unlock":   `path "red/sys/namespaces/api-lock/unlock" { capabilities = ["update"] }`,
	"POST sys/grove/token-preview":          `path "auth/token/create" { capabilities = ["update"] }`,
	"POST sys/grove/explain":                `path "sys/policies/acl/shop" { capabilities = ["read"] }`,
	"POST sys/grove/kv/copy":                folderRights, "POST sys/grove/kv/move": folderRights, "POST sys/grove/kv/delete": folderRights,
}

func newLab(t *testing.T, n *node, root string) *lab {
	l := &lab{
		T: t, root: root, standIns: map[string]string{}, before: map[string]func(){}, target: map[string]*node{},
		last: map[string]response{}, answered: object{},
	}
	l.use(n)
	password := rand.Text()
	l.values = map[string]func() string{
		"<token>":        func() string { return l.newToken().at("auth", "client_token") },
		"<accessor>":     func() string { return l.newToken().at("auth", "accessor") },
		"<password>":     func() string { return password },
		"<new password>": rand.Text,
		"<random text>":  rand.Text,
	}
	return l
}

// use makes n the node of the examples.
func (l *lab) use(n *node) {
	l.node = n
	l.standIns["https://grove1.example.com:8200"], l.standIns["grove1.example.com:8201"] = n.url, n.clusterAddress
}

// newToken creates a token that lives until the end of the page.
func (l *lab) newToken() response {
	r := l.asRoot("POST auth/token/create", object{"policies": []string{"web"}, "ttl": "1h", "display_name": "shop", "meta": object{"team": "a"}})
	l.undo("POST auth/token/revoke", object{"token": r.at("auth", "client_token")})
	return r
}

// receiver starts a server that answers every request with a status, and returns its URL.
func (l *lab) receiver(status int) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
	l.Cleanup(s.Close)
	return s.URL
}

// await polls until ok returns true.
func (l *lab) await(what string, ok func() bool) {
	l.Helper()
	for deadline := time.Now().Add(patience); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			l.Fatalf("still waiting for %s after %s", what, patience)
		}
	}
}

func prepareTokens(l *lab) {
	l.before["POST auth/token/revoke-accessor"] = func() { l.caller = "" } // it has revoked itself
	l.undo("POST sys/leases/revoke-prefix/auth/token/create-orphan", nil)
	l.undo("POST sys/leases/revoke-prefix/auth/token/create/api-key", nil)
}

func prepareUsage(l *lab) {
	l.asRoot("POST auth/token/roles/keys", object{"allowed_policies": "web", "orphan": true, "track_usage": "on"})
	l.undo("DELETE auth/token/roles/keys", nil)
	l.undo("POST sys/leases/revoke-prefix/auth/token/create/keys", nil)
	l.values["<accessor>"] = func() string { return l.asRoot("POST auth/token/create/keys", nil).at("auth", "accessor") }
}

func prepareWrapping(l *lab) {
	l.values["<wrapping token>"] = func() string {
		return l.asRoot("POST sys/wrapping/wrap", object{"password": "correct-horse"}, "X-Vault-Wrap-TTL", "5m").at("wrap_info", "token")
	}
	l.undo("POST sys/leases/revoke-prefix/sys/wrapping", nil)
}

// leaseEngine mounts a webhook engine whose receiver answers with a status. It returns the
// function that issues a lease to a token.
func (l *lab) leaseEngine(path string, status int) func(token string) string {
	url := l.receiver(status)
	l.mount(path, "webhook")
	l.undo("POST sys/leases/revoke-force/"+path, nil)
	l.asRoot("POST "+path+"/config", object{"allowed_urls": url})
	return func(token string) string {
		return l.call(l.T, token, "POST "+path+"/leases", object{"url": url + "/42", "ttl": "1h"}).at("lease_id")
	}
}

func prepareLeases(l *lab) {
	issue, issueFailing := l.leaseEngine("hooks", http.StatusOK), l.leaseEngine("runners", http.StatusBadGateway)
	l.values["<lease ID>"] = func() string { return issue(l.root) }
	failing := issueFailing(l.root)
	l.values["<ID of a revoked lease>"] = func() string { return failing }
	l.before["GET sys/grove/revocations"] = func() {
		l.asRoot("POST sys/leases/revoke", object{"lease_id": failing})
		l.await("the only revocation to fail", func() bool {
			r := l.asRoot("GET sys/grove/revocations", nil)
			return r.at("data", "pending") == "0" && r.at("data", "retrying") == "1"
		})
	}
}

func prepareMounts(l *lab) {
	l.values["<migration ID>"] = func() string { return l.last["POST sys/remount"].at("data", "migration_id") }
	l.values["<mount accessor>"] = func() string { return l.last["GET sys/auth/{path}"].at("data", "accessor") }
	l.before["DELETE sys/mounts/{path}"] = func() { l.asRoot("POST sys/remount", object{"from": "runners", "to": "builds"}) }
	l.before["GET sys/locked-users"] = func() {
		l.asRoot("POST auth/staff/users/amy", object{"password": rand.Text()})
		for range 3 {
			l.send(l.T, http.MethodPost, "auth/staff/login/amy", http.Header{}, []byte(`{"password": "wrong"}`))
		}
	}
}

func prepareAudit(l *lab) {
	l.standIns["/var/log/grove"] = filepath.Join(l.dir, "log")
	if err := os.MkdirAll(l.standIns["/var/log/grove"], 0o700); err != nil {
		l.Fatal(err)
	}
}

func prepareSearch(l *lab) {
	accessor := l.newToken().at("auth", "accessor")
	l.values["<accessor>"] = func() string { return accessor }
	l.asRoot("POST sys/policies/acl/builder", object{"policy": `path "hooks/leases" { capabilities = ["update"] }`})
	other := l.asRoot("POST auth/token/create", object{"policies": []string{"builder"}, "ttl": "1h", "meta": object{"team": "b"}})
	l.undo("POST auth/token/revoke", object{"token": other.at("auth", "client_token")})
	l.leaseEngine("hooks", http.StatusOK)(other.at("auth", "client_token"))
	l.values["<accessor of a token with a lease>"] = func() string { return other.at("auth", "accessor") }
	l.standIns["https://hooks.example.com"] = l.receiver(http.StatusOK)
}

func prepareOAuth(l *lab) {
	l.mount("auth/clients", "approle")
	l.asRoot("POST auth/clients/role/shop", object{"role_id": "shop", "token_policies": "web", "token_ttl": "1h"})
	l.values["<client secret>"] = func() string { return l.asRoot("POST auth/clients/role/shop/secret-id", nil).at("data", "secret_id") }
	l.values["<identity token>"] = func() string { return l.last["GET identity/oidc/token/{name}"].at("data", "token") }
}

func prepareCluster(l *lab) {
	l.use(startNode(l.T, "grove1"))
	second := startNode(l.T, "grove2")
	l.standIns["https://grove2.example.com:8200"], l.standIns["grove2.example.com:8201"] = second.url, second.clusterAddress
	l.target["POST sys/storage/raft/join"] = second
	l.before["GET sys/init"] = func() { l.root = l.last["POST sys/init"].at("root_token") }
	l.values["<CA of the listener>"] = func() string { return l.certificate }
	l.values["<join token>"] = func() string { return l.last["POST sys/grove/join-token"].at("data", "join_token") }
	l.before["GET sys/storage/raft/autopilot/state"] = func() {
		l.await("the vote of the second node", func() bool {
			r := l.asRoot("GET sys/storage/raft/autopilot/state", nil)
			return r.at("data", "healthy") == "true" && r.at("data", "servers", "grove2", "status") == "voter"
		})
	}
	l.before["POST sys/storage/raft/demote"] = func() {
		l.asRoot("POST sys/step-down", nil) // back to the first node
		l.asRoot("POST sys/storage/raft/autopilot/configuration", map[string]any{"cleanup_dead_servers": false, "min_quorum": 1})
	}
	l.values["<unseal key>"] = func() string { return strings.Repeat("01", 33) } // a member ignores it
	l.values["<nonce>"] = func() string { return l.last["POST sys/generate-root/attempt"].at("nonce") }
	l.values["<content of generate-root.key>"] = func() string {
		return strings.TrimSpace(cmdtest.ReadFile(l.T, filepath.Join(l.dir, "data", "generate-root.key")))
	}
}

func prepareBackup(l *lab) {
	l.values["<file>"] = func() string { return string(l.last["GET sys/storage/raft/snapshot"].body) }
	l.standIns["/var/backups/grove"] = filepath.Join(l.dir, "backups")
	// A restore repeats the ending of an earlier page's incident, and the next one reports it until that is done.
	for _, route := range []string{
		"GET sys/storage/raft/snapshot", "POST sys/storage/raft/snapshot-rehearsal", "POST sys/storage/raft/snapshot-force",
	} {
		l.before[route] = func() {
			l.await("the end of the incident", func() bool {
				return !strings.Contains(string(l.asRoot("GET sys/grove/incidents", nil).body), `"state":"ending"`)
			})
		}
	}
	shared, root := l.node, l.root
	l.before["POST sys/grove/rewrap-seal"] = func() { // it needs a key service
		l.use(startNode(l.T, "grove1", `seal "static" {
			current_key_id = "a"
			current_key    = "`+strings.Repeat("5e", 32)+`"
		}`))
		l.root, l.caller = l.call(l.T, "", "POST sys/init", nil).at("root_token"), ""
	}
	l.before["GET sys/grove/seal"] = func() {
		l.use(shared)
		l.root, l.caller = root, ""
	}
	l.before["GET sys/storage/raft/snapshot-auto/status/{name}"] = func() {
		l.await("the first snapshot", func() bool {
			return l.asRoot("GET sys/storage/raft/snapshot-auto/status/daily", nil).at("data", "last_snapshot_url") != ""
		})
	}
}
