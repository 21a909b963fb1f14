package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/migrate"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/sample"
)

type fields = map[string]any

// migrationSize is the number of objects at the old server.
type migrationSize struct{ policies, entities, secrets, tokens int }

func TestMigration(t *testing.T) { testMigration(t, migrationSize{5, 20, 100, 50}) }

func TestMigrationAtFullSize(t *testing.T) {
	if testing.Short() {
		t.Skip("moves 10,000 secrets and tokens")
	}
	n := sample.Size(10_000, 10)
	testMigration(t, migrationSize{policies: n / 100, entities: n / 10, secrets: n, tokens: n})
}

// testMigration moves a server into a cluster while clients use their tokens at both. The old server
// is Grove, or the OpenBao binary that $GROVE_OLD_SERVER names.
func testMigration(t *testing.T, size migrationSize) {
	old, target := startOldServer(t), start(t, 3)
	tokens := old.fillForMigration(size)
	m := newMigrationRun(t, old, target)

	// Clients read their secret at the old server during the copy.
	stopClients := keepReading(t, old.Nodes, tokens, size)
	m.killDuringSecrets(size.secrets / 3)
	report := m.run("-yes")
	stopClients()
	secrets := report.Counts[slices.IndexFunc(report.Counts, func(c migrate.Count) bool { return c.Kind == migrate.Secrets })]
	if secrets.Unchanged == 0 || secrets.Created == 0 || secrets.Created+secrets.Updated+secrets.Unchanged != size.secrets+2 {
		t.Errorf("the run after the kill: got %+v, want %d secrets, of which some were copied before", secrets, size.secrets+2)
	}
	if m.writes.Store(0); m.run("-yes").Changes() != 0 || m.writes.Load() != 0 {
		t.Errorf("a second run sent %d writes, want none; its plan is %+v", m.writes.Load(), m.run("-dry-run"))
	}
	target.checkCopy(old)

	// Every token reads the secret of its entity at Grove, through a rewritten template.
	target.Write("sys/grove/migration/adoption", fields{"address": old.Nodes[0].URL, "token": old.Root, "duration": "1h", "check_interval": "5s"})
	forEachIndex(size.tokens, func(i int) { readOwnSecret(t, target.Nodes[i%3], tokens, i, size) })
	target.Expect(403, target.Nodes[0], "GET", "auth/token/lookup-self", old.Root, nil)
	target.Expect(200, target.Nodes[1], "POST", "auth/token/renew-self", tokens[0], fields{"increment": "3h"})
	if ttl := dataOf(old.Expect(200, old.Nodes[0], "GET", "auth/token/lookup-self", tokens[0], nil))["ttl"].(float64); ttl <= 2*3600 {
		t.Errorf("the old server shows a TTL of %.0f s after a renewal by 3h at Grove", ttl)
	}

	target.Expect(204, target.Nodes[2], "POST", "auth/token/revoke-self", tokens[1], nil)
	old.Write("auth/token/revoke", fields{"token": tokens[2]})
	for _, nd := range target.Nodes {
		target.Expect(403, nd, "GET", "auth/token/lookup-self", tokens[1], nil)
		target.AwaitStatus(403, nd, "GET", "auth/token/lookup-self", tokens[2], nil)
	}
	target.checkAdoptedLogins(old)
	status := dataOf(target.Expect(200, target.Nodes[0], "GET", "sys/grove/migration/adoption", target.Root, nil))
	if status["adopted"] != float64(size.tokens) || status["revoked_by_old_server"] != 1.0 {
		t.Errorf("got the status %v, want %d adopted tokens and 1 revoked one", status, size.tokens)
	}
}

