package lease

import (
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
