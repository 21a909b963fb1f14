package lease

import (
	"fmt"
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

// A role that owns a table in another database cannot be dropped. It loses its login, the parked
// revocation names the database, and a retry succeeds once the table has another owner.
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
	exec(`CREATE TABLE sales (n int); ALTER TABLE sales OWNER TO "` + name + `"`)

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

	exec(`REASSIGN OWNED BY "` + name + `" TO manager`)
	w.do(rootID, "POST", path+"/retry", nil)
	w.awaitEmptyQueue()
	if n := p.Roles("v-"); n != 0 {
		t.Errorf("%d roles after the retry, want 0", n)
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
	w.do(rootID, "POST", "db/roles/reader", map[string]any{
		"revocation_statements": []string{gate.Pass, `DROP ROLE "{{name}}"`},
	})
	const hanging = 12 // more than the connections of a database
	id := w.createToken(rootID)
	for range hanging {
		w.do(id, "GET", "db/creds/reader", nil)
	}
	w.do(rootID, "POST", "auth/token/revoke", map[string]any{"token": id})
	harness.Await(t, "the revocations hang", func() bool { return gate.Waiting() > 0 })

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