// checkAdoptedLogins logs in with the password and a secret ID of the old server.
func (c *cluster) checkAdoptedLogins(old *cluster) {
	const role, dana = "auth/approle/role/ci", "auth/people/login/dana"
	c.Expect(400, c.Nodes[0], "POST", dana, "", fields{"password": "another one"})
	c.Expect(200, c.Nodes[1], "POST", dana, "", fields{"password": "a password"})
	old.Write("auth/people/users/dana/password", fields{"password": "a later one"})
	c.Expect(200, c.Nodes[2], "POST", dana, "", fields{"password": "a password"})

	terms := fields{"ttl": "1h", "num_uses": 3, "metadata": `{"team":"a"}`, "cidr_list": "127.0.0.0/8"}
	id := fields{"secret_id": old.Write(role+"/secret-id", terms).Text("data", "secret_id")}
	want, login := dataOf(old.Write(role+"/secret-id/lookup", id)), fields{"role_id": "the-role-id", "secret_id": id["secret_id"]}
	c.Expect(400, c.Nodes[0], "POST", "auth/approle/login", "", fields{"role_id": "the-role-id", "secret_id": "a guess"})
	c.Expect(200, c.Nodes[1], "POST", "auth/approle/login", "", login)
	got := dataOf(c.Write(role+"/secret-id/lookup", id))
	want["secret_id_num_uses"] = 2
	for _, key := range []string{"secret_id_accessor", "secret_id_num_uses", "secret_id_ttl", "metadata", "cidr_list"} {
		if fmt.Sprint(got[key]) != fmt.Sprint(want[key]) {
			c.T.Errorf("%s of the adopted secret ID: got %v, want %v", key, got[key], want[key])
		}
	}
	old.Expect(400, old.Nodes[0], "POST", "auth/approle/login", "", login)
	dependents := dataOf(c.Expect(200, c.Nodes[0], "GET", "sys/grove/migration/dependents", c.Root, nil))
	if objectAt(dependents, "secret_ids")["count"] != 1.0 || objectAt(dependents, "users")["count"] != 0.0 {
		c.T.Errorf("got the dependents %v, want no user and the one secret ID that has not logged in", dependents)
	}
}

const oldServerConfig = `
api_addr      = "http://%[1]s"
cluster_addr  = "https://127.0.0.1:%[2]d"
disable_mlock = true
listener "tcp" {
  address     = %[1]q
  tls_disable = true
}
storage "raft" { path = %[3]q }
`

func startOldServer(t *testing.T) *cluster {
	binary := os.Getenv("GROVE_OLD_SERVER")
	if binary == "" {
		return start(t, 1)
	}
	port, err := freeport.Get(2)
	if err != nil {
		t.Fatal(err)
	}
	// The storage of a development server is too slow for thousands of secrets.
	address, dir := fmt.Sprint("127.0.0.1:", port), t.TempDir()
	config := filepath.Join(dir, "server.hcl")
	if err := os.WriteFile(config, fmt.Appendf(nil, oldServerConfig, address, port+1, dir), 0o600); err != nil {
		t.Fatal(err)
	}
	server := exec.CommandContext(t.Context(), binary, "server", "-config="+config)
	server.Env = []string{"HOME=" + t.TempDir()}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // the end of the test kills it
	nodes := []*grovetest.Node{{Name: "old", URL: "http://" + address}}
	c := &cluster{&e2etest.Driver{Cluster: &grovetest.Cluster{Nodes: nodes}, T: t}}
	c.AwaitStatus(200, c.Nodes[0], "GET", "sys/seal-status", "", nil)
	made := c.Expect(200, c.Nodes[0], "POST", "sys/init", "", fields{"secret_shares": 1, "secret_threshold": 1})
	c.Root = made.Text("root_token")
	c.Expect(200, c.Nodes[0], "POST", "sys/unseal", "", fields{"key": made.Body["keys"].([]any)[0]})
	c.AwaitStatus(200, c.Nodes[0], "GET", "sys/health", "", nil)
	return c
}

func dataOf(r grovetest.Response) fields { d, _ := r.Body["data"].(fields); return d }

func forEachIndex(n int, do func(i int)) {
	const workers = 16
	var running sync.WaitGroup
	for first := range workers {
		running.Go(func() {
			for i := first; i < n; i += workers {
				do(i)
			}
		})
	}
	running.Wait()
}

// post writes as root. Unlike write, it may run in any goroutine.
func (c *cluster) post(path string, body fields) grovetest.Response {
	r, err := e2etest.Call(c.Nodes[0], "POST", path, c.Root, body)
	if err != nil || r.Status >= 300 {
		c.T.Errorf("POST %s: %v, status %d: %s", path, err, r.Status, r.Raw)
	}
	return r
}

