package lease

import (
	"testing"

	"github.com/tokengrove/grove/test/harness"
	"github.com/tokengrove/grove/test/testservices"
)

func TestDatabaseInANamespace(t *testing.T) {
	t.Parallel()
	type obj = map[string]any
	p, w := testservices.NewPostgreSQL(t), newTestCluster(t, 1)
	p.Exec("CREATE ROLE manager SUPERUSER LOGIN PASSWORD 'first-password'; CREATE ROLE app LOGIN")
	harness.Await(t, "the cluster has namespaces", func() bool {
		_, _, err := w.call(rootID, "POST", "sys/namespaces/red", obj{})
		return err == nil
	})
	w.do(rootID, "POST", "red/sys/mounts/db", obj{"type": "database"})
	config := obj{
		"plugin_name": "postgresql-database-plugin", "connection_url": p.URL("{{username}}", "{{password}}"),
		"username": "manager", "password": "first-password", "allowed_roles": "*",
	}
	const allowance = "sys/grove/namespace-allowances/red"
	w.wantError(400, "loopback", rootID, "POST", "red/db/config/main", config)
	w.do(rootID, "POST", allowance, obj{"addresses": p.Addr()})
	w.do(rootID, "POST", "red/db/config/main", config)
	w.do(rootID, "POST", "red/db/rotate-root/main", nil)
	w.do(rootID, "POST", "red/db/roles/reader", obj{"db_name": "main", "creation_statements": []string{create}})
	issued := w.do(rootID, "GET", "red/db/creds/reader", nil)
	w.do(rootID, "POST", "red/sys/leases/renew", obj{"lease_id": issued.LeaseID})
	name, password := credentials(issued)
	if !canLogIn(t, p, name, password) {
		t.Error("the user cannot log in")
	}

	w.do(rootID, "DELETE", allowance, nil)
	w.wantError(503, "loopback", rootID, "GET", "red/db/creds/reader", nil) // although the pool has a connection
	w.do(rootID, "POST", allowance, obj{"addresses": p.Addr()})

	w.do(rootID, "POST", "red/db/static-roles/app", obj{"db_name": "main", "username": "app", "rotation_period": "5s"})
	current := func() any { return w.do(rootID, "GET", "red/db/static-creds/app", nil).Data["password"] }
	first := current()
	harness.Await(t, "the leader rotates the password", func() bool { return current() != first })

	w.do(rootID, "DELETE", "sys/namespaces/red", nil)
	harness.Await(t, "the user is dropped", func() bool { return p.Roles(name) == 0 })
}
