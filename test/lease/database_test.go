package lease

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/database/postgresql"
	"github.com/tokengrove/grove/engine/revoker"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/test/harness"
	"github.com/tokengrove/grove/test/testservices"
)

// held is the PostgreSQL plugin with a Create that blocks after it has created the user.
type held struct{ database.Plugin }

type heldDatabase struct{ database.Database }

var (
	userCreated   = make(chan struct{}, 1) // signals that a user was created
	releaseCreate = make(chan struct{})    // releases one Create call
)

func (h held) Open(c *database.Connection) (database.Database, error) {
	db, err := h.Plugin.Open(c)
	return heldDatabase{db}, err
}

func (h heldDatabase) Create(ctx context.Context, u database.User, statements []string) error {
	err := h.Database.Create(ctx, u, statements)
	userCreated <- struct{}{}
	<-releaseCreate
	return err
}

// plugins returns the database plugins of the test clusters.
func plugins() map[string]database.Plugin {
	return map[string]database.Plugin{"postgresql-database-plugin": postgresql.New(), "held": held{postgresql.New()}}
}

const create = `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'`

// withPostgreSQL starts a PostgreSQL server and a cluster that has it as connection "main" in db/.
func withPostgreSQL(t *testing.T, nodes int, plugin string, tune ...func(*revoker.Limits)) (*testCluster, *testservices.PostgreSQL) {
	t.Helper()
	p := testservices.NewPostgreSQL(t)
	p.Exec("CREATE ROLE manager SUPERUSER LOGIN PASSWORD 'first-password'; CREATE ROLE app LOGIN")
	w := newTestCluster(t, nodes, tune...)
	w.do(rootID, "POST", "sys/mounts/db", map[string]any{"type": "database"})
	w.do(rootID, "POST", "db/config/main", map[string]any{
		"plugin_name": plugin, "connection_url": p.URL("{{username}}", "{{password}}"), "username": "manager", "password": "first-password", "allowed_roles": "*",
	})
	w.writeRole("reader", create)
	return w, p
}

func (w *testCluster) writeRole(name string, creation ...string) {
	w.Helper()
	w.do(rootID, "POST", "db/roles/"+name, map[string]any{"db_name": "main", "creation_statements": creation, "default_ttl": "1h"})
}

// credentials returns the username and password in a response.
func credentials(a *response) (name, password string) {
	name, _ = a.Data["username"].(string)
	password, _ = a.Data["password"].(string)
	return name, password
}

// wantError checks that a request fails with the given status and text.
func (w *testCluster) wantError(code int, text, id, method, path string, body any) {
	w.Helper()
	got, _, err := w.call(id, method, path, body)
	if got != code || err == nil || !strings.Contains(err.Error(), text) {
		w.Errorf("%s %s: %d, %v; want %d with %q", method, path, got, err, code, text)
	}
}

// canLogIn reports whether the server accepts the credentials.
func canLogIn(t *testing.T, p *testservices.PostgreSQL, name, password string) bool {
	t.Helper()
	c, err := p.Login(t.Context(), name, password)
	if err != nil {
		return false
	}
	if err := c.Close(t.Context()); err != nil {
		t.Error(err)
	}
	return true
}

// A user exists only as long as its lease, even if its creation fails or its token is revoked.
func TestDatabaseUsers(t *testing.T) {
	t.Parallel()
	w, p := withPostgreSQL(t, 1, "postgresql-database-plugin")
	wantNoUsers := func(what string) {
		t.Helper()
		w.awaitEmptyQueue()
		if n := p.Roles("v-"); n != 0 {
			t.Errorf("%s leaves %d roles", what, n)
		}
	}

	id := w.createToken(rootID)
	a := w.do(id, "GET", "db/creds/reader", nil)
	name, password := credentials(a)
	if !strings.HasPrefix(name, "v-token-reader-") || !canLogIn(t, p, name, password) {
		t.Errorf("%q cannot log in", name)
	}
	before := p.Count("SELECT extract(epoch FROM rolvaliduntil)::bigint FROM pg_roles WHERE rolname = $1", name)
	w.do(rootID, "POST", "sys/leases/renew", map[string]any{"lease_id": a.LeaseID, "increment": "2h"})
	if after := p.Count("SELECT extract(epoch FROM rolvaliduntil)::bigint FROM pg_roles WHERE rolname = $1", name); after < before+3000 {
		t.Errorf("after the renewal the role ends %d s later, want an hour", after-before)
	}
	w.do(rootID, "POST", "auth/token/revoke", map[string]any{"token": id})
	wantNoUsers("a dead token")

	w.writeRole("wrong", create, `GRANT SELECT ON nothing TO "{{name}}"`)
	w.wantError(400, `relation \"nothing\" does not exist`, rootID, "GET", "db/creds/wrong", nil)
	w.wantError(400, "unknown role", rootID, "GET", "db/creds/nobody", nil)
	wantNoUsers("a creation that fails")

	gate := p.Gate()
	w.writeRole("slow", create, gate.Pass)
	id = w.createToken(rootID)
	got := make(chan int)
	go func() {
		code, _, _ := w.call(id, "GET", "db/creds/slow", nil)
		got <- code
	}()
	harness.Await(t, "the creation is under way", func() bool { return gate.Waiting() > 0 })
	w.do(rootID, "POST", "auth/token/revoke", map[string]any{"token": id})
	gate.Open()
	if code := <-got; code < 400 {
		t.Errorf("a token that died meanwhile got a user: %d", code)
	}
	wantNoUsers("a token that dies while its user is made")
}

