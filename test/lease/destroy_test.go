package lease

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/harness"
	"github.com/tokengrove/grove/test/testservices"
)

// A leased user is dropped when its role, connection and mount are deleted in that order, as by
// terraform destroy.
func TestDestroyedWithLeaseOpen(t *testing.T) {
	t.Parallel()
	w, p := withPostgreSQL(t, 1, "postgresql-database-plugin")
	name, password := credentials(w.do(rootID, "GET", "db/creds/reader", nil))
	for _, path := range []string{"db/roles/reader", "db/config/main"} {
		w.do(rootID, "DELETE", path, nil)
	}
	if !canLogIn(t, p, name, password) {
		t.Error("the user of a lease that is open cannot log in")
	}
	w.do(rootID, "DELETE", "sys/mounts/db", nil)
	harness.Await(t, "the user is dropped", func() bool { return p.Roles("v-") == 0 })
	w.awaitEmptyQueue()
}

// Users are dropped on the server on which they were created.
func TestConnectionToAnotherServer(t *testing.T) {
	t.Parallel()
	w, p := withPostgreSQL(t, 1, "postgresql-database-plugin")
	a := w.do(rootID, "GET", "db/creds/reader", nil)
	q := testservices.NewPostgreSQL(t)
	w.do(rootID, "POST", "db/config/main", map[string]any{"connection_url": q.URL("{{username}}", "{{password}}"), "username": q.Username, "password": q.Password})
	w.do(rootID, "GET", "db/creds/reader", nil)
	w.do(rootID, "PUT", "sys/leases/revoke", map[string]any{"lease_id": a.LeaseID})
	w.awaitEmptyQueue()
	if old, now := p.Roles("v-"), q.Roles("v-"); old != 0 || now != 1 {
		t.Errorf("%d users at the old server and %d at the new one, want 0 and 1", old, now)
	}
}

// Registered URLs are still called after the configuration is deleted.
func TestWebhookWithoutConfiguration(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t, 1)
	id := w.createToken(rootID)
	w.register(id, "", "runner")
	w.do(rootID, "DELETE", "hook/config", nil)
	w.do(rootID, "POST", "auth/token/revoke", map[string]any{"token": id})
	w.awaitEmptyQueue()
	w.receiver.mu.Lock()
	defer w.receiver.mu.Unlock()
	if len(w.receiver.got) != 1 {
		t.Errorf("%d calls, want one", len(w.receiver.got))
	}
}

// A database moves twice with its users. The first server is gone, and the others still run.
func TestUserEndsAtEveryAddress(t *testing.T) {
	t.Parallel()
	w, first := withPostgreSQL(t, 1, "postgresql-database-plugin")
	creds := w.do(rootID, "GET", "db/creds/reader", nil)
	name, _ := credentials(creds)
	later := []*testservices.PostgreSQL{testservices.NewPostgreSQL(t), testservices.NewPostgreSQL(t)}
	for _, p := range later {
		p.Exec(`CREATE ROLE "` + name + `" LOGIN`)
		w.do(rootID, "POST", "db/config/main", map[string]any{
			"connection_url": p.URL("{{username}}", "{{password}}"), "username": p.Username, "password": p.Password,
		})
	}
	w.do(rootID, "POST", "sys/leases/renew", map[string]any{"lease_id": creds.LeaseID})
	for i, p := range later {
		if p.Count("SELECT count(rolvaliduntil) FROM pg_roles WHERE rolname = $1", name) != 1 {
			t.Fatalf("the renewal has missed later server %d", i)
		}
	}

	first.Stop()
	w.do(rootID, "PUT", "sys/leases/revoke", map[string]any{"lease_id": creds.LeaseID})
	harness.Await(t, "the user is gone at the later servers, and the error names the step", func() bool {
		failure, _ := w.do(rootID, "GET", "sys/grove/revocations/"+creds.LeaseID, nil).Data["last_error"].(string)
		return later[0].Roles(name)+later[1].Roles(name) == 0 &&
			strings.Contains(failure, "grove write db/forget-address/main number=0")
	})
	w.wantError(400, "no earlier address", rootID, "POST", "db/forget-address/main", map[string]any{"number": 2})
	w.do(rootID, "POST", "db/forget-address/main", map[string]any{"number": 0})
	w.awaitEmptyQueue()
}
