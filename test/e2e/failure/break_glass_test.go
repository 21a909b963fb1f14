package failure

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/testservices"
)

// scripts/break-glass sets these flags to large numbers.
var (
	glassTokens = flag.Int("tokens", 1000, "TestBreakGlass: how many log in, each of which makes a child")
	glassRoles  = flag.Int("roles", 50, "TestBreakGlass: how many of them have a role of PostgreSQL")
	glassOutage = flag.Duration("outage", time.Second, "TestBreakGlass: how long PostgreSQL is down")
	glassStrict = flag.Bool("strict", false, "TestBreakGlass: times decide, too")
)

// breakGlassRun holds the cluster, the database and the tokens of TestBreakGlass.
type breakGlassRun struct {
	*cluster
	db  *testservices.PostgreSQL
	ids []string
}

// TestBreakGlass revokes all tokens of one login method with one request. After the response, no
// node accepts any of these tokens or their children. All their PostgreSQL roles are dropped,
// although the leader is killed and PostgreSQL is down for a while.
func TestBreakGlass(t *testing.T) {
	t.Parallel()
	g := &breakGlassRun{db: testservices.NewPostgreSQL(t), cluster: start(t, 3, "login_rate = -1")}
	begin := time.Now()
	g.prepare()
	g.createTokens()
	if n := g.db.Roles("v-"); n != *glassRoles {
		t.Fatalf("%d roles, want %d", n, *glassRoles)
	}
	g.report("%d tokens and %d roles, laid down in", len(g.ids), *glassRoles)(time.Since(begin), 0)

	leader := g.AwaitLeader()
	at := g.Nodes[0]
	if at == leader {
		at = g.Nodes[1]
	}
	begin = time.Now()
	a, err := e2etest.Call(at, "PUT", "sys/leases/revoke-prefix/auth/ci/", g.Root, nil)
	answered := time.Now()
	if err != nil || a.Status >= 300 {
		t.Fatalf("revoke-prefix: %v %d %s", err, a.Status, a.Raw)
	}
	g.report("sys/leases/revoke-prefix/auth/ci/, answered by a follower in")(answered.Sub(begin), 200*time.Millisecond)

	var both sync.WaitGroup
	both.Go(func() { g.checkAllRefused(answered) })
	g.injectFaults(leader)
	for end := time.Now().Add(5 * time.Minute); g.db.Roles("v-") > 0; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d roles are still there", g.db.Roles("v-"))
		}
	}
	g.report("all roles are gone, with the leader killed and PostgreSQL away for %s; after the answer", *glassOutage)(time.Since(answered), time.Minute)
	both.Wait()
	g.Await("nothing is left to take back", func() bool {
		a, err := e2etest.Call(at, "GET", "sys/grove/revocations", g.Root, nil)
		data, _ := a.Body["data"].(map[string]any)
		return err == nil && a.Status == 200 && data["pending"] == 0. && data["retrying"] == 0. && data["parked"] == 0.
	})
}

// report prints the duration of a step and compares it with its limit. A limit of 0 means none.
func (g *breakGlassRun) report(format string, args ...any) func(took, limit time.Duration) {
	return func(took, limit time.Duration) {
		g.T.Helper()
		verdict := ""
		switch {
		case limit > 0 && took > limit:
			verdict = fmt.Sprintf(" (at most %s: MISSED)", limit)
			if *glassStrict {
				g.T.Fail()
			}
		case limit > 0:
			verdict = fmt.Sprintf(" (at most %s: kept)", limit)
		}
		fmt.Fprintf(os.Stderr, "break glass: %s %s%s\n", fmt.Sprintf(format, args...), took.Round(time.Millisecond), verdict)
	}
}