// While the server is down, requests fail and revocations are retried.
func TestDatabaseDown(t *testing.T) {
	t.Parallel()
	w, p := withPostgreSQL(t, 1, "postgresql-database-plugin")
	a := w.do(rootID, "GET", "db/creds/reader", nil)
	p.Stop()
	w.wantError(503, "the database ", rootID, "GET", "db/creds/reader", nil)
	w.wantError(400, "the database refuses connections", rootID, "POST", "db/config/main", map[string]any{"max_open_connections": 2})
	w.do(rootID, "PUT", "sys/leases/revoke", map[string]any{"lease_id": a.LeaseID})
	harness.Await(t, "the queue shows the failure", func() bool {
		q := w.do(rootID, "GET", "sys/grove/revocations", nil)
		return fmt.Sprint(q.Data["retrying"]) == "1" && strings.Contains(fmt.Sprint(q.Data["revocations"]), "the database ")
	})
	if left := w.queueLength(w.Nodes[0]); left != 1 {
		t.Errorf("%d revocations queued, want 1: a refused request must not add one", left)
	}
	p.Start()
	w.awaitEmptyQueue()
	if n := p.Roles("v-"); n != 0 {
		t.Errorf("%d roles are left", n)
	}
}

// If a node crashes between creating a user and committing the lease, another node drops the user.
func TestDatabaseNodeDies(t *testing.T) {
	t.Parallel()
	w, p := withPostgreSQL(t, 3, "held")
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if code, _, err := w.call(rootID, "GET", "db/creds/reader", nil); err == nil {
			t.Errorf("a node that died has answered: %d", code)
		}
	}()
	<-userCreated
	w.Nodes[0].Kill()
	releaseCreate <- struct{}{}
	<-ended
	if n := p.Roles("v-"); n != 1 {
		t.Fatalf("%d roles, want 1 without a lease", n)
	}
	w.Leader()
	for _, n := range w.Nodes[1:] {
		n.Shift(lease.IntentLife + time.Minute)
	}
	harness.Await(t, "the role is gone", func() bool {
		// A write makes the leader read its shifted clock.
		w.do(rootID, "POST", "sys/policies/acl/any", map[string]any{"policy": `path "a" { capabilities = ["read"] }`})
		return p.Roles("v-") == 0
	})
	w.awaitEmptyQueue()
}

// Rotation gives static users and the connection's account new passwords that work.
func TestPasswords(t *testing.T) {
	t.Parallel()
	w, p := withPostgreSQL(t, 1, "postgresql-database-plugin")
	w.do(rootID, "POST", "db/static-roles/app", map[string]any{"db_name": "main", "username": "app", "rotation_period": "1h"})
	now := func() string {
		t.Helper()
		name, password := credentials(w.do(rootID, "GET", "db/static-creds/app", nil))
		if name != "app" {
			t.Errorf("user %q, want app", name)
		}
		return password
	}
	first := now()
	if !canLogIn(t, p, "app", first) {
		t.Error("the first password does not work")
	}
	w.do(rootID, "POST", "db/rotate-role/app", nil)
	second := now()
	if second == first || !canLogIn(t, p, "app", second) || canLogIn(t, p, "app", first) {
		t.Error("the password was not changed")
	}
	w.do(rootID, "POST", "db/static-roles/app", map[string]any{"rotation_period": "5s"})
	harness.Await(t, "the password is changed when it is due", func() bool { return now() != second })
	// Poll, because the password changes every 5 s.
	harness.Await(t, "the rotated password works", func() bool { return canLogIn(t, p, "app", now()) })

	w.do(rootID, "POST", "db/rotate-root/main", nil)
	if canLogIn(t, p, "manager", "first-password") {
		t.Error("the account's password was not changed")
	}
	w.do(rootID, "GET", "db/creds/reader", nil)
	w.do(rootID, "POST", "db/reset/main", nil)
	w.do(rootID, "GET", "db/creds/reader", nil)
	if shown := fmt.Sprint(w.do(rootID, "GET", "db/config/main", nil).Data); strings.Contains(shown, "first-password") || !strings.Contains(shown, "{{password}}") {
		t.Errorf("the configuration shows %s", shown)
	}
}