// fillForMigration creates the objects and returns the tokens. Token i belongs to the entity
// i modulo their number, which may read only its own folder.
func (c *cluster) fillForMigration(size migrationSize) []string {
	for path, kind := range map[string]string{"approle": "approle", "people": "userpass", "ldap": "ldap", "jwt": "jwt", "cert": "cert", "kubernetes": "kubernetes"} {
		c.Write("sys/auth/"+path, fields{"type": kind, "description": "for " + path, "config": fields{"max_lease_ttl": "9h"}})
	}
	methods := c.Expect(200, c.Nodes[0], "GET", "sys/auth", c.Root, nil)
	tokenStore, people := methods.Text("data", "token/", "accessor"), methods.Text("data", "people/", "accessor")
	c.Write("auth/approle/role/ci", fields{"token_policies": "team-0", "token_ttl": "20m", "secret_id_num_uses": 5})
	c.Write("auth/approle/role/ci/role-id", fields{"role_id": "the-role-id"})
	c.Write("auth/people/users/dana", fields{"password": "a password", "token_policies": "team-1"})
	c.Write("auth/ldap/config", fields{"url": "ldaps://127.0.0.1:1", "userdn": "ou=people,dc=example,dc=com"})
	c.Write("auth/ldap/groups/admins", fields{"policies": "team-1,team-2"})
	c.Write("auth/jwt/role/ci", fields{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "grove", "bound_claims": fields{"project": "shop"}})
	c.Write("auth/kubernetes/role/ci", fields{"bound_service_account_names": "ci", "bound_service_account_namespaces": "build"})
	c.Write("auth/token/roles/apps", fields{"allowed_entity_aliases": "app-*", "allowed_policies_glob": "team-*", "token_explicit_max_ttl": "8h"})

	c.Write("sys/mounts/plain", fields{"type": "kv"})
	c.Write("plain/a/b c", fields{"number": json.Number("12345678901234567890")})
	c.Write("sys/mounts/kv", fields{"type": "kv", "options": fields{"version": "2"}})
	c.AwaitStatus(200, c.Nodes[0], "GET", "kv/config", c.Root, nil)
	c.Write("kv/metadata/history", fields{"max_versions": 4, "custom_metadata": fields{"owner": "dana"}})
	for version := 1; version <= 6; version++ {
		c.Write("kv/data/history", fields{"data": fields{"value": fmt.Sprint(version)}})
	}
	c.Write("kv/destroy/history", fields{"versions": []int{4}})
	c.Write("kv/delete/history", fields{"versions": []int{5}})

	c.Write("sys/quotas/config", fields{"enable_rate_limit_response_headers": true})
	c.Write("sys/quotas/rate-limit/plain", fields{"path": "plain/a/*", "rate": 897.3, "interval": "2m", "block_interval": "5s"})
	c.Write("sys/quotas/rate-limit/ci", fields{"path": "auth/approle", "role": "ci", "rate": 100})

	forEachIndex(size.policies, func(i int) {
		c.post(fmt.Sprint("sys/policies/acl/team-", i), fields{"policy": `path "kv/data/{{identity.entity.aliases.` + tokenStore + `.name}}/*" { capabilities = ["read"] }`})
	})
	members := make([]string, size.entities)
	forEachIndex(size.entities, func(i int) {
		members[i] = c.post("identity/entity", fields{"name": fmt.Sprint("app-", i), "metadata": fields{"tier": "web"}}).Text("data", "id")
		c.post("identity/entity-alias", fields{"name": fmt.Sprint("app-", i), "canonical_id": members[i], "mount_accessor": tokenStore})
	})
	members = members[:min(len(members), 900)] // OpenBao accepts at most 1,000 strings in a request
	apps := c.Write("identity/group", fields{"name": "apps", "member_entity_ids": members, "policies": "apps"}).Text("data", "id")
	c.Write("identity/group", fields{"name": "all", "member_group_ids": []string{apps}})
	staff := c.Write("identity/group", fields{"name": "staff", "type": "external", "policies": "staff"}).Text("data", "id")
	c.Write("identity/group-alias", fields{"name": "staff", "mount_accessor": people, "canonical_id": staff})
	secretID := c.Write("auth/approle/role/ci/secret-id", nil).Text("data", "secret_id")
	c.Write("auth/approle/login", fields{"role_id": "the-role-id", "secret_id": secretID}) // leaves an alias with metadata
	forEachIndex(size.secrets, func(i int) {
		c.post(fmt.Sprintf("kv/data/app-%d/%d", i%size.entities, i), fields{"data": fields{"value": fmt.Sprint(i)}})
	})
	tokens := make([]string, size.tokens)
	forEachIndex(size.tokens, func(i int) {
		body := fields{"entity_alias": fmt.Sprint("app-", i%size.entities), "policies": []string{fmt.Sprint("team-", i%size.policies)}, "ttl": "2h"}
		tokens[i] = c.post("auth/token/create/apps", body).Text("auth", "client_token")
	})
	if c.T.Failed() {
		c.T.FailNow()
	}
	return tokens
}

