package lease

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tokengrove/grove/engine/revoker"
	"github.com/tokengrove/grove/test/harness"
	"github.com/tokengrove/grove/test/testservices"
)

// otherDatabaseURL returns the URL of the database "reports" on p.
func otherDatabaseURL(p *testservices.PostgreSQL, username, password string) string {
	return strings.Replace(p.URL(username, password), "/postgres?", "/reports?", 1)
}

// A role with a privilege in another database cannot be dropped. It loses its login, the parked
// revocation names the database, and a retry succeeds once the privilege is gone.
func TestParkedLeaseNamesOtherDatabase(t *testing.T) {
	t.Parallel()
	w, p := withPostgreSQL(t, 1, "postgresql-database-plugin", func(l *revoker.Limits) { l.Attempts = 2 })
	creds := w.do(rootID, "GET", "db/creds/reader", nil)
	name, password := credentials(creds)
	p.Exec("CREATE DATABASE reports")
	reports, err := pgx.Connect(t.Context(), otherDatabaseURL(p, p.Username, p.Password))
	if err != nil {
		t.Fatal(err)
	}
	defer reports.Close(t.Context())
	exec := func(sql string) {
		t.Helper()
		if _, err := reports.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	exec(`CREATE TABLE sales (n int); GRANT SELECT ON sales TO "` + name + `"`)

	w.do(rootID, "PUT", "sys/leases/revoke", map[string]any{"lease_id": creds.LeaseID})
	path := "sys/grove/revocations/" + creds.LeaseID
	var revocation map[string]any
	harness.Await(t, "the revocation is parked", func() bool {
		revocation = w.do(rootID, "GET", path, nil).Data
		return revocation["state"] == "parked"
	})
	if got := fmt.Sprint(revocation["last_error"]); !strings.Contains(got, "in database reports") {
		t.Errorf("last_error is %q, want it to name the database reports", got)
	}
	if canLogIn(t, p, name, password) {
		t.Error("the user of the parked lease can still log in")
	}

	exec(`DROP OWNED BY "` + name + `"`)
	w.do(rootID, "POST", path+"/retry", nil)
	w.awaitEmptyQueue()
	if n := p.Roles("v-"); n != 0 {
		t.Errorf("%d roles after the retry, want 0", n)
	}
}

// The statements of the guide hand a user's objects to an ordinary role. Without them, the user stays.
func TestLeaseOfAnOwnerEnds(t *testing.T) {
	t.Parallel()
	w, p := withPostgreSQL(t, 1, "postgresql-database-plugin")
	p.Exec("CREATE ROLE keeper LOGIN CREATEROLE PASSWORD 'pw'")
	w.do(rootID, "POST", "db/config/main", map[string]any{"username": "keeper", "password": "pw"})
	guide, err := os.ReadFile("../../docs/leases.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?ms)^```sql\n(.*?)^```").FindAllStringSubmatch(string(guide), -1)
	p.Exec(strings.ReplaceAll(blocks[1][1], "grove", "keeper"))
	for i, statements := range []string{"", blocks[2][1]} {
		w.do(rootID, "POST", "db/roles/reader", map[string]any{"revocation_statements": []string{statements}})
		creds := w.do(rootID, "GET", "db/creds/reader", nil)
		name, password := credentials(creds)
		p.Exec(fmt.Sprintf(`CREATE TABLE t%d (n int); ALTER TABLE t%[1]d OWNER TO "%s"`, i, name))
		w.do(rootID, "PUT", "sys/leases/revoke", map[string]any{"lease_id": creds.LeaseID})
		w.awaitEmptyQueue()
		owner := []string{name, "shop_owner"}[i]
		if p.Count("SELECT count(*) FROM pg_tables WHERE tableowner = $1", owner) != 1 || canLogIn(t, p, name, password) {
			t.Errorf("after the statements %q: want a table of %s, and no login", statements, owner)
		}
	}
}

// Revocations that hang in one database do not delay those of another connection in the same mount.
func TestHangingDatabaseDoesNotDelayOthers(t *testing.T) {
	t.Parallel()
	w, p := withPostgreSQL(t, 1, "postgresql-database-plugin")
	p.Exec("CREATE DATABASE reports")
	w.do(rootID, "POST", "db/config/healthy", map[string]any{
		"plugin_name": "postgresql-database-plugin", "allowed_roles": "*",
		"connection_url": otherDatabaseURL(p, "{{username}}", "{{password}}"),
		"username":       p.Username, "password": p.Password,
	})
	w.do(rootID, "POST", "db/roles/healthy", map[string]any{"db_name": "healthy", "creation_statements": create})
	healthy := w.do(rootID, "GET", "db/creds/healthy", nil)
	name, _ := credentials(healthy)

	gate := p.Gate()
	// With one connection, no revocation fails early for the slow one before it. A clean-up waits only a second
	// for a lock, so this one polls the gate.
	const pass = "DO 'BEGIN WHILE NOT pg_try_advisory_xact_lock(1) LOOP PERFORM pg_sleep(0.1); END LOOP; END'"
	w.do(rootID, "POST", "db/config/main", map[string]any{"max_open_connections": 1})
	w.do(rootID, "POST", "db/roles/reader", map[string]any{
		"revocation_statements": []string{pass, `DROP ROLE "{{name}}"`},
	})
	const hanging = 12 // more than the connections of a database
	id := w.createToken(rootID)
	for range hanging {
		w.do(id, "GET", "db/creds/reader", nil)
	}
	w.do(rootID, "POST", "auth/token/revoke", map[string]any{"token": id})
	harness.Await(t, "the revocations hang", func() bool {
		return p.Count("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") > 0
	})

	w.do(rootID, "PUT", "sys/leases/revoke", map[string]any{"lease_id": healthy.LeaseID})
	harness.Await(t, "the healthy database's user is dropped", func() bool { return p.Roles(name) == 0 })
	// With shared slots, the drop would have had to wait until a hanging attempt timed out.
	if got := w.do(rootID, "GET", "sys/grove/revocations", nil).Data["retrying"]; got != 0.0 {
		t.Errorf("%v hanging revocations timed out before the drop, want 0", got)
	}
	if n := p.Roles("v-"); n != hanging {
		t.Errorf("%d roles while the database hangs, want %d", n, hanging)
	}
	gate.Open()
	w.awaitEmptyQueue()
}