// prepare creates the login method, the database mount and the policy of the tokens.
func (g *breakGlassRun) prepare() {
	g.Write("sys/policies/acl/ci", map[string]any{"policy": `path "auth/token/create" { capabilities = ["update"] } path "db/creds/ci" { capabilities = ["read"] }`})
	g.Write("sys/auth/ci", map[string]any{"type": "approle"})
	g.Write("auth/ci/role/job", map[string]any{"role_id": "job", "token_policies": "ci", "token_ttl": "8h"})
	g.Write("auth/ci/role/job/custom-secret-id", map[string]any{"secret_id": "the secret of all jobs"})
	g.Write("sys/mounts/db", map[string]any{"type": "database"})
	g.Write("db/config/main", map[string]any{
		"plugin_name": "postgresql-database-plugin", "connection_url": g.db.URL("{{username}}", "{{password}}"), "username": g.db.Username, "password": g.db.Password,
		"allowed_roles": "ci",
	})
	g.Write("db/roles/ci", map[string]any{
		"db_name": "main", "default_ttl": "8h", "creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'; GRANT SELECT ON things TO "{{name}}"`,
	})
	g.db.Exec("CREATE TABLE things (n int)")
}

// inParallel calls f for 0 to n-1 on a fixed number of goroutines.
func inParallel(n int, f func(i int)) {
	const workers = 48
	var next atomic.Int64
	var all sync.WaitGroup
	for range workers {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				f(i)
			}
		})
	}
	all.Wait()
}

// createTokens logs in on all nodes, and creates a child of each token.
func (g *breakGlassRun) createTokens() {
	n := *glassTokens
	g.ids = make([]string, 2*n)
	inParallel(n, func(i int) {
		nd := g.Nodes[i%len(g.Nodes)]
		must := func(method, path, as string, body any) grovetest.Response {
			a, err := e2etest.Call(nd, method, path, as, body)
			if err != nil || a.Status != http.StatusOK {
				g.T.Errorf("%s: %v %d %s", path, err, a.Status, a.Raw)
			}
			return a
		}
		if g.T.Failed() {
			return
		}
		g.ids[i] = must("POST", "auth/ci/login", "", map[string]any{"role_id": "job", "secret_id": "the secret of all jobs"}).Text("auth", "client_token")
		g.ids[n+i] = must("POST", "auth/token/create", g.ids[i], map[string]any{"ttl": "4h"}).Text("auth", "client_token")
		if i < *glassRoles {
			must("GET", "db/creds/ci", g.ids[i], nil)
		}
	})
	if g.T.Failed() {
		g.T.FailNow()
	}
}

// injectFaults kills the leader once the first roles are gone, and stops PostgreSQL for a while.
func (g *breakGlassRun) injectFaults(leader *grovetest.Node) {
	g.Await("the first roles are gone", func() bool { return g.db.Roles("v-") < *glassRoles })
	left := g.db.Roles("v-")
	leader.Kill()
	g.db.Stop()
	fmt.Fprintf(os.Stderr, "break glass: the leader killed and PostgreSQL stopped with %d roles left\n", left)
	<-time.After(*glassOutage)
	g.db.Start()
	if err := leader.Start(); err != nil {
		g.T.Error(err)
	}
}

// checkAllRefused looks up every token on one node, and some tokens on all nodes. It retries while
// a node is down or has no leader.
func (g *breakGlassRun) checkAllRefused(since time.Time) {
	rand.Shuffle(len(g.ids), func(i, j int) { g.ids[i], g.ids[j] = g.ids[j], g.ids[i] })
	var refused, accepted atomic.Int64
	ask := func(nd *grovetest.Node, id string) {
		for end := time.Now().Add(3 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
			a, err := e2etest.Call(nd, "GET", "auth/token/lookup-self", id, nil)
			switch {
			case err == nil && a.Status == http.StatusForbidden:
				refused.Add(1)
				return
			case err == nil && a.Status == http.StatusOK:
				accepted.Add(1)
				return
			case time.Now().After(end):
				g.T.Errorf("%s gives no answer: %v %d %s", nd.Name, err, a.Status, a.Raw)
				return
			}
		}
	}
	const everywhere = 1000
	inParallel(len(g.ids), func(i int) {
		for j, nd := range g.Nodes {
			if i < everywhere || i%len(g.Nodes) == j {
				ask(nd, g.ids[i])
			}
		}
	})
	g.report("%d tokens asked for, %d times on all nodes: %d accepted; after the answer", len(g.ids), refused.Load()+accepted.Load(), accepted.Load())(time.Since(since), 0)
	if n := accepted.Load(); n > 0 {
		g.T.Errorf("%d dead tokens were accepted", n)
	}
}