func readOwnSecret(t *testing.T, nd *grovetest.Node, tokens []string, i int, size migrationSize) {
	r, err := e2etest.Call(nd, "GET", fmt.Sprintf("kv/data/app-%d/%d", i%size.entities, i), tokens[i], nil)
	if !t.Failed() && (err != nil || r.Text("data", "data", "value") != fmt.Sprint(i)) {
		t.Errorf("token %d at %s: %v, status %d: %s; want its secret", i, nd.Name, err, r.Status, r.Raw)
	}
}

// keepReading lets one client after the other read its secret, until stop is called.
func keepReading(t *testing.T, nodes []*grovetest.Node, tokens []string, size migrationSize) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			readOwnSecret(t, nodes[i%len(nodes)], tokens, i%len(tokens), size)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

// checkCopy compares the objects that the tokens do not read.
func (c *cluster) checkCopy(old *cluster) {
	for path, keys := range map[string][]string{
		"auth/approle/role/ci":         {"token_policies", "token_ttl", "secret_id_num_uses"},
		"auth/approle/role/ci/role-id": {"role_id"},
		"auth/people/users/dana":       {"token_policies"},
		"auth/ldap/config":             {"url", "userdn"},
		"auth/ldap/groups/admins":      {"policies"},
		"auth/jwt/role/ci":             {"bound_claims", "bound_audiences"},
		"auth/token/roles/apps":        {"allowed_policies_glob", "token_explicit_max_ttl"},
		"sys/auth/people/tune":         {"max_lease_ttl", "description"},
		"identity/entity/name/app-1":   {"id", "metadata", "direct_group_ids", "inherited_group_ids"},
		"identity/group/name/staff":    {"id", "type", "policies"},
		"kv/metadata/history":          {"current_version", "max_versions", "custom_metadata"},
		"kv/data/history?version=3":    {"data"},
		"kv/data/history":              {"data"},
		"sys/quotas/config":            {"enable_rate_limit_response_headers"},
		"sys/quotas/rate-limit/plain":  {"path", "rate", "interval", "block_interval"},
		"sys/quotas/rate-limit/ci":     {"path", "role"},
	} {
		got, want := dataOf(c.Expect(200, c.Nodes[1], "GET", path, c.Root, nil)), dataOf(old.Expect(200, old.Nodes[0], "GET", path, old.Root, nil))
		for _, key := range keys {
			if want[key] == nil || fmt.Sprint(got[key]) != fmt.Sprint(want[key]) {
				c.T.Errorf("%s of %s: got %v, want %v", key, path, got[key], want[key])
			}
		}
	}
	for _, version := range []string{"2", "4", "5"} {
		c.Expect(404, c.Nodes[1], "GET", "kv/data/history?version="+version, c.Root, nil)
	}
	if raw := c.Expect(200, c.Nodes[1], "GET", "plain/a/b%20c", c.Root, nil).Raw; !strings.Contains(raw, "12345678901234567890") {
		c.T.Errorf("got %s, want the exact number", raw)
	}
}

// migrationRun runs `grove migrate` through proxies that watch its requests.
type migrationRun struct {
	t      *testing.T
	args   []string
	env    []string
	writes atomic.Int64 // to Grove
	// beforeSecret, if set, is called before the proxy forwards the write of a secret.
	beforeSecret atomic.Pointer[func()]
}

func newMigrationRun(t *testing.T, old, target *cluster) *migrationRun {
	m := &migrationRun{t: t}
	from := watchingProxy(t, old.Nodes[0].URL, func(r *http.Request) {
		asksCapabilities := r.URL.Path == "/v1/auth/token/create" || r.URL.Path == "/v1/sys/capabilities"
		if r.Method != "GET" && !(asksCapabilities && os.Getenv("GROVE_OLD_SERVER") != "") {
			t.Errorf("the old server got %s %s, want only reads", r.Method, r.URL)
		}
	})
	to := watchingProxy(t, target.Nodes[0].URL, func(r *http.Request) {
		if r.Method != "GET" {
			m.writes.Add(1)
			if before := m.beforeSecret.Load(); before != nil && r.URL.Path == "/v1/sys/grove/migration/secret" {
				(*before)()
			}
		}
	})
	tokenFile := filepath.Join(t.TempDir(), "old.token")
	if err := os.WriteFile(tokenFile, []byte("\uFEFF"+old.Root+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	m.args, m.env = []string{"migrate", "-from=" + from, "-from-token-file=" + tokenFile, "-format=json"}, []string{"VAULT_ADDR=" + to, "VAULT_TOKEN=" + target.Root}
	if os.Getenv("GROVE_OLD_SERVER") != "" { // only that server has a seal
		m.args = append(m.args, "-accept=seal")
	}
	return m
}

func watchingProxy(t *testing.T, address string, watch func(*http.Request)) string {
	target, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{MaxIdleConnsPerHost: 32}
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Transport: transport, Rewrite: func(r *httputil.ProxyRequest) { watch(r.In); r.SetURL(target) },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	t.Cleanup(transport.CloseIdleConnections)
	t.Cleanup(proxy.Close)
	return proxy.URL
}

func (m *migrationRun) command(flag string) *exec.Cmd {
	bin, err := e2etest.Build()
	if err != nil {
		m.t.Fatal(err)
	}
	cmd := exec.CommandContext(m.t.Context(), bin, append(slices.Clone(m.args), flag)...)
	cmd.Env, cmd.Stderr = m.env, m.t.Output()
	return cmd
}

func (m *migrationRun) run(flag string) *migrate.Report {
	m.t.Helper()
	out, err := m.command(flag).Output()
	report := new(migrate.Report)
	if err != nil || json.Unmarshal(out, report) != nil {
		m.t.Fatalf("grove migrate %s: %v\n%s", flag, err, out)
	}
	return report
}

// killDuringSecrets kills a run after it has sent the given number of secrets.
func (m *migrationRun) killDuringSecrets(secrets int) {
	cmd, out := m.command("-yes"), new(strings.Builder)
	cmd.Stdout = out
	var sent atomic.Int64
	started := make(chan struct{})
	m.beforeSecret.Store(new(func() {
		if <-started; sent.Add(1) >= int64(secrets) {
			_ = cmd.Process.Kill() // fails only for a run that has ended
		}
	}))
	defer m.beforeSecret.Store(nil)
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	close(started)
	if err := cmd.Wait(); sent.Load() < int64(secrets) {
		m.t.Fatalf("the run ended before it was killed: %v\n%s", err, out)
	}
}

// TestMigrationGuide runs docs/migration.md.
func TestMigrationGuide(t *testing.T) {
	t.Parallel()
	old := startOldServer(t)
	tokens := old.fillForMigration(migrationSize{3, 2, 2, 1})
	p := start(t, 1).OpenPage("docs/migration.md", "https://vault.example.com:8200", old.Nodes[0].URL)
	p.Env = append(p.Env, "OLD_ADMIN_TOKEN="+old.Root, "CLIENT_TOKEN="+tokens[0])
	p.Follow()
}
